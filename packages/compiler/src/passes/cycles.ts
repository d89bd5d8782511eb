/** A rough count of a nest's cycles, by which other passes choose. Only speed depends on it. */
import type { Machine } from '../ir/machine.ts';
import { type Assignment, countOf, type Loop, type Nest } from '../ir/nest.ts';
import { sumOf } from '../graph/shape.ts';

export type Fold = Extract<Assignment, { readonly kind: 'fold' }>;

export const foldsIn = ({ assignments }: Nest): Fold[] =>
  assignments.filter((each) => each.kind === 'fold');

export const depthOf = ({ depth }: Fold): number => countOf(depth);

/** The pointers that some assignments read, and the number of their primitives. Folds are left out. */
export function workOf({ assignments }: Nest, roots: readonly number[]) {
  const reached = new Set(roots);
  const pointers = new Set<number>();
  let primitives = 0;
  for (const index of reached) {
    const assignment = assignments[index]!;
    if (assignment.kind === 'load') pointers.add(assignment.pointer);
    if (assignment.kind !== 'apply') continue;
    primitives += assignment.formula.cost;
    for (const operand of assignment.operands) reached.add(operand);
  }
  return { pointers: [...pointers], primitives };
}

/** A processor does two loads or two operations in a cycle. Scattered lanes take about one each. */
export const accessCycles = (stride: number, lanes: number): number =>
  stride === 0 || stride === 1 ? 0.5 : Math.abs(stride) < 16 ? 0.75 * lanes : 1.5 * lanes;

/** Finds the loop along which the lanes of a vector should lie. -1 if the nest has no loop. */
export function chooseLaneLoop(nest: Nest, { lanes }: Machine): { loop: number; cycles: number } {
  const { loops, assignments, rows } = nest;
  const elements = countOf([...loops, ...(rows?.loops ?? [])]);
  const outer = workOf(nest, [assignments.length - 1]);
  const folds = foldsIn(nest).map((fold) => ({ fold, ...workOf(nest, fold.operands) }));
  const cyclesAlong = (count: number, steps: readonly number[]): number => {
    const used = Math.min(count, lanes);
    const access = (pointer: number): number => accessCycles(steps[pointer] ?? 0, used);
    // The vectors of a tile share what is the same for them.
    const isShared = (pointer: number): boolean =>
      loops.some((loop) => loop.steps[pointer] === 0 && (loop.steps !== steps || count > lanes));
    const inFolds = folds.map(({ fold, pointers, primitives }) => {
      const loads = sumOf(pointers.map((each) => access(each) / (isShared(each) ? 4 : 1)));
      return depthOf(fold) * Math.max((primitives + fold.reducer.formula.cost) / 2, loads);
    });
    const around = sumOf([0, 0, ...outer.pointers].map(access)) + outer.primitives / 2;
    return (elements / count) * Math.ceil(count / lanes) * (around + sumOf(inFolds));
  };
  return loops.reduceRight(
    (best, { count, steps }, loop) => {
      const cycles = cyclesAlong(count, steps);
      return cycles < best.cycles || best.loop === -1 ? { loop, cycles } : best;
    },
    { loop: -1, cycles: cyclesAlong(1, []) },
  );
}

/** About how many elements a pointer reaches in some loops. Windows may overlap. */
export function footprintOf(pointer: number, loops: readonly Loop[]): number {
  const moving = loops.filter(({ steps }) => steps[pointer] !== 0);
  const span = 1 + sumOf(moving.map(({ count, steps }) => (count - 1) * Math.abs(steps[pointer]!)));
  return Math.min(span, countOf(moving));
}

/** The size of equal pieces, as few as possible, that are no larger than `most`. */
export const evenPiece = (count: number, most: number): number =>
  Math.ceil(count / Math.ceil(count / most));
