/** Computes the assignments of a nest for the few elements that one thread has. */
import { wordOf } from '../graph/primitives.ts';
import { range } from '../graph/shape.ts';
import { type Assignment, countOf, type Loop } from '../ir/nest.ts';
import { workOf } from '../passes/cycles.ts';
import { writeFormula, writeWord } from './formulas.ts';
import { type Indices, moved, type Offsets } from './indices.ts';
import type { KernelWriter } from './kernel.ts';

/** Splits a loop into an outer one, and an inner one of `count` iterations, which divides its own. */
export function splitLoop({ count: whole, steps }: Loop, count: number): [Loop, Loop] {
  return [
    { count: whole / count, steps: steps.map((step) => step * count) },
    { count, steps },
  ];
}

/** These loops, with the last going through vectors of `width` iterations. */
export const inVectors = (loops: readonly Loop[], width: number): readonly Loop[] =>
  width === 1 ? loops : [...loops.slice(0, -1), splitLoop(loops.at(-1)!, width)[0]];

/** The offsets of all iterations of these loops, in row-major order. They differ by constants. */
export const unrolled = (from: Offsets, loops: readonly Loop[]): Offsets[] =>
  loops.reduce(
    (all, { count, steps }) =>
      all.flatMap((each) => range(count).map((at) => moved(each, steps, at))),
    [from],
  );

/**
 * Goes through loops in their order. The innermost, of at most `mostUnrolled` iterations together, are
 * left to `body`, which writes them out, so that their loads are under way at the same time.
 */
export function writeLoops(
  indices: Indices,
  loops: readonly Loop[],
  from: readonly Offsets[],
  mostUnrolled: number,
  body: (from: readonly Offsets[], inner: readonly Loop[]) => void,
): void {
  const [loop, ...rest] = loops;
  if (countOf(loops) <= mostUnrolled) return body(from, loops);
  const { count, steps } = loop!;
  const together = Math.max(1, Math.floor(mostUnrolled / countOf(rest)));
  // A power of two keeps vectors aligned.
  const length = 2 ** Math.floor(Math.log2(together));
  const [outer, inner] = splitLoop(loop!, length);
  const turns = Math.floor(outer.count);
  indices.repeat(turns, (turn) => {
    const inTurn = from.map((each) => indices.offsetsAt(turn, [{ ...outer, count: turns }], each));
    writeLoops(indices, length > 1 ? [inner, ...rest] : rest, inTurn, mostUnrolled, body);
  });
  if (count % length === 0) return;
  body(
    from.map((each) => moved(each, steps, turns * length)),
    [{ count: count % length, steps }, ...rest],
  );
}

/** The most primitives and loads that the loop of a fold writes out. */
const mostUnrolledWork = 512;

/**
 * Returns a register for the assignment `index` at each of `elements`. `known` has the assignments that
 * are computed already, and gets the others.
 */
function computeElements(
  kernel: KernelWriter,
  index: number,
  elements: readonly Offsets[],
  known = new Map<number, readonly string[]>(),
): readonly string[] {
  const { nest, writer, memory } = kernel;
  const entry = nest.assignments[index]!;
  function compute(): readonly string[] {
    if (entry.kind === 'word') return elements.map(() => writeWord(writer, entry.word));
    if (entry.kind === 'fold') return computeFold(kernel, entry, elements);
    if (entry.kind === 'load')
      return memory.load(
        kernel.spaceOf(entry.pointer),
        elements.map((each) => kernel.accessOf(each, entry.pointer, entry.bounds)),
      );
    const operands = entry.operands.map((each) => computeElements(kernel, each, elements, known));
    return elements.map((_, at) =>
      writeFormula(
        writer,
        entry.formula,
        operands.map((each) => each[at]!),
      ),
    );
  }
  if (!known.has(index)) known.set(index, compute());
  return known.get(index)!;
}

/** Each element has one chain, which takes the steps of the depth in their order. */
function computeFold(
  kernel: KernelWriter,
  { reducer, operands, depth }: Extract<Assignment, { kind: 'fold' }>,
  elements: readonly Offsets[],
): string[] {
  const { nest, writer } = kernel;
  const totals = elements.map(() => writer.compute('r', 'mov.b32', wordOf(reducer.initial) >>> 0));
  const { primitives, pointers } = workOf(nest, operands);
  const work = elements.length * (primitives + reducer.formula.cost + 4 * pointers.length);
  const mostUnrolled = Math.max(1, Math.min(32, Math.floor(mostUnrolledWork / work)));
  writeLoops(kernel.indices, depth, elements, mostUnrolled, (from, inner) => {
    const known = new Map<number, readonly string[]>();
    const steps = from.flatMap((each) => unrolled(each, inner));
    const values = operands.map((each) => computeElements(kernel, each, steps, known));
    const count = countOf(inner);
    totals.forEach((total, element) => {
      const last = range(count).reduce(
        (sum, step) =>
          writeFormula(writer, reducer.formula, [
            sum,
            ...values.map((each) => each[element * count + step]!),
          ]),
        total,
      );
      writer.line(`mov.b32 ${total}, ${last}`);
    });
  });
  return totals;
}

/** The registers of the nest's result at each of `elements`. */
export const computeResults = (
  kernel: KernelWriter,
  elements: readonly Offsets[],
  known?: Map<number, readonly string[]>,
): readonly string[] =>
  computeElements(kernel, kernel.nest.assignments.length - 1, elements, known);
