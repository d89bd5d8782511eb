/** Writes a nest out as a kernel: the loops of its tiling, and the instructions of each kind of tile. */
import { type Access, type Block, framePointer, type Kernel } from '../ir/kernel.ts';
import type { Machine } from '../ir/machine.ts';
import type { Loop, Nest } from '../ir/nest.ts';
import type { Level, Tiling } from '../ir/tiling.ts';
import { wordOf } from '../graph/primitives.ts';
import { range } from '../graph/shape.ts';
import { type BlockWriter, createBlockWriter, type Vector } from './block-writer.ts';
import { type Fold, foldsIn, workOf } from './cycles.ts';

/** What is left of each loop, and for each pointer the offset at which that begins. */
interface Part {
  readonly loops: readonly Loop[];
  readonly offsets: readonly number[];
}

const moved = (offsets: readonly number[], { steps }: Loop, by: number): number[] =>
  offsets.map((offset, pointer) => offset + by * steps[pointer]!);

/** Makes the loops of some levels, around a `body` for each size of part that they leave. */
function cut(part: Part, levels: readonly Level[], body: (part: Part) => Kernel): Kernel {
  if (levels.length === 0) return body(part);
  const { loop: index, size } = levels[0]!;
  const loop = part.loops[index]!;
  const piece = (count: number, start: number): Kernel => {
    const loops = part.loops.with(index, { ...loop, count });
    return cut({ loops, offsets: moved(part.offsets, loop, start) }, levels.slice(1), body);
  };
  const [count, rest] = [Math.floor(loop.count / size), loop.count % size];
  const steps = loop.steps.map((step) => step * size);
  const whole = count === 0 ? [] : piece(size, 0);
  const pieces: Kernel = count > 1 ? [{ kind: 'loop', count, steps, body: whole }] : whole;
  return rest > 0 ? [...pieces, ...piece(rest, count * size)] : pieces;
}

/** The offsets of all iterations of some loops, in their order. */
const iterations = ({ loops, offsets }: Part): (readonly number[])[] =>
  loops.reduce<(readonly number[])[]>(
    (all, loop) => all.flatMap((each) => range(loop.count).map((at) => moved(each, loop, at))),
    [offsets],
  );

const oneByOne = (loops: readonly Loop[]): Level[] => loops.map((_, loop) => ({ loop, size: 1 }));

export function unroll(nest: Nest, tiling: Tiling, machine: Machine, pointerCount: number): Kernel {
  const { levels, laneLoop, depthBlock } = tiling;
  const offsets = range(pointerCount).map(() => 0);
  const tiles = (start: readonly number[], body: (vectors: Vector[]) => Kernel): Kernel =>
    cut({ loops: nest.loops, offsets: start }, levels, (part) =>
      body(vectorsOf(part, laneLoop, machine.lanes)),
    );
  const writer = createTileWriter(nest, tiling, machine);
  const folds = foldsIn(nest);
  if (nest.rows !== undefined) {
    const { loops, lookup } = nest.rows;
    const body = tiles(offsets, writer.compute);
    return cut({ loops, offsets }, oneByOne(loops), () => [{ kind: 'lookup', ...lookup, body }]);
  }
  if (folds.length === 0) return [{ kind: 'repeatable', body: tiles(offsets, writer.compute) }];
  if (depthBlock === undefined) return tiles(offsets, writer.compute);
  const [fold] = folds as [Fold];
  const blocks = [...oneByOne(fold.depth.slice(0, depthBlock.loop)), depthBlock];
  return [
    ...tiles(offsets, (vectors) => writer.begin(fold, vectors)),
    ...cut({ loops: fold.depth, offsets }, blocks, ({ loops: depth, offsets: start }) =>
      tiles(start, (vectors) => writer.resume({ ...fold, depth }, vectors)),
    ),
    ...(nest.assignments.at(-1) === fold ? [] : tiles(offsets, writer.finish)),
  ];
}

/** The vectors of a tile, row by row. */
function vectorsOf({ loops: given, offsets }: Part, laneLoop: number, lanes: number): Vector[] {
  const loops = given.map(({ count, steps, stepsInTile = steps }) => ({
    count,
    steps: stepsInTile,
  }));
  const columns = loops[laneLoop] ?? { count: 1, steps: offsets.map(() => 0) };
  const rows = iterations({ loops: loops.filter((loop) => loop !== columns), offsets });
  return rows.flatMap((row) =>
    range(Math.ceil(columns.count / lanes)).map((vector) => ({
      offsets: moved(row, columns, vector * lanes),
      strides: columns.steps,
      count: Math.min(lanes, columns.count - vector * lanes),
    })),
  );
}

/** About so many vectors are updated in an iteration of a fold's innermost loop. */
const unrolledUpdates = 48;

/** By so many steps of the depth, a prefetch is ahead. */
const prefetchDistance = 12;

/** The elements by which a pointer moves in about that many steps. A short loop counts as a whole. */
function distanceAhead(depth: readonly Loop[], pointer: number): number {
  let [at, times] = [depth.length - 1, prefetchDistance];
  for (; at > 0 && depth[at]!.count <= 2 * times; at -= 1) times /= depth[at]!.count;
  return Math.max(1, Math.round(times)) * (depth[at]?.steps[pointer] ?? 0);
}

