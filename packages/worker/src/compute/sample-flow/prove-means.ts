/**
 * Proves that the results of a function are means over independent samples, from its traces at the
 * size of the batch and at those of its shards. `flow.ts` has the invariants.
 */
import { divisorNames, isHidden, lossName, summandNames, weightName } from '../inputs/tensors.ts';
import { asCount } from './divisors.ts';
import { type Divisor, Obstacle } from './flow.ts';
import { type Flows, followFlows, gradientFlow } from './follow-flows.ts';
import { type Operand, withRun } from './operands.ts';
import { isZero } from './scale-rules.ts';
import type { Trace, Use } from './trace.ts';

/**
 * The degree of the gradient with which the backward pass of a weighted shard begins. That gradient is
 * the batch's times a factor that the shard cannot know, since it takes the counts of all shards. A
 * linear custom gradient, such as `dy.neg()`, passes the factor on. `dy.clipByValue(-1, 1)` would clip
 * other numbers than the batch does, and the rules refuse it for any degree but 0.
 *
 * Kernels change a degree only by adding whole numbers or other degrees. So a small fraction does not
 * become 0 by accident, as -1 would in `dy.mul(n)`, and a power of two is added without rounding.
 */
const unknownFactor = 2 ** -10;
/**
 * The largest guards that a shard may keep as they are written. Beside a declared `weight`,
 * max(count, 1) changes only a count of 0, whose shard has no weight, and count + 1e-5 changes a count
 * of 1 or more about as much as rounding does. With count + 1, four shards that count 1 each would
 * divide by 8 in all, and the batch by 5.
 */
const negligible: Readonly<Record<Divisor['guard'], number>> = {
  none: 0,
  zero: 0,
  floor: 1,
  epsilon: Math.fround(1e-5),
};

const unknownCount = "it divides by a count that it does not return as 'weight'";
const countName = (result: string): string => divisorNames(result).count;

/**
 * Says for each result why it is not known to be a mean; undefined if it is one. The statistics of batch
 * normalization are taken as given. `traces`: at least two, the largest first. The result `weightName`
 * is the weight of the others, and `lossName` is the one whose gradient is taken.
 */
export function proveMeans(
  traces: readonly [Trace, ...Trace[]],
): Record<string, Obstacle | undefined> {
  const [whole] = traces;
  const names = Object.keys(whole.results).filter((name) => name === lossName || !isHidden(name));
  const hasWeight = weightName in whole.results;
  const isWeighted = hasWeight || countName(lossName) in whole.results;
  const flows = followFlows(traces, isWeighted ? unknownFactor : 0);
  if (flows instanceof Obstacle) return Object.fromEntries(names.map((name) => [name, flows]));
  const resultOf = (name: string): Operand | Obstacle =>
    flows.operandAt(({ results }) => results[name]!);

  const findProblem = (name: string, isTakenApart: boolean): Obstacle | undefined => {
    const result = resultOf(name);
    if (result instanceof Obstacle) return result;
    if (result.degree !== 0)
      return new Obstacle(
        "it is a sum that is not divided by its input's shape[0], or is scaled by the batch size",
        'sum',
      );
    if (hasWeight) return checkWeight(flows, result, resultOf(weightName));
    if (!(countName(name) in whole.results)) return result.divisor && new Obstacle(unknownCount);
    const divisor =
      result.divisor && isTakenApart ? { ...result.divisor, hasSummand: false } : result.divisor;
    return checkCount(
      flows,
      divisor,
      resultOf(countName(name)),
      whole.results[divisorNames(name).divisor]!,
    );
  };
  /** What is wrong with a result as a whole is reported at the step that makes it. */
  function checkWhole(name: string, isTakenApart = false): Obstacle | undefined {
    const problem = findProblem(name, isTakenApart);
    const maker = whole.makers[whole.results[name]!.slot ?? -1];
    if (problem === undefined || problem.step !== undefined || !maker) return problem;
    const { reason, cause } = problem;
    return new Obstacle(`${reason}, at its ${maker.name}`, cause, whole.steps.indexOf(maker));
  }

  function check(name: string): Obstacle | undefined {
    const summands = hasWeight ? [] : summandNames(name, whole.results);
    if (summands.length === 0) return checkWhole(name);
    // A run reports the sum of the summands' averages.
    const problem = summands.map((each) => checkWhole(each)).find(Boolean);
    if (problem !== undefined) return problem;
    if (name !== lossName || !whole.isDifferentiated) return undefined;
    // A shard has one gradient, which one count weights. Only a summand without a gradient, as the 1
    // in 1 - sum / max(count, 1), loses nothing to a floor.
    const isQuotientOrFixed = (each: string): boolean =>
      countName(each) in whole.results || !whole.learned.has(whole.results[each]!.slot);
    return checkWhole(name, summands.every(isQuotientOrFixed));
  }

  const obstacles = Object.fromEntries(names.map((name) => [name, check(name)]));
  if (whole.gradients.length > 0) obstacles[lossName] ??= checkGradients(flows);
  return obstacles;
}

