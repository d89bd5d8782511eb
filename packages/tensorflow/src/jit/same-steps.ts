/** Finds out, without computing, whether a function does other things for another size of batch, or aggregates it. */
import type { Recording } from '../recording/recording.ts';
import type { TracedCall } from './trace.ts';

/**
 * Whether an operation makes a tensor of a fixed size from one that grows with the batch, as its mean or
 * its maximum is. The traces are of two sizes, and `haveSameSteps`.
 */
export function aggregatesSamples(
  first: Recording<TracedCall>,
  second: Recording<TracedCall>,
): boolean {
  const [shapes, otherShapes] = [first, second].map(({ steps, outputs }) => {
    const uses = [...steps.flatMap((step) => ('call' in step ? step.inputs : [])), ...outputs];
    return new Map(uses.flatMap((use) => (use ? [[use.slot, use.shape.join()] as const] : [])));
  });
  const grows = (slot: number): boolean => shapes!.get(slot) !== otherShapes!.get(slot);
  return first.steps.some(
    (step) =>
      'call' in step &&
      step.inputs.some((use) => use !== undefined && grows(use.slot)) &&
      step.results.some((slot) => shapes!.has(slot) && !grows(slot)),
  );
}

/**
 * Whether two traces have the same operations and constants, in sizes that are equal or grow with the
 * number of samples. It does not show that an operation keeps samples apart.
 */
export function haveSameSteps(
  [first, firstCount]: readonly [Recording<TracedCall>, number],
  [second, secondCount]: readonly [Recording<TracedCall>, number],
): boolean {
  function isAlike(left: unknown, right: unknown, key: string): boolean {
    if (Object.is(left, right)) return true;
    if (typeof left === 'number' && typeof right === 'number')
      return !['slot', 'results'].includes(key) && left * secondCount === right * firstCount;
    // A kernel's name says which function it is.
    if (typeof left === 'function') return true;
    if (typeof left !== 'object' || typeof right !== 'object' || !left || !right) return false;
    // A constant may be repeated for each sample.
    if (left instanceof Float32Array || left instanceof Int32Array || left instanceof Uint8Array)
      return (right as typeof left).every((value, at) => Object.is(value, left[at % left.length]));
    const keyOf = (name: string): string => (Array.isArray(left) ? key : name);
    return (
      Object.keys(left).join() === Object.keys(right).join() &&
      Object.entries(left).every(([name, each]) =>
        isAlike(each, Reflect.get(right, name), keyOf(name)),
      )
    );
  }
  return isAlike(first, second, '');
}
