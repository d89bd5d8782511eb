/**
 * Transposes in registers. A load whose lanes are scattered takes about a cycle for each. If a block
 * has such loads from neighbouring elements, they are the columns of a matrix. Its rows are then loaded
 * as vectors, and shuffled into the columns.
 */
import { range } from '../graph/shape.ts';
import type { Block, Instruction, Kernel, Shuffle } from '../ir/kernel.ts';
import type { Machine } from '../ir/machine.ts';

type Load = Extract<Instruction, { readonly op: 'load' }>;

export function transposeLoads(kernel: Kernel, machine: Machine): Kernel {
  return kernel.map((statement) =>
    statement.kind === 'block'
      ? { ...statement, instructions: transposeBlock(statement, machine.lanes) }
      : { ...statement, body: transposeLoads(statement.body, machine) },
  );
}

/** Fewer columns would not pay for the shuffles. */
const leastColumns = 4;

/** The scattered loads of a block, in runs of up to `lanes` whose offsets follow one another. */
function findMatrices({ instructions, totals }: Block, lanes: number): Load[][] {
  const scattered = instructions
    .filter((each) => each.op === 'load')
    .filter(
      ({ to, access }) =>
        to >= totals && ![0, 1].includes(access.stride) && 2 * access.count > lanes,
    )
    .toSorted(
      ({ access: a }, { access: b }) =>
        a.pointer - b.pointer || a.count - b.count || a.offset - b.offset,
    );
  const runs: Load[][] = [];
  for (const load of scattered) {
    const run = runs.at(-1) ?? [];
    const [first, { pointer, offset, count }] = [run[0]?.access, load.access];
    const follows =
      first?.pointer === pointer && first.count === count && first.offset + run.length === offset;
    if (follows && run.length < lanes) run.push(load);
    else runs.push([load]);
  }
  return runs.filter(({ length }) => length >= leastColumns);
}

function transposeBlock(block: Block, lanes: number): readonly Instruction[] {
  const matrices = findMatrices(block, lanes);
  if (matrices.length === 0) return block.instructions;
  let registerCount =
    1 + block.instructions.reduce((most, each) => Math.max(most, 'to' in each ? each.to : 0), 0);
  const matrixOf = new Map<Instruction, Load[]>(
    matrices.flatMap((columns) => columns.map((each) => [each, columns])),
  );
  const done = new Set<Load[]>();
  return block.instructions.flatMap((instruction) => {
    const columns = matrixOf.get(instruction);
    if (columns === undefined) return instruction;
    return done.has(columns)
      ? []
      : (done.add(columns), transpose(columns, lanes, () => registerCount++));
  });
}

/** Returns the instructions that fill the registers of some columns. Each stage pairs rows that are twice as far apart. */
function transpose(
  columns: readonly Load[],
  lanes: number,
  newRegister: () => number,
): Instruction[] {
  const { pointer, offset, stride, count } = columns[0]!.access;
  const stages: Shuffle[] = ['zipLanes', 'zipPairs', 'unzipFours', 'unzipFours'];
  let rows = range(lanes).map((row) => (row < count ? newRegister() : -1));
  const instructions = rows.slice(0, count).map((to, row): Instruction => {
    const access = { pointer, offset: offset + row * stride, stride: 1, count: columns.length };
    return { op: 'load', to, from: [], access };
  });
  // The lanes beyond a column's count may hold anything.
  rows.fill(rows[0]!, count);
  for (let distance = 1; distance < lanes; distance *= 2) {
    const op = stages[Math.log2(distance)]!;
    // The first two stages exchange the two lowest bits of a column's number.
    const columnOf = (row: number): number => (row & ~3) | ((row & 1) << 1) | ((row & 2) >> 1);
    const next = rows.map(
      (_, row) =>
        (2 * distance === lanes ? columns[columnOf(row)]?.to : undefined) ?? newRegister(),
    );
    for (const row of range(lanes).filter((each) => (each & distance) === 0))
      for (const half of [0, 1] as const)
        instructions.push({
          op,
          half,
          to: next[row + half * distance]!,
          from: [rows[row]!, rows[row + distance]!],
        });
    rows = next;
  }
  return withoutDead(
    instructions,
    columns.map(({ to }) => to),
  );
}

/** Leaves out the instructions that the registers in `wanted` do not need. */
function withoutDead(
  instructions: readonly Instruction[],
  wanted: readonly number[],
): Instruction[] {
  const needed = new Set(wanted);
  const isNeeded = (each: Instruction): boolean =>
    'to' in each && needed.has(each.to) && (each.from.forEach((from) => needed.add(from)), true);
  return instructions.toReversed().filter(isNeeded).toReversed();
}