/**
 * Checks that a result divides by the weight that the recipe returns: sum(mask) for a quotient by
 * sum(mask), or a multiple of n for a plain mean. A shared result is its own average under any weight.
 */
function checkWeight(
  flows: Flows,
  { kind, divisor }: Operand,
  weight: Operand | Obstacle,
): Obstacle | undefined {
  if (weight instanceof Obstacle)
    return new Obstacle(`in its 'weight', ${weight.reason}`, 'other', weight.step);
  const count = asCount(flows, weight);
  if (weight.degree !== 1 || (count === undefined && weight.kind !== 'shared'))
    return new Obstacle("its 'weight' is no count of samples or of their elements");
  if (kind === 'shared') return undefined;
  const isGuardSmall = divisor === undefined || divisor.amount <= negligible[divisor.guard];
  if (divisor?.totalOf === count?.totalOf && isGuardSmall) return undefined;
  return new Obstacle("it does not divide by its 'weight'");
}

/** Checks that the shards' results give the batch's, if they are weighted by the count that was found. */
function checkCount(
  flows: Flows,
  divisor: Divisor | undefined,
  weight: Operand | Obstacle,
  found: Use,
): Obstacle | undefined {
  const count = asCount(flows, weight);
  if (
    divisor?.term !== flows.termOf(found) ||
    count?.totalOf !== divisor.totalOf ||
    count.degree !== 1
  )
    return new Obstacle(unknownCount);
  const { guard, amount, degree, hasSummand } = divisor;
  // Only the floor of a sum is applied exactly, to the count of the whole batch: shards that count 30
  // each under max(count, 100) divide by max(60, 100). Other guards are shared out among the shards by
  // size, and an evaluation would add them again for each of its batches, so they must be negligible.
  if (amount > negligible.epsilon && !(guard === 'floor' && degree === 1))
    return new Obstacle('it keeps a count from zero by more than 1e-5');
  // A batch whose count is below the floor would lose a part of that term: sum / max(count, 1) + r is
  // put together as (sum + r * count) / max(count, 1), which lacks r if the count is 0.
  if ((guard === 'floor' || guard === 'zero') && hasSummand)
    return new Obstacle(
      'it adds a term, such as a regularizer, to a quotient with a guard such as max(count, c), where count + 1e-8 would do',
    );
  return undefined;
}

/** Checks that custom gradients give each sample its own gradient, and each weight a sum over samples. */
function checkGradients(flows: Flows): Obstacle | undefined {
  const { whole, counts, operandAt } = flows;
  for (const index of whole.gradients.keys()) {
    const x = operandAt(({ gradients }) => gradients[index]!.x);
    const dx = operandAt(({ gradients }) => gradients[index]!.dx);
    if (dx instanceof Obstacle)
      return new Obstacle(`in a custom gradient, ${dx.reason}`, 'other', dx.step);
    if (isZero(dx) || whole.makers[dx.slot!]?.name === 'ZerosLike') continue;
    const wanted = x instanceof Obstacle ? undefined : gradientFlow(flows, x);
    const { stride, pattern } = withRun(counts[0], dx, x instanceof Obstacle ? undefined : x.run);
    const fits =
      dx.kind === wanted?.kind &&
      dx.degree === wanted.degree &&
      (stride === wanted.stride || (stride === undefined && pattern === undefined)) &&
      !dx.hasMean &&
      !dx.divisor;
    if (!fits)
      return new Obstacle('a custom gradient depends on other samples, or on their number');
  }
  return undefined;
}
