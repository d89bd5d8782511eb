/** Notices a loss that has blown up, or has risen for good. Pure, with a bounded state of JSON. */
import { noteCollapse, rounded, type SignState } from './collapse-sign.ts';

/** A blow-up is judged by the median over so many steps, which ignores spikes. */
const medianSteps = 25;
/** Multiples of the first step's loss, or of 1, from which that median is suspect, or blown up. */
const lossLimits = { suspect: 5, blownUp: 30 };
/**
 * A rise is judged by the medians of blocks of `steps` steps. It lasts if `blocks` of them in a row
 * are `times` the lowest, and have lost `lostShare` of all that the loss had fallen: a loss near 0
 * doubles by chance.
 */
const rise = { steps: 100, blocks: 3, times: 2, lostShare: 0.25 };

export interface LossState extends SignState {
  /** The loss of the first step with each set of phases: a further phase raises the sum. */
  readonly firstLosses: [phases: string, loss: number][];
  /** The last `medianSteps` losses, each as a multiple of its first loss too. */
  readonly recent: { readonly loss: number; readonly firstLoss: number; readonly times: number }[];
  /** The last step before the losses that are suspect of a blow-up; undefined while they are not. */
  calmStep?: number | undefined;
  /** The losses of the unfinished block. */
  block: number[];
  lowestMedian?: number;
  /** The blocks in a row that are far above the lowest, and the last step before them. */
  risen?: { readonly calmStep: number; readonly blocks: number; readonly median: number };
  /** The losses of a GAN's two players rise and fall in healthy runs too, so a rise says nothing. */
  hasSeveralLosses?: true;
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
  state.lowestMedian = lowest;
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
