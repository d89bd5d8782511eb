/**
 * Notices when a run has become much worse than it was, or generates nothing but noise. Pure: it
 * follows from losses and evaluations alone, so a resumed run finds the same.
 */
import { qualityName, type QualityScores } from '@lockstep/shared';
import type { EvaluationLine } from '../../training/arithmetic/evaluation.ts';
import { findBestEvaluations } from './best-evaluations.ts';

/** `quality`: the scores of generated images. `loss`: the sum of the phases' losses. */
export const collapseSigns = ['quality', 'loss'] as const;
export type CollapseSign = (typeof collapseSigns)[number];

export interface Collapse {
  /** The step after which it was noticed. */
  readonly step: number;
  /** Only checkpoints before this step are sound: 0 for a run that was never good. */
  readonly sinceStep: number;
  /** What has happened, as the end of a sentence. */
  readonly facts: string;
}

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
/** The loss is judged by its median over so many steps, which ignores spikes. */
const medianSteps = 25;
/** Multiples of the first step's loss, or of 1, from which that median is suspect, or blown up. */
const lossLimits = { suspect: 5, blownUp: 30 };

export type CollapseWatch = ReturnType<typeof createCollapseWatch>;

const rounded = (value: number): number => Number(value.toPrecision(3));

/** The metric by which a scored run keeps a checkpoint without being asked. */
export const lowestFid = `${qualityName}/fid:min`;

export interface WatchOptions {
  /**
   * Whether the run has Lockstep's evaluation `quality`. `off`: not now, but perhaps before it was
   * resumed. `never`: an evaluation of that name is the recipe's own.
   */
  readonly scores: 'on' | 'off' | 'never';
  readonly totalSteps: number;
}

/** evaluations.jsonl has null for NaN. */
const readScores = ({ step, metrics }: EvaluationLine): ScoredStep => ({
  step,
  fid: metrics['fid'] ?? NaN,
  coverage: metrics['coverage'] ?? NaN,
});

/** Scores that are not numbers count as noise. */
const isNoise = ({ fid, coverage }: QualityScores): boolean =>
  !(fid < noise.fid || coverage > noise.coverage);

const findLowestFid = (scores: readonly ScoredStep[]): number =>
  scores.reduce((lowest, { fid }) => (fid < lowest ? fid : lowest), Infinity);

/** Says how the last of these scores is much worse than the best, if it is. */
function describeDecline(scores: readonly ScoredStep[]): string | undefined {
  const { fid, coverage } = scores.at(-1)!;
  const lowest = findLowestFid(scores);
  if (lowest === Infinity) return undefined;
  // A fid that is not a number counts too.
  if (!(fid <= Math.max(collapsedFid.times * lowest, lowest + collapsedFid.plus)))
    return `the fid of its images has risen from ${rounded(lowest)} to ${rounded(fid)}`;
  const highest = scores.reduce((most, each) => (each.coverage > most ? each.coverage : most), 0);
  return coverage < Math.min(collapsedCoverage.times * highest, highest - collapsedCoverage.minus)
    ? `the coverage of its images has fallen from ${rounded(highest)} to ${rounded(coverage)}`
    : undefined;
}

/** Says that these scores are stuck at those of noise, if they are. */
function describeNoise(scores: readonly ScoredStep[], totalSteps: number): string | undefined {
  const { step, fid, coverage } = scores.at(-1)!;
  if (step < Math.max(stuck.earliestStep, Math.min(stuck.latestStep, totalSteps / 2)))
    return undefined;
  const late = scores.filter((each) => 2 * each.step > step);
  if (late.length < stuck.scores || !late.every(isNoise)) return undefined;
  const before = findLowestFid(scores.slice(0, Math.max(1, scores.length - late.length)));
  const times = step < progress.lateStep ? progress.early : progress.late;
  return findLowestFid(late.slice(-stuck.scores)) < times * before
    ? undefined
    : `its images score like noise and do not improve, with a fid of ${rounded(fid)} and a coverage of ${rounded(coverage)}`;
}

