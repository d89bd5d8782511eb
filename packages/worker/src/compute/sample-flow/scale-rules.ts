/**
 * Which kernels may take a mean, a quotient, or a value that grows with the batch: those that are
 * linear in it. All others need plain operands, which are the same in a batch and in its shards.
 */
import { type Divisor, type Flow, Obstacle } from './flow.ts';
import { kernelSet } from './layout-rules.ts';
import type { Operand } from './operands.ts';
import type { Step } from './trace.ts';

export type Scale = Pick<Flow, 'degree' | 'divisor' | 'hasMean'>;

/** Kernels that are linear in all their inputs together, except for those named `selecting`. */
const linear = kernelSet(`Add AddN Concat Cumsum GatherV2 Mean Neg Pack Reverse Select Slice SplitV
  StridedSlice Sub Sum Tile Transpose Unpack UnsortedSegmentSum`);
const selecting = kernelSet('condition indices segmentIds');
/** Kernels that are linear in each of their two inputs. */
const products = kernelSet('BatchMatMul Multiply');

const hasMean = (operand: Operand): boolean => operand.kind === 'mean' || operand.hasMean === true;
export const isPlain = (operand: Operand): boolean =>
  operand.degree === 0 && operand.divisor === undefined && !hasMean(operand);
export const isZero = ({ values }: Operand): boolean => values?.length === 1 && values[0] === 0;

export const isCastToFloat = ({ name, attributes }: Step): boolean =>
  name === 'Cast' && attributes['dtype'] === 'float32';

/** The scale of a step's outputs, before it adds up any samples. */
export function scaleOf(step: Step, operands: readonly Operand[]): Scale | Obstacle {
  if (operands.every(isPlain)) return { degree: 0 };
  const scale =
    products.has(step.name) || step.name === 'RealDiv'
      ? scaleOfProduct(step.name === 'RealDiv', operands[0]!, operands[1]!)
      : scaleOfLinear(step, operands);
  if (scale !== undefined) return scale;
  const refuse = (problem: string): string => `its ${step.name} ${problem}`;
  if (!operands.some(hasMean)) return new Obstacle(refuse('depends on the batch size'));
  if (operands.some(({ kind }) => kind === 'apart'))
    return new Obstacle(refuse('gives each sample a statistic of the batch'));
  const problem =
    linear.has(step.name) && step.name !== 'Select'
      ? 'joins a sum over the batch with a term that is not divided by the same number'
      : 'is a function of a mean or a sum over the batch';
  return new Obstacle(refuse(problem), 'functionOfMean');
}

/** The scale of a quotient by a count. Undefined if the numerator cannot have one. */
export function scaleOfQuotient(numerator: Operand, divisor: Divisor): Scale | undefined {
  if (numerator.kind === 'shared' || numerator.divisor || numerator.hasMean) return undefined;
  return { degree: numerator.degree - divisor.degree, divisor };
}

function scaleOfProduct(isQuotient: boolean, a: Operand, b: Operand): Scale | undefined {
  if (isQuotient && (hasMean(b) || b.divisor)) return undefined;
  if (a.divisor && b.divisor) return undefined;
  // A mean stays one only under a factor that is the same for all samples.
  if ((hasMean(a) && b.kind !== 'shared') || (hasMean(b) && a.kind !== 'shared')) return undefined;
  return {
    degree: a.degree + (isQuotient ? -b.degree : b.degree),
    divisor: a.divisor ?? b.divisor,
    hasMean: hasMean(a) || hasMean(b),
  };
}

function scaleOfLinear(step: Step, operands: readonly Operand[]): Scale | undefined {
  const names = Object.keys(step.inputs);
  const summands = operands.filter((_, index) => isLinearIn(step, names[index]!));
  const others = operands.filter((each) => !summands.includes(each));
  if (!others.every(isPlain)) return undefined;
  if (summands.some(hasMean) && others.some(({ kind }) => kind !== 'shared')) return undefined;
  // Zero has every scale.
  const parts = summands.filter((each) => !isZero(each));
  const { degree } = parts[0]!;
  if (parts.some((each) => each.degree !== degree)) return undefined;
  const scale = { degree, hasMean: parts.some(hasMean) };
  let divisor = parts.find((each) => each.divisor)?.divisor;
  if (divisor === undefined) return scale;
  for (const part of parts) {
    // A shared value is its own average, however the shards are weighted.
    if (part.kind === 'shared') divisor = { ...divisor, hasSummand: true };
    else divisor = part.divisor && commonDivisor(divisor, part.divisor);
    if (divisor === undefined) return undefined;
  }
  return { ...scale, divisor };
}

function isLinearIn(step: Step, input: string): boolean {
  if (linear.has(step.name)) return !selecting.has(input);
  if (step.name === 'PadV2') return step.attributes['constantValue'] === 0;
  // The kernels of gradients call their linear input dy.
  return isCastToFloat(step) || input === 'dy';
}

function commonDivisor(a: Divisor, b: Divisor): Divisor | undefined {
  if (a.totalOf !== b.totalOf || a.guard !== b.guard || a.amount !== b.amount) return undefined;
  return {
    ...a,
    term: a.term === b.term ? a.term : NaN,
    hasSummand: a.hasSummand === true || b.hasSummand === true,
  };
}