/** Unrolls the innermost loops of a fold's depth. */
function unrollDepth(depth: readonly Loop[], vectorCount: number): Level[] {
  let room = Math.max(1, Math.floor(unrolledUpdates / vectorCount));
  const levels = depth.toReversed().map(({ count }, fromEnd) => {
    const divisor = range(room).findLast((less) => count % (less + 1) === 0)! + 1;
    const size = count <= 1.5 * room ? count : 2 * divisor > room ? divisor : room;
    room = size === count ? Math.max(1, Math.floor(room / count)) : 1;
    return { loop: depth.length - 1 - fromEnd, size };
  });
  return levels.toReversed();
}

/** Where a vector of the result lies. */
const resultOf = ({ offsets, strides, count }: Vector): Access => ({
  pointer: 0,
  offset: offsets[0]!,
  stride: strides[0]!,
  count,
});

type BlockArguments = [totals: number, keepsTotals: boolean, write: (to: BlockWriter) => void];

function writeBlock(
  assignments: Nest['assignments'],
  lanes: number,
  ...[totals, keepsTotals, write]: BlockArguments
): Block {
  const writer = createBlockWriter(assignments, totals, lanes);
  write(writer);
  return { kind: 'block', instructions: writer.instructions, totals, keepsTotals };
}

/** Takes the totals of some vectors through these steps of a fold's depth. */
function writeUpdates(
  writer: BlockWriter,
  fold: Fold,
  vectors: readonly Vector[],
  steps: Part,
  prefetched: readonly number[],
): void {
  for (const step of iterations(steps)) {
    const moving = vectors.map(({ offsets, strides, count }) => ({
      offsets: offsets.map((offset, pointer) => offset + step[pointer]!),
      strides,
      count,
    }));
    for (const pointer of prefetched)
      writer.prefetch(pointer, moving, distanceAhead(fold.depth, pointer));
    moving.forEach((vector, total) => writer.update(total, fold, vector));
  }
}

function createTileWriter(nest: Nest, { prefetched = [] }: Tiling, { lanes, registers }: Machine) {
  const { assignments } = nest;
  const block = (...given: BlockArguments): Block => writeBlock(assignments, lanes, ...given);

  /** Leaves the total of each vector in the register of its index. */
  function accumulate(fold: Fold, vectors: readonly Vector[], isResumed: boolean): Kernel {
    const word = wordOf(fold.reducer.initial);
    const first = block(vectors.length, true, ({ instructions }) =>
      vectors.forEach((vector, to) =>
        instructions.push(
          isResumed
            ? { op: 'load', to, from: [], access: resultOf(vector) }
            : { op: 'word', to, from: [], word },
        ),
      ),
    );
    const streamed = workOf(nest, fold.operands).pointers.filter((pointer) =>
      prefetched.includes(pointer),
    );
    const depth = { loops: fold.depth, offsets: vectors[0]!.offsets.map(() => 0) };
    const updates = cut(depth, unrollDepth(fold.depth, vectors.length), (part) => [
      block(vectors.length, true, (writer) => writeUpdates(writer, fold, vectors, part, streamed)),
    ]);
    return [{ kind: 'repeatable', body: [first, ...updates] }];
  }

  const storeTotals = (vectors: readonly Vector[], at: (index: number) => Access): Block =>
    block(vectors.length, false, (writer) =>
      vectors.forEach((_, total) => writer.store(at(total), total)),
    );

  /** Computes and stores the results. `totalOf` gives the register of a fold's total for a vector. */
  function applyFormulas(
    vectors: readonly Vector[],
    totals: number,
    totalOf: (writer: BlockWriter, fold: Fold, index: number) => number,
  ): Block {
    const together = registers > 16 ? 4 : 2;
    return block(totals, false, (writer) => {
      for (let start = 0; start < vectors.length; start += together) {
        const group = vectors.slice(start, start + together);
        const results = writer.evaluate(assignments.length - 1, group, (fold, index) =>
          totalOf(writer, fold, start + index),
        );
        group.forEach((vector, index) => writer.store(resultOf(vector), results[index]!));
      }
    });
  }

  return {
    /** Applies the formulas to the totals in the result. */
    finish: (vectors: readonly Vector[]): Kernel => [
      applyFormulas(vectors, 0, (writer, _, index) => writer.load(resultOf(vectors[index]!))),
    ],
    /** Computes the folds, of which all but the last wait in the frame, and then the formulas. */
    compute(vectors: readonly Vector[]): Kernel {
      const folds = foldsIn(nest);
      const slotOf = (fold: Fold, index: number): Access => {
        const offset = (folds.indexOf(fold) * vectors.length + index) * lanes;
        return { pointer: framePointer, offset, stride: 1, count: lanes };
      };
      const totals = folds.flatMap((fold) => [
        ...accumulate(fold, vectors, false),
        ...(fold === folds.at(-1) ? [] : [storeTotals(vectors, (index) => slotOf(fold, index))]),
      ]);
      const totalOf = (writer: BlockWriter, fold: Fold, index: number): number =>
        fold === folds.at(-1) ? index : writer.load(slotOf(fold, index));
      const last = applyFormulas(vectors, folds.length > 0 ? vectors.length : 0, totalOf);
      return [...totals, last];
    },
    /** Writes a fold's initial value into the result. */
    begin: ({ reducer }: Fold, vectors: readonly Vector[]): Kernel => [
      block(0, false, (writer) => {
        for (const each of vectors)
          writer.store(resultOf(each), writer.word(wordOf(reducer.initial)));
      }),
    ],
    /** Takes the totals in the result through a block of the depth. */
    resume: (fold: Fold, vectors: readonly Vector[]): Kernel => [
      ...accumulate(fold, vectors, true),
      storeTotals(vectors, (index) => resultOf(vectors[index]!)),
    ],
  };
}
