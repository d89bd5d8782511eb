/**
 * Decides whether a run has failed to learn, and says why. Pure.
 *
 * A loss that does not fall proves nothing: the model may have converged at once, or learn by
 * reinforcement. So each rule needs a second sign, in the loss's value or in a replay of a batch.
 */
import type { Recipe, Replay } from '@lockstep/shared';
import { listed } from '../../planning/plan-values.ts';
import { rounded } from '../../storage/run/collapse-sign.ts';
import { blockSteps, discriminatorWin, type LossState } from '../../storage/run/loss-watch.ts';

/** A loss is judged from this step on, counted from the end of the warm-up. */
export const fewestSteps = 200;
/**
 * Some tasks begin with a plateau, and a low learning rate leaves it slowly. Without a known cause, a
 * model that still guesses is reported at the end of the run, within these bounds.
 */
const guessingSteps = { fewest: 300, most: 2000 };
/**
 * Shares of the loss at the start. Above `flat`, it has not fallen. Above `slow`, a bias alone could
 * have lowered it, by learning the mean of the targets. Above `unmoved`, it is where it began.
 */
const lossShares = { unmoved: 0.97, flat: 0.9, slow: 0.25 };
/**
 * Multiples of ln(classes): the range of the loss of an untrained classifier with small logits, and
 * that of a guess. One that began with large logits comes down to `settled` at least.
 */
const crossEntropy = { from: 0.9, to: 1.2, guess: 0.99, worstGuess: 1.02, settled: 1.05 };
/** A loss has settled if it last fell within this share of the steps so far. */
const settlingShare = 0.75;
/**
 * A loss that grows so many times in the first steps shows a learning rate that is too high. Less
 * is enough if it never comes down again, since a cross-entropy of probabilities is clipped at 16.
 */
const jumpTimes = { brief: 10, lasting: 2 };
/** Multiples of a negative first loss that show a wrong sign: of a cross-entropy, and of any loss. */
const negatedTimes = { crossEntropy: 30, other: 10_000 };
/** Updates below this share of the weights' norm are too small. A usual share is 0.001. */
const leastUpdateShare = 1e-5;
/** A layer is reported from this share of dead units on. Healthy layers have many too. */
const leastDeadShare = 0.9;
/**
 * A healthy narrow layer is all 0 for some samples. So a dead layer is a sign by itself only from so
 * many `outputs` on, in which at most so many `units` count, since those of one sample are correlated.
 */
const deadSign = { outputs: 128, units: 32 };
/**
 * A discriminator has won after `usual` steps of winning, or after `sure` steps if D(G(z)) is below
 * `sureFakeScore`. One without a gradient penalty may win for hundreds of steps, down to 0.006, and be
 * fooled again.
 */
const winningSteps = { usual: 2000, sure: 500 };
const sureFakeScore = 2e-4;
const mostNames = 4;

/** What a run's plan says about the loss that is to be expected. */
export interface Expectation {
  readonly totalSteps: number;
  readonly warmupSteps: number;
  /** The number of classes, if the model may be a classifier. */
  readonly classes: number | undefined;
  /** Whether it is known to predict these classes, and does not only get them. */
  readonly isClassifier?: boolean;
  /** Whether its samples have weights, which move the loss of a guess away from ln(classes). */
  readonly isWeighted?: boolean;
  /** Whether the run starts from trained weights, whose loss need not fall. */
  readonly isPretrained: boolean;
  /** Whether the networks are Lockstep's own, which have no dead layers at their start. */
  readonly isBuiltIn: boolean;
  /** Whether the model is one of `fit`, which has no flags. */
  readonly isFromScript?: boolean;
}

/** What is known of the model, beside its losses. */
export interface Evidence {
  readonly replay?: Replay | undefined;
  /** The size of the batch that was replayed. */
  readonly samples?: number | undefined;
  /** The largest norm of an update that was measured. */
  readonly updateNorm?: number | undefined;
}

/** What the verdict expects of a run with this recipe. */
export function expectationOf({
  phases,
  data = {},
  predict,
  optimizers,
}: Recipe): Pick<Expectation, 'classes' | 'isClassifier' | 'warmupSteps'> {
  const fields = predict === undefined ? (phases[0]?.inputs ?? []) : [predict.target];
  const counts = fields.flatMap((name) => {
    const field = data[name];
    return (field !== undefined && 'classes' in field && field.classes) || [];
  });
  const warmups = Object.values(optimizers).map(({ schedule }) => schedule?.warmupSteps ?? 0);
  const classes = new Set(counts).size === 1 && counts[0]! > 1 ? counts[0] : undefined;
  return { classes, isClassifier: predict !== undefined, warmupSteps: Math.max(0, ...warmups) };
}

/** How a single, positive loss has gone, in a run that trains from scratch. */
interface Course {
  readonly step: number;
  readonly first: number;
  readonly median: number;
  /** The highest of the first losses, if it is far above the first. */
  readonly jump: number | undefined;
  readonly isFlat: boolean;
  readonly isSlow: boolean;
  /** Whether it has never been below the cross-entropy of a uniform guess. */
  readonly isGuessing: boolean;
}

