/**
 * Generates the kernel of direct convolutions. It computes C = A B in tiles that fit into the
 * processor's vector registers:
 *
 *     for each outer loop                  // which tile
 *       sums = 0
 *       for each summing loop              // which product
 *         sums[row][column] += A[row] * B[column]
 *       C[row][column] = sums[row][column]
 *
 * Each loop moves the pointers into A, B and C by constant strides, so A is read where it lies. A
 * kernel is generated for its strides, since they would not fit into registers as variables. Every
 * sum is made in the order of the summing loops: the size of tiles changes no bit. Pure.
 */
import {
  assemble,
  breakIf,
  type Code,
  type Declare,
  doWhile,
  f32x4,
  get,
  i32,
  type Lanes,
  type Local,
  set,
} from './assembler.ts';

const operands = ['a', 'b', 'c'] as const;
type Operand = (typeof operands)[number];

/** How many floats each pointer moves in one iteration of a loop. */
export type Strides = Readonly<Record<Operand, number>>;
type Pointers = Readonly<Record<Operand, Local>>;

/**
 * What becomes of C. `overwrite`: it is replaced by the sum. `add`: the finished sum is added to it.
 * `continue`: it holds the beginning of the sum, to which each product is added.
 */
export type Accumulation = 'overwrite' | 'add' | 'continue';

export interface TileKernel {
  readonly rows: number;
  /** From one row of a tile to the next. */
  readonly rowStrides: Pick<Strides, 'a' | 'c'>;
  /** The columns of a tile are adjacent, in B and in C. */
  readonly columns: number;
  /** The loops, from the outside in. At least one sums. */
  readonly outer: readonly Strides[];
  readonly summing: readonly Strides[];
  readonly accumulation: Accumulation;
}

/** Copies of the innermost loop's body. */
const unrolling = 4;

/**
 * Returns the module of a kernel. Its function takes the addresses of A, B and C, and then the number
 * of iterations of each loop, which is at least 1.
 */
export function generateTileKernel(kernel: TileKernel): Uint8Array {
  const loops = [...kernel.outer, ...kernel.summing];
  return assemble(operands.length + loops.length, ([a, b, c, ...counts], declare) => {
    const tile = declareTile(kernel, declare);
    const nest = (depth: number, start: Pointers): Code => {
      const loop = { count: counts[depth]!, strides: loops[depth]!, start };
      const code =
        depth < loops.length - 1
          ? repeat(declare, loop, (pointers) => nest(depth + 1, pointers))
          : repeatUnrolled(declare, loop, tile.addProducts);
      return depth === kernel.outer.length ? [tile.begin(start), code, tile.finish(start)] : code;
    };
    return nest(0, { a: a!, b: b!, c: c! });
  });
}

interface Loop {
  readonly count: Local;
  readonly strides: Strides;
  /** The pointers of the enclosing loop. A loop moves copies of them. */
  readonly start: Pointers;
}

const advance = (local: Local, by: number): Code =>
  set(local, i32.add(get(local), i32.constant(by)));

function repeat(
  declare: Declare,
  { count, strides, start }: Loop,
  body: (pointers: Pointers) => Code,
): Code {
  const moving = operands.filter((operand) => strides[operand] !== 0);
  const pointers = { ...start };
  for (const operand of moving) pointers[operand] = declare('i32');
  const remaining = declare('i32');
  return [
    moving.map((operand) => set(pointers[operand], get(start[operand]))),
    set(remaining, get(count)),
    doWhile(
      [
        body(pointers),
        moving.map((operand) => advance(pointers[operand], 4 * strides[operand])),
        advance(remaining, -1),
      ],
      get(remaining),
    ),
  ];
}

/**
 * The innermost loop, which may end after any copy of its body. These branches also keep V8 from
 * loading the factors of all copies first, for which it has no registers.
 *
 * A's pointer moves with each copy, and B's has an offset instead: V8 needs an instruction for each
 * new offset of a splat load, and none for that of a plain load.
 */
function repeatUnrolled(
  declare: Declare,
  { count, strides, start }: Loop,
  body: (a: Local, b: Local, offsetInB: number) => Code,
): Code {
  const [a, b, endOfA] = [declare('i32'), declare('i32'), declare('i32')];
  const copies = range(unrolling).map((copy) => [
    body(a, b, copy * strides.b),
    advance(a, 4 * strides.a),
    breakIf(i32.equal(get(a), get(endOfA))),
  ]);
  return [
    set(a, get(start.a)),
    set(b, get(start.b)),
    set(endOfA, i32.add(get(a), i32.multiply(get(count), i32.constant(4 * strides.a)))),
    doWhile([copies, advance(b, 4 * unrolling * strides.b)], i32.constant(1)),
  ];
}

/** Declares the registers of a tile, and returns the three pieces of code that use them. */
function declareTile({ rows, rowStrides, columns, accumulation }: TileKernel, declare: Declare) {
  const ofA = declare('v128');
  const vectors = splitIntoVectors(columns).map((vector) => ({ ...vector, ofB: declare('v128') }));
  const cells = range(rows).map((row) =>
    vectors.map(({ column, lanes, ofB }) => ({
      lanes,
      ofB,
      sum: declare('v128'),
      offsetBytes: 4 * (row * rowStrides.c + column),
    })),
  );
  return {
    begin: ({ c }: Pointers): Code =>
      cells
        .flat()
        .map(({ sum, lanes, offsetBytes }) =>
          set(sum, accumulation === 'continue' ? f32x4.load(lanes, c, offsetBytes) : f32x4.zeros),
        ),

    addProducts: (a: Local, b: Local, offsetInB: number): Code => [
      vectors.map(({ column, lanes, ofB }) =>
        set(ofB, f32x4.load(lanes, b, 4 * (offsetInB + column))),
      ),
      cells.map((ofRow, row) => [
        set(ofA, f32x4.loadSplat(a, 4 * row * rowStrides.a)),
        ofRow.map(({ sum, ofB }) =>
          set(sum, f32x4.add(get(sum), f32x4.multiply(get(ofA), get(ofB)))),
        ),
      ]),
    ],

    finish: ({ c }: Pointers): Code =>
      cells.flat().map(({ sum, lanes, offsetBytes }) => {
        const value =
          accumulation === 'add'
            ? f32x4.add(f32x4.load(lanes, c, offsetBytes), get(sum))
            : get(sum);
        return f32x4.store(lanes, c, offsetBytes, value);
      }),
  };
}

/** Covers the columns exactly, so that nothing beside them is read or written. */
function splitIntoVectors(columns: number): { column: number; lanes: Lanes }[] {
  const vectors = [];
  let column = 0;
  for (const lanes of [4, 2, 1] as const)
    for (; column + lanes <= columns; column += lanes) vectors.push({ column, lanes });
  return vectors;
}

export const range = (length: number): number[] => Array.from({ length }, (_, index) => index);