/** Creates the watch that finds signs of a collapse in losses and scores. */
export function createCollapseWatch({ scores, totalSteps }: WatchOptions) {
  const present = new Map<CollapseSign, Collapse>();
  let first: Collapse | undefined;
  const evaluations: EvaluationLine[] = [];
  /** The loss of the first step with each set of phases: a further phase raises the sum. */
  const firstLosses = new Map<string, number>();
  const losses: { readonly loss: number; readonly firstLoss: number; readonly times: number }[] =
    [];
  /** The last step before the losses that are suspect; undefined while they are not. */
  let calmStep: number | undefined;

  function note(sign: CollapseSign, step: number, facts: string | undefined, since = step): void {
    if (facts === undefined) return void present.delete(sign);
    const collapse = {
      step,
      facts,
      sinceStep: Math.min(since, present.get(sign)?.sinceStep ?? since),
    };
    if (sign !== 'quality' || scores === 'on') present.set(sign, collapse);
    if (first === undefined || step < first.step) first = collapse;
  }
  function judge(line: EvaluationLine): void {
    const comparable = evaluations
      .filter(({ samples }) => samples === line.samples)
      .map(readScores);
    const stuckFacts = describeNoise(comparable, totalSteps);
    const facts = describeDecline(comparable) ?? stuckFacts;
    // After the number of images has changed, noise has no better past, and still is no recovery.
    if (facts === undefined && isNoise(readScores(line)) && comparable.length < evaluations.length)
      return;
    if (stuckFacts !== undefined && evaluations.map(readScores).every(isNoise))
      note('quality', line.step, stuckFacts, 0);
    else note('quality', line.step, facts);
  }
  const findBestStep = (): number | undefined =>
    findBestEvaluations(lowestFid, evaluations)[0]?.step;
  return {
    /** `loss`: the sum over `phases`, which are those that ran in the step. */
    takeLoss(step: number, loss: number, phases: readonly string[] = []): void {
      // A round that was left out has no finite loss.
      if (!Number.isFinite(loss)) return;
      const firstLoss = firstLosses.get(phases.join()) ?? loss;
      firstLosses.set(phases.join(), firstLoss);
      const taken = { loss, firstLoss, times: loss / Math.max(1, Math.abs(firstLoss)) };
      if (losses.push(taken) > medianSteps) losses.shift();
      if (losses.length < medianSteps) return;
      const median = losses.toSorted((left, right) => left.times - right.times)[medianSteps >> 1]!;
      const { times } = median;
      calmStep = times < lossLimits.suspect ? undefined : (calmStep ?? step - medianSteps);
      note(
        'loss',
        step,
        times < lossLimits.blownUp
          ? undefined
          : `its loss has risen from ${rounded(median.firstLoss)} in the first step to a median of ${rounded(median.loss)}`,
      );
    },
    /** Returns whether these are the scores with the lowest fid so far. */
    takeEvaluation(line: EvaluationLine): boolean {
      if (scores === 'never' || line.evaluation !== qualityName) return false;
      evaluations.push(line);
      judge(line);
      return findBestStep() === line.step;
    },
    /** The evaluations `quality` so far. */
    evaluations: evaluations as readonly EvaluationLine[],
    /** The first collapse of the run, also if it has recovered. */
    first: (): Collapse | undefined => first,
    /** The collapse that lasts until now, by this sign. */
    present: (sign: CollapseSign): Collapse | undefined => present.get(sign),
    /** The last step before the loss rose; undefined unless it is high now. */
    calmStep: (): number | undefined => calmStep,
    /** The last scores of `quality`, and those with the lowest fid of as many images. */
    scores(): (ScoredStep & { readonly best: ScoredStep | undefined }) | undefined {
      const bestStep = findBestStep();
      const [last, best] = [evaluations.at(-1), evaluations.find(({ step }) => step === bestStep)];
      return last && { ...readScores(last), best: best && readScores(best) };
    },
  };
}

/** The collapse from which a run has not recovered, by any sign. */
export function findLastingCollapse(watch: CollapseWatch | undefined): Collapse | undefined {
  const all = collapseSigns.flatMap((sign) => watch?.present(sign) ?? []);
  return all[0] && { ...all[0], sinceStep: Math.min(...all.map(({ sinceStep }) => sinceStep)) };
}