function findCourse(state: LossState, expected: Expectation, replay?: Replay): Course | undefined {
  const { start = [], lastBlock, lowestMedian, lastFall } = state;
  const [first] = start;
  if (first === undefined || lastBlock === undefined) return undefined;
  if (state.hasSeveralLosses || state.hasReachedZero || expected.isPretrained) return undefined;
  if (lastBlock.step < expected.warmupSteps + fewestSteps) return undefined;
  const mean = start.reduce((sum, loss) => sum + loss) / start.length;
  const highest = Math.max(...start);
  const hasJumped =
    highest > jumpTimes.brief * first ||
    Math.min(highest, lowestMedian!) > jumpTimes.lasting * first;
  const jump = hasJumped ? highest : undefined;
  const times = lowestMedian! / Math.log(expected.classes ?? NaN);
  // A noisy regression with a column of classes may begin near ln(classes) too, and fall a little.
  const mayBeRegression =
    jump === undefined &&
    times > crossEntropy.worstGuess &&
    lowestMedian! < lossShares.unmoved * mean;
  // The first loss of a classifier may be any, so where it has settled counts too. Other losses pass
  // that value by chance.
  const isClassifier =
    expected.isClassifier === true ||
    (replay !== undefined && replay.layers.at(-1)?.units === expected.classes);
  const hasSettled = (lastFall?.step ?? Infinity) <= settlingShare * lastBlock.step;
  const isCrossEntropy =
    (isUntrainedCrossEntropy(first, expected) && !mayBeRegression) ||
    (isClassifier && expected.isWeighted !== true && hasSettled && times < crossEntropy.settled);
  return {
    ...lastBlock,
    first,
    jump,
    isFlat: lowestMedian! > lossShares.flat * mean,
    isSlow: lastBlock.median > lossShares.slow * Math.min(first, mean),
    isGuessing: isCrossEntropy && times > crossEntropy.guess,
  };
}

function isUntrainedCrossEntropy(loss: number, { classes }: Expectation): boolean {
  if (classes === undefined) return false;
  const times = loss / Math.log(classes);
  return times > crossEntropy.from && times < crossEntropy.to;
}

/**
 * The step after which `needsReplay` is to be asked, in a session that begins after `steps` steps.
 * Undefined if it is known already that no replay will be needed.
 */
export function findCheckStep(
  state: LossState,
  expected: Expectation,
  steps: number,
): number | undefined {
  const firstJudged = expected.warmupSteps + fewestSteps;
  const isKnown = (state.lastBlock?.step ?? 0) >= firstJudged;
  if (expected.isPretrained || (isKnown && !needsReplay(state, expected))) return undefined;
  return blockSteps * Math.ceil(Math.max(firstJudged, steps + blockSteps) / blockSteps);
}

/** Whether the losses are suspect enough for a replay, which healthy runs should mostly be spared. */
export function needsReplay(state: LossState, expected: Expectation): boolean {
  const course = findCourse(state, expected);
  if (course === undefined) return false;
  return course.isFlat || course.isGuessing || (course.isSlow && !expected.isBuiltIn);
}

/** Says what shows that a run does not learn, and what to do. Undefined unless that is clear. */
export function findVerdict(
  state: LossState,
  expected: Expectation,
  evidence: Evidence,
): string | undefined {
  const course = findCourse(state, expected, evidence.replay);
  return (
    describeWin(state) ??
    describeWrongSign(state, expected) ??
    (course && describeStall(course, expected, evidence))
  );
}

function describeWin({ won }: LossState): string | undefined {
  if (won === undefined) return undefined;
  const steps = won.blocks * discriminatorWin.steps;
  if (steps < winningSteps[Math.abs(won.fakeScore) < sureFakeScore ? 'sure' : 'usual'])
    return undefined;
  return `the discriminator has won. For ${steps} steps it has told nearly every sample apart: D(x) is ${rounded(won.realScore)}, and D(G(z)) is ${rounded(won.fakeScore)}. Lower its learning rate or raise the generator's, and give the generator the non-saturating loss, -log D(G(z)).`;
}

function describeWrongSign(state: LossState, expected: Expectation): string | undefined {
  const { start = [], lastBlock, hasSeveralLosses } = state;
  const [first] = start;
  if (first === undefined || lastBlock === undefined || hasSeveralLosses) return undefined;
  const times = negatedTimes[isUntrainedCrossEntropy(-first, expected) ? 'crossEntropy' : 'other'];
  if (start.some((loss) => loss >= 0) || lastBlock.median > times * Math.min(-1, first))
    return undefined;
  return `its loss falls without bound, from ${rounded(first)} to ${rounded(lastBlock.median)}. Check the sign of the loss: it is minimized, so it must be lower for better answers.`;
}

