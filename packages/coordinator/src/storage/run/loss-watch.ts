/**
 * Notices a loss that has blown up or has risen for good, and a discriminator that has won. It also
 * keeps what shows whether a loss has fallen at all. Pure, with a bounded state of JSON.
 */
import { noteCollapse, rounded, type SignState } from './collapse-sign.ts';

/** Losses and scores are summarized in blocks of so many steps. */
export const blockSteps = 100;
/** A blow-up is judged by the median over so many steps, which ignores spikes. */
const medianSteps = 25;
/** Multiples of the first step's loss, or of 1, from which that median is suspect, or blown up. */
const lossLimits = { suspect: 5, blownUp: 30 };
/**
 * A rise is judged by the medians of blocks of `steps` steps. It lasts if `blocks` of them in a row
 * are `times` the lowest, and have lost `lostShare` of all that the loss had fallen: a loss near 0
 * doubles by chance.
 */
const rise = { steps: blockSteps, blocks: 3, times: 2, lostShare: 0.25 };
/** A loss is still falling if the median of a block is below this share of that at its last fall. */
const fallShare = 0.98;
/** So many of a run's first losses are kept. */
const startSteps = 10;
/**
 * A discriminator wins a block of `steps` steps if the means of D(x) and D(G(z)) are beyond these
 * bounds, which the alert LockstepDiscriminatorWins has too.
 */
export const discriminatorWin = { realScore: 0.98, fakeScore: 0.02, steps: blockSteps };

/** The metrics in which a GAN reports D(x) and D(G(z)). */
interface Scores {
  readonly realScore: number;
  readonly fakeScore: number;
}

export interface LossState extends SignState {
  /** The loss of the first step with each set of phases: a further phase raises the sum. */
  readonly firstLosses: [phases: string, loss: number][];
  /** The last `medianSteps` losses, each as a multiple of its first loss too. */
  readonly recent: { readonly loss: number; readonly firstLoss: number; readonly times: number }[];
  /** The last step before the losses that are suspect of a blow-up; undefined while they are not. */
  calmStep?: number | undefined;
  /** The losses of the unfinished block. */
  block: number[];
  /** The median of the last finished block, and its last step. */
  lastBlock?: { readonly step: number; readonly median: number };
  lowestMedian?: number;
  /** The last block in which the loss has clearly fallen, or else the first. */
  lastFall?: { readonly step: number; readonly median: number };
  /** The losses of the first steps. Absent if the history does not begin with step 1. */
  start?: number[];
  /** Whether a loss was 0 or less. A policy gradient's is, and need not fall in a healthy run. */
  hasReachedZero?: true;
  /** The blocks in a row that are far above the lowest, and the last step before them. */
  risen?: { readonly calmStep: number; readonly blocks: number; readonly median: number };
  /** The losses of a GAN's two players rise and fall in healthy runs too, so a rise says nothing. */
  hasSeveralLosses?: true;
  /** The sums of a GAN's scores in their unfinished block. */
  scoreSums?: Scores & { readonly steps: number };
  /** The blocks in a row in which the discriminator has won, and the mean scores of the last. */
  won?: Scores & { readonly blocks: number };
}

export function createLossState(): LossState {
  return { firstLosses: [], recent: [], block: [] };
}

/** Judges the loss of a step, which is the sum over the phases that ran in it. */
export function judgeLoss(
  state: LossState,
  step: number,
  loss: number,
  phases: readonly string[],
): void {
  // A round that was left out has no finite loss.
  if (!Number.isFinite(loss)) return;
  const known = state.firstLosses.find(([names]) => names === phases.join());
  if (known === undefined) state.firstLosses.push([phases.join(), loss]);
  const firstLoss = known?.[1] ?? loss;
  if (phases.length > 1 || state.firstLosses.length > 1) state.hasSeveralLosses = true;
  if (step === 1) state.start = [];
  if (step <= startSteps) state.start?.push(loss);
  if (loss <= 0) state.hasReachedZero = true;
  if (state.block.push(loss) === rise.steps) judgeBlock(state, step, firstLoss);
  const taken = { loss, firstLoss, times: loss / Math.max(1, Math.abs(firstLoss)) };
  if (state.recent.push(taken) > medianSteps) state.recent.shift();
  if (state.recent.length < medianSteps) return;
  const median = state.recent.toSorted((a, b) => a.times - b.times)[medianSteps >> 1]!;
  const { times } = median;
  state.calmStep = times < lossLimits.suspect ? undefined : (state.calmStep ?? step - medianSteps);
  const { risen, lowestMedian } = state;
  if (times >= lossLimits.blownUp) {
    const facts = `its loss has risen from ${rounded(median.firstLoss)} in the first step to a median of ${rounded(median.loss)}`;
    noteCollapse(state, step, facts);
  } else if (risen !== undefined && risen.blocks >= rise.blocks) {
    const facts = `the median of its loss has risen from ${rounded(lowestMedian!)} to ${rounded(risen.median)}, and has stayed high for ${risen.blocks * rise.steps} steps`;
    noteCollapse(state, step, facts, findCalmStep(state)! + 1);
  } else noteCollapse(state, step, undefined);
}

/** Judges the metrics of a step, if they have the scores of a discriminator. */
export function judgeDiscriminator(
  state: LossState,
  { realScore, fakeScore }: Partial<Record<keyof Scores, unknown>>,
): void {
  if (!Number.isFinite(realScore) || !Number.isFinite(fakeScore)) return;
  const before = state.scoreSums ?? { realScore: 0, fakeScore: 0, steps: 0 };
  const sums = {
    realScore: before.realScore + (realScore as number),
    fakeScore: before.fakeScore + (fakeScore as number),
    steps: before.steps + 1,
  };
  state.scoreSums = sums;
  if (sums.steps < discriminatorWin.steps) return;
  delete state.scoreSums;
  const means = { realScore: sums.realScore / sums.steps, fakeScore: sums.fakeScore / sums.steps };
  // Scores far outside of 0 to 1 are those of a critic, and no probabilities.
  const wins =
    Math.abs(1 - means.realScore) < 1 - discriminatorWin.realScore &&
    Math.abs(means.fakeScore) < discriminatorWin.fakeScore;
  if (wins) state.won = { ...means, blocks: (state.won?.blocks ?? 0) + 1 };
  else delete state.won;
}

/** The last step before the loss rose; undefined unless it is high now. */
export function findCalmStep({ calmStep, risen }: LossState): number | undefined {
  // A blow-up is dated more exactly, unless the loss had risen before it.
  const isSameRise =
    risen === undefined || (calmStep ?? Infinity) <= risen.calmStep + 1.5 * rise.steps;
  return isSameRise ? calmStep : risen.calmStep;
}

function judgeBlock(state: LossState, step: number, firstLoss: number): void {
  const median = Float64Array.from(state.block).sort()[rise.steps >> 1]!;
  const lowest = Math.min(median, state.lowestMedian ?? median);
  state.block = [];
  state.lastBlock = { step, median };
  state.lowestMedian = lowest;
  if (median < fallShare * (state.lastFall?.median ?? Infinity)) state.lastFall = { step, median };
  const isHigh =
    state.hasSeveralLosses !== true &&
    lowest > 0 &&
    median > rise.times * lowest &&
    median - lowest > rise.lostShare * Math.abs(firstLoss - lowest);
  // The rise may have begun in the second half of the block before, without moving its median.
  const { calmStep = step - 1.5 * rise.steps, blocks = 0 } = state.risen ?? {};
  if (isHigh) state.risen = { calmStep, blocks: blocks + 1, median };
  else delete state.risen;
}
