/**
 * The integers from which a kernel computes its addresses. Each function here writes an instruction, and
 * also notes what its result can be: a constant, plus multiples of variables with known ranges, such as
 * the number of a thread or the counter of a loop. `memory.ts` takes no other addresses, and so can prove
 * their bounds and their alignment.
 */
import { type Loop, mergeLoops } from '../ir/nest.ts';
import type { Interval } from '../passes/verify.ts';
import type { Writer } from './writer.ts';

/** `constant`, plus each variable times its factor. */
export interface Sum {
  readonly constant: number;
  readonly factors: ReadonlyMap<Interval, number>;
}

export interface Index extends Sum {
  /** Holds the sum without its constant, which instructions add for nothing. Undefined if that is 0. */
  readonly register: string | undefined;
}

export const fixed = (constant: number): Index => ({
  constant,
  factors: new Map(),
  register: undefined,
});

export const plus = (index: Index, more: number): Index => ({
  ...index,
  constant: index.constant + more,
});

/** `factor` times `a`, plus `b`. */
export function combine(a: Sum, factor: number, b: Sum): Sum {
  const factors = new Map(b.factors);
  for (const [variable, own] of a.factors)
    factors.set(variable, (factors.get(variable) ?? 0) + factor * own);
  return { constant: factor * a.constant + b.constant, factors };
}

export function intervalOf({ constant, factors }: Sum): Interval {
  let [low, high] = [constant, constant];
  for (const [variable, factor] of factors) {
    low += factor * (factor < 0 ? variable.high : variable.low);
    high += factor * (factor < 0 ? variable.low : variable.high);
  }
  return { low, high };
}

/** Whether a sum always lies from 0 to below `count`. */
export function isAlwaysBelow(sum: Sum, count: number): boolean {
  const { low, high } = intervalOf(sum);
  return low >= 0 && high < count;
}

export const isMultipleOf = ({ constant, factors }: Sum, divisor: number): boolean =>
  constant % divisor === 0 && [...factors.values()].every((factor) => factor % divisor === 0);

/** A register that holds a number from 0 to below `count`. */
export const variable = (register: string, count: number): Index =>
  count === 1
    ? fixed(0)
    : { register, constant: 0, factors: new Map([[{ low: 0, high: count - 1 }, 1]]) };

export type Indices = ReturnType<typeof createIndices>;

export function createIndices(writer: Writer) {
  const { shared } = writer;

  function registerOf(index: Index): string {
    const { register, constant } = index;
    const { low, high } = intervalOf(index);
    if (low < -(2 ** 31) || high >= 2 ** 31) throw new Error(`an index would reach ${high}`);
    if (register === undefined) return shared('r', 'mov.b32', constant);
    return constant === 0 ? register : shared('r', 'add.s32', register, constant);
  }

  /** `factor` times `a`, plus `b`. */
  function multiplyAdd(a: Index, factor: number, b: Index = fixed(0)): Index {
    if (factor === 0 || a.register === undefined) return plus(b, factor * a.constant);
    const register =
      factor === 1 && b.register === undefined
        ? a.register
        : shared('r', 'mad.lo.s32', a.register, factor, b.register ?? 0);
    return { ...combine(a, factor, b), register };
  }

  /** The quotient and the remainder of an index that is not negative. */
  function divide(index: Index, divisor: number): [Index, Index] {
    const { low, high } = intervalOf(index);
    if (low < 0) throw new Error('a negative index cannot be divided');
    if (divisor === 1) return [index, fixed(0)];
    if (high < divisor) return [fixed(0), index];
    if (low === high) return [fixed(Math.floor(low / divisor)), fixed(low % divisor)];
    const quotient = shared('r', 'div.u32', registerOf(index), divisor);
    const remainder = shared('r', 'mad.lo.s32', quotient, -divisor, registerOf(index));
    return [variable(quotient, Math.floor(high / divisor) + 1), variable(remainder, divisor)];
  }

  /** The predicate that an index lies from 0 to below `count`. Undefined if it always does. */
  function isBelow(index: Index, count: number): string | undefined {
    // Without a sign, a negative number is a large one.
    return isAlwaysBelow(index, count)
      ? undefined
      : shared('p', 'setp.lt.u32', registerOf(index), count);
  }

  /** The last number below `count` in place of any other that is not. */
  const clampRegister = (register: string, count: number): Index =>
    variable(shared('r', 'min.u32', register, count - 1), count);

  return {
    registerOf,
    multiplyAdd,
    divide,
    isBelow,
    clampRegister,
    clamp: (index: Index, count: number): Index =>
      isAlwaysBelow(index, count) ? index : clampRegister(registerOf(index), count),
    /** The predicate that all of these hold. */
    all: (...predicates: readonly (string | undefined)[]): string | undefined =>
      predicates.reduce(
        (a, b) => (a && b && a !== b ? shared('p', 'and.pred', a, b) : (a ?? b)),
        undefined,
      ),
    /** Runs `body` for each number below `count`, in a loop of the kernel. */
    repeat(count: number, body: (turn: Index) => void): void {
      if (count === 1) body(fixed(0));
      else if (count > 1) writer.loop(count, (counter) => body(variable(counter, count)));
    },
    /**
     * Moves `from`, an offset for each pointer, to the iteration of these loops that has the number
     * `iteration` in row-major order. Only the pointers that `from` has are computed.
     */
    offsetsAt(iteration: Index, loops: readonly Loop[], from: Offsets): Offsets {
      const own = loops.map(({ count, steps }) => ({
        count,
        steps: steps.map((step, pointer) => (from[pointer] === undefined ? 0 : step)),
      }));
      let [left, offsets] = [iteration, from];
      for (const { count, steps } of mergeLoops(own).toReversed()) {
        const [outer, position] = divide(left, count);
        offsets = offsets.map(
          (each, pointer) => each && multiplyAdd(position, steps[pointer]!, each),
        );
        left = outer;
      }
      return offsets;
    },
  };
}

/** By pointer, its offset in elements from its place. */
export type Offsets = readonly (Index | undefined)[];

export const moved = (offsets: Offsets, steps: readonly number[], times: number): Offsets =>
  offsets.map((each, pointer) => each && plus(each, times * steps[pointer]!));