function describeStall(
  course: Course,
  { classes, totalSteps, isFromScript }: Expectation,
  evidence: Evidence,
): string | undefined {
  const { step, first, median, jump, isFlat, isGuessing } = course;
  const model = examine(evidence);
  const { deadLayer, withoutGradient, isCutOff, updateShare } = model;
  const hasTinyUpdates = updateShare !== undefined && updateShare < leastUpdateShare;
  const lastJudged = blockSteps * Math.floor(totalSteps / blockSteps);
  const lateStep = Math.min(guessingSteps.most, Math.max(guessingSteps.fewest, lastJudged));
  const deadUnits = deadLayer?.zeroUnits === deadLayer?.units ? (deadLayer?.units ?? 0) : 0;
  const deadOutputs = Math.min(deadUnits, deadSign.units) * (evidence.samples ?? 0);
  const isClear =
    (isCutOff && deadOutputs >= deadSign.outputs) ||
    ((isFlat || isGuessing) && (isCutOff || hasTinyUpdates)) ||
    (isGuessing && (jump !== undefined || step >= lateStep));
  if (!isClear) return undefined;
  const guess = isGuessing ? `, which is no better than guessing among ${classes} classes` : '';
  const sentences = [`its loss has gone from ${rounded(first)} to ${rounded(median)}${guess}.`];
  if (deadLayer !== undefined)
    sentences.push(
      `In a whole batch, ${deadLayer.zeroUnits} of the ${deadLayer.units} units of ${deadLayer.subject} are always 0.`,
    );
  if (withoutGradient.length > 0) sentences.push(`No gradient reaches ${named(withoutGradient)}.`);
  const rate = isFromScript === true ? 'the learning rate' : '--learning-rate';
  return [...sentences, advise(course, model, hasTinyUpdates, rate)].join(' ');
}

/** What a replay has shown of the weights that are trained. */
interface Examination {
  /** The first layer whose units are all 0 for all samples, or else the first with nearly all. */
  readonly deadLayer: Replay['layers'][number] | undefined;
  readonly withoutGradient: readonly string[];
  /** Whether half of the weights or more get no gradient. */
  readonly isCutOff: boolean;
  /** The kernels that get no gradient and are all zeros. */
  readonly zeroKernels: readonly string[];
  /** The norm of an update, as a share of that of the weights. */
  readonly updateShare: number | undefined;
}

function examine({ replay, updateNorm }: Evidence): Examination {
  const trained = (replay?.weights ?? []).filter(({ gradientNorm }) => gradientNorm !== undefined);
  const stuck = trained.filter(({ gradientNorm }) => gradientNorm === 0);
  const hasSeveralNetworks = trained.some(({ network }) => network !== trained[0]!.network);
  const nameOf = ({ network, name }: Replay['weights'][number]): string =>
    hasSeveralNetworks ? `${network}/${name}` : name;
  const norm = Math.sqrt(trained.reduce((sum, weight) => sum + weight.norm * weight.norm, 0));
  const findDead = (share: number): Examination['deadLayer'] =>
    replay?.layers.find(({ units, zeroUnits }) => zeroUnits > 0 && zeroUnits >= share * units);
  return {
    deadLayer: findDead(1) ?? findDead(leastDeadShare),
    withoutGradient: stuck.map(nameOf),
    isCutOff: stuck.length > 0 && 2 * stuck.length >= trained.length,
    zeroKernels: stuck
      .filter((each) => each.norm === 0 && each.name.endsWith('kernel'))
      .map(nameOf),
    updateShare: updateNorm === undefined || norm === 0 ? undefined : updateNorm / norm,
  };
}

/** The likeliest cause, with its remedy. An earlier cause brings about the signs of later ones. */
function advise(
  { first, jump }: Course,
  { deadLayer, isCutOff, zeroKernels, updateShare }: Examination,
  hasTinyUpdates: boolean,
  rate: string,
): string {
  if (jump !== undefined)
    return `The updates are far too large for the weights: in the first steps, the loss jumped from ${rounded(first)} to ${rounded(jump)}. Lower ${rate} a lot, and train again.`;
  if (zeroKernels.length > 0)
    return `Give random initial values to the kernels that are all zeros: ${named(zeroKernels)}.`;
  if (isCutOff && deadLayer !== undefined)
    return `Dead units pass no gradient. Check the initializers of that layer and the scale of its inputs, lower ${rate}, or use a leaky ReLU.`;
  if (isCutOff)
    return 'Check that the loss depends on these weights, and that no activation after them is saturated.';
  if (hasTinyUpdates)
    return `The updates are far too small for the weights: ${updateShare!.toExponential(0)} of their norm, where 1e-3 is usual. Raise ${rate}.`;
  return `Check that each label belongs to its sample, that each weight gets a gradient, and ${rate}.`;
}

function named(names: readonly string[]): string {
  const rest = names.length - mostNames;
  return listed(rest > 1 ? [...names.slice(0, mostNames), `${rest} more weights`] : names);
}
