/** Recognizes the counts by which a function divides, such as that of unmasked words. */
import { elementCount } from '@lockstep/shared';
import { type Divisor, type Flow, Obstacle } from './flow.ts';
import type { Operand } from './operands.ts';
import { isCastToFloat } from './scale-rules.ts';
import type { Step, Trace, Use } from './trace.ts';

/** What is known of the traces of one function, up to the present step. */
export interface Known {
  readonly whole: Trace;
  /** Compares the tensor that `pick` takes from each trace. */
  readonly operandAt: (pick: (trace: Trace) => Use) => Operand | Obstacle;
  readonly termOf: (use: Use) => number;
}

/** Constants with more elements are not compared: each is a term of its own. */
const longestCompared = 64;

/** Reads an operand as a divisor without a guard. Undefined if it is no count. */
export function asCount(
  { whole, termOf }: Known,
  operand: Operand | Obstacle,
): Divisor | undefined {
  if (operand instanceof Obstacle || operand.kind !== 'mean' || operand.divisor) return undefined;
  if (elementCount(operand.shape) !== 1) return undefined;
  if (whole.isDifferentiated && whole.learned.has(operand.slot)) return undefined;
  const term = termOf(operand);
  const { degree, totalOf = term } = operand;
  return { totalOf, degree, guard: 'none', amount: 0, term };
}

/** Reads a tensor as a count, with a guard if it has one. */
export function asDivisor(
  known: Known,
  use: Use,
  operand: Operand | Obstacle,
): Divisor | undefined {
  const { whole, operandAt, termOf } = known;
  if (use.slot === undefined || elementCount(use.shape) !== 1) return undefined;
  const maker = whole.makers[use.slot]!;
  if (!(operand instanceof Obstacle)) {
    const count = asCount(known, operand);
    if (count === undefined || (maker.name !== 'Add' && maker.name !== 'Cast')) return count;
  }
  const inputs = Object.keys(maker.inputs).map((name) =>
    operandAt(({ makers }) => makers[use.slot!]!.inputs[name]!),
  );
  if (isCastToFloat(maker)) return asDivisor(known, maker.inputs['x']!, inputs[0]!);
  const count = inputs.map((each) => asCount(known, each)).find(Boolean);
  const clipped = floorOfClip(maker);
  if (count && clipped) return { ...count, guard: 'floor', amount: clipped, term: termOf(use) };
  const constant = inputs.find(
    (each): each is Operand => !(each instanceof Obstacle) && each.values !== undefined,
  );
  const guard = ({ Maximum: 'floor', Add: 'epsilon' } as const)[maker.name];
  if (!guard || !count || constant?.degree !== 0) return asCount(known, operand);
  const amount = constant.values![0]!;
  return amount > 0 ? { ...count, guard, amount, term: termOf(use) } : undefined;
}

/** The c of clipByValue(count, c, Infinity). An upper bound that float32 can exceed is no guard. */
export function floorOfClip({
  name,
  attributes,
}: Pick<Step, 'name' | 'attributes'>): number | undefined {
  const { clipValueMin, clipValueMax } = attributes as Record<
    'clipValueMin' | 'clipValueMax',
    number
  >;
  const isFloor = name === 'ClipByValue' && clipValueMin > 0 && clipValueMax >= 3.4e38;
  return isFloor ? Math.fround(clipValueMin) : undefined;
}

/**
 * `tf.divNoNan(a, b)` ends by selecting zeros or a / b. Returns that quotient with its guard, if the
 * step is this selection and b is a count.
 */
export function guardedQuotient(
  { whole, termOf }: Known,
  { name, isOfDivNoNan }: Step,
  quotient: Operand | Obstacle | undefined,
): Flow | undefined {
  if (name !== 'Select' || !isOfDivNoNan || quotient instanceof Obstacle || !quotient?.divisor)
    return undefined;
  const { kind, degree, stride, pattern, divisor, slot } = quotient;
  const { b } = whole.makers[slot!]!.inputs;
  if (b === undefined || termOf(b) !== divisor.term) return undefined;
  const guard = divisor.guard === 'none' ? 'zero' : divisor.guard;
  return { kind, degree, stride, pattern, divisor: { ...divisor, guard } };
}

/**
 * Creates the function that numbers tensors from 1, so that two with the same number, or *term*, have
 * the same values: a recipe may compute `tf.sum(mask)` twice.
 */
export function createTerms({ makers, learned }: Trace): (use: Use) => number {
  const numbers = new Map<unknown, number>();
  const known = new Map<number, number>();
  function numberOf(key: unknown): number {
    if (!numbers.has(key)) numbers.set(key, numbers.size + 1);
    return numbers.get(key)!;
  }
  function describe({ name, attributes, inputs, outputs }: Step, slot: number): string {
    const given = Object.values(inputs).map((use) => [use.shape, termOf(use)]);
    const output = outputs.findIndex((each) => each.slot === slot);
    return JSON.stringify([name, attributes, given, output]);
  }
  function termOf({ slot, values }: Use): number {
    if (values !== undefined)
      return numberOf(values.length > longestCompared ? values : Array.from(values).join());
    if (!known.has(slot!)) {
      const maker = makers[slot!]!;
      // What depends on weights is no count, so it need not be compared.
      const isUnique = learned.has(slot) || Object.keys(maker.inputs).length === 0;
      if (isCastToFloat(maker)) known.set(slot!, termOf(maker.inputs['x']!));
      else known.set(slot!, numberOf(isUnique ? slot : describe(maker, slot!)));
    }
    return known.get(slot!)!;
  }
  return termOf;
}
