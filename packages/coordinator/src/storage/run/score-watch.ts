/**
 * Notices generated images that score much worse than they did, or like noise. Pure, with a small
 * state of JSON.
 */
import type { QualityScores } from '@lockstep/shared';
import type { EvaluationLine } from '../../training/arithmetic/evaluation.ts';
import { noteCollapse, rounded, type SignState } from './collapse-sign.ts';

export interface ScoredStep extends QualityScores {
  readonly step: number;
}

/**
 * A fid has collapsed above both `times` and `plus` its lowest: one near 0 triples by chance, and a
 * high one swings by more than that sum early in a run.
 */
const collapsedFid = { times: 3, plus: 10 };
/** Coverage has collapsed below both of these: a share of its highest, and that minus a margin. */
const collapsedCoverage = { times: 0.5, minus: 0.25 };
/** Noise, or a single image, has at least this fid and at most this coverage. */
const noise = { fid: 50, coverage: 0.1 };
/**
 * Every generator begins with noise. It is stuck there if the second half of its steps so far has
 * only such scores, at least `scores` of them, and shows no progress. This is judged from the middle
 * of a run on, but from `latestStep` in a long run, and never before `earliestStep`.
 */
const stuck = { scores: 3, earliestStep: 100, latestStep: 2000 };
/**
 * Progress is a recent fid below this multiple of the first half's lowest. Healthy scores can be flat
 * for hundreds of steps, so before `lateStep` only a run that gets much worse shows none.
 */
const progress = { early: 2, late: 0.95, lateStep: 1000 };

/** A fid, or null if it was no finite number. */
interface Fid {
  readonly step: number;
  readonly fid: number | null;
}

/** What is remembered of the scores of one number of images. Others cannot be compared with them. */
interface Series {
  /** The lowest fid so far, at each step since `lastGoodStep` at which it fell. */
  lows: Fid[];
  highestCoverage: number;
  /** The last step whose images were no noise. */
  lastGoodStep?: number;
  /** The last `stuck.scores` fids. */
  recent: Fid[];
}

export interface ScoreState extends SignState {
  /** The step from which noise counts as a collapse. */
  readonly stuckFromStep: number;
  readonly bySamples: Record<number, Series>;
}

export function createScoreState(totalSteps: number): ScoreState {
  const middle = Math.min(stuck.latestStep, totalSteps / 2);
  return { stuckFromStep: Math.max(stuck.earliestStep, middle), bySamples: {} };
}

/** evaluations.jsonl has null for NaN. */
export const readScores = ({ step, metrics }: EvaluationLine): ScoredStep => ({
  step,
  fid: metrics['fid'] ?? NaN,
  coverage: metrics['coverage'] ?? NaN,
});

/** Scores that are not numbers count as noise. */
const isNoise = ({ fid, coverage }: QualityScores): boolean =>
  !(fid < noise.fid || coverage > noise.coverage);

const findLowest = (fids: readonly Fid[]): number =>
  fids.reduce((lowest, { fid }) => Math.min(lowest, fid ?? Infinity), Infinity);

/** Judges a line of the evaluation `quality`. */
export function judgeScores(state: ScoreState, line: EvaluationLine): void {
  const scores = readScores(line);
  const series = (state.bySamples[line.samples] ??= { lows: [], highestCoverage: 0, recent: [] });
  remember(series, scores);
  const all = Object.values(state.bySamples);
  const stuckFacts = scores.step < state.stuckFromStep ? undefined : describeNoise(series, scores);
  const facts = describeDecline(series, scores) ?? stuckFacts;
  // After the number of images has changed, noise has no better past, and still is no recovery.
  if (facts === undefined && isNoise(scores) && all.length > 1) return;
  const wasNeverGood = all.every(({ lastGoodStep }) => lastGoodStep === undefined);
  noteCollapse(state, line.step, facts, stuckFacts !== undefined && wasNeverGood ? 0 : line.step);
}

function remember(series: Series, scores: ScoredStep): void {
  const { step, coverage } = scores;
  const fid = { step, fid: Number.isFinite(scores.fid) ? scores.fid : null };
  if (series.lows.length === 0 || scores.fid < findLowest(series.lows.slice(-1)))
    series.lows.push(fid);
  if (coverage > series.highestCoverage) series.highestCoverage = coverage;
  series.recent = [...series.recent, fid].slice(-stuck.scores);
  if (isNoise(scores)) return;
  series.lastGoodStep = step;
  // A run can be stuck only once this step lies in its first half, of which only the lowest counts.
  series.lows = series.lows.slice(-1);
}

/** Says how the last scores are much worse than the best, if they are. */
function describeDecline(series: Series, { fid, coverage }: ScoredStep): string | undefined {
  const lowest = findLowest(series.lows.slice(-1));
  if (lowest === Infinity) return undefined;
  // A fid that is not a number counts too.
  if (!(fid <= Math.max(collapsedFid.times * lowest, lowest + collapsedFid.plus)))
    return `the fid of its images has risen from ${rounded(lowest)} to ${rounded(fid)}`;
  const highest = series.highestCoverage;
  return coverage < Math.min(collapsedCoverage.times * highest, highest - collapsedCoverage.minus)
    ? `the coverage of its images has fallen from ${rounded(highest)} to ${rounded(coverage)}`
    : undefined;
}

/** Says that the scores are stuck at those of noise, if they are. */
function describeNoise(
  { lows, recent, lastGoodStep = 0 }: Series,
  { step, fid, coverage }: ScoredStep,
): string | undefined {
  const isLate = (each: number): boolean => 2 * each > step;
  if (recent.length < stuck.scores || !isLate(recent[0]!.step) || isLate(lastGoodStep))
    return undefined;
  const before = findLowest([lows.findLast((low) => !isLate(low.step)) ?? lows[0]!]);
  const times = step < progress.lateStep ? progress.early : progress.late;
  return findLowest(recent) < times * before
    ? undefined
    : `its images score like noise and do not improve, with a fid of ${rounded(fid)} and a coverage of ${rounded(coverage)}`;
}
