/**
 * Notices when a run has become much worse than it was, and says which checkpoint is from before.
 * Pure: it follows from losses and evaluations alone, so a resumed run finds the same.
 */
import { qualityName, type QualityScores } from '@lockstep/shared';
import type { EvaluationLine } from '../../training/arithmetic/evaluation.ts';

/** `quality`: the scores of generated images. `loss`: the sum of the phases' losses. */
export const collapseSigns = ['quality', 'loss'] as const;
export type CollapseSign = (typeof collapseSigns)[number];

export interface Collapse {
  readonly step: number;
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
/** The loss is judged by its median over so many steps, which ignores spikes. */
const medianSteps = 25;
/** Multiples of the first step's loss, or of 1, from which that median is suspect, or blown up. */
const lossLimits = { suspect: 5, blownUp: 30 };

export type CollapseWatch = ReturnType<typeof createCollapseWatch>;

const rounded = (value: number): number => Number(value.toPrecision(3));

/**
 * Creates the watch that finds signs of a collapse in losses and scores. `hasQuality`: whether the
 * run has Lockstep's evaluation of that name, and not a recipe's.
 */
export function createCollapseWatch(hasQuality: boolean) {
  const present = new Map<CollapseSign, Collapse>();
  let first: Collapse | undefined;
  let [best, last]: (ScoredStep | undefined)[] = [];
  let highestCoverage = 0;
  let firstLoss: number | undefined;
  const losses: number[] = [];
  /** The last step before the losses that are suspect; undefined while they are not. */
  let calmStep: number | undefined;

  function note(sign: CollapseSign, step: number, facts: string | undefined): void {
    if (facts === undefined) return void present.delete(sign);
    present.set(sign, { step, facts });
    if (first === undefined || step < first.step) first = { step, facts };
  }
  function judge({ fid, coverage }: QualityScores): string | undefined {
    if (best === undefined) return undefined;
    // A fid that is not a number counts too.
    if (!(fid <= Math.max(collapsedFid.times * best.fid, best.fid + collapsedFid.plus)))
      return `the fid of its images has risen from ${rounded(best.fid)} to ${rounded(fid)}`;
    const { times, minus } = collapsedCoverage;
    return coverage < Math.min(times * highestCoverage, highestCoverage - minus)
      ? `the coverage of its images has fallen from ${rounded(highestCoverage)} to ${rounded(coverage)}`
      : undefined;
  }
  return {
    takeLoss(step: number, loss: number): void {
      // A round that was left out has no finite loss.
      if (!Number.isFinite(loss)) return;
      firstLoss ??= loss;
      if (losses.push(loss) > medianSteps) losses.shift();
      if (losses.length < medianSteps) return;
      const median = losses.toSorted((left, right) => left - right)[medianSteps >> 1]!;
      const times = median / Math.max(1, Math.abs(firstLoss));
      calmStep = times < lossLimits.suspect ? undefined : (calmStep ?? step - medianSteps);
      note(
        'loss',
        step,
        times < lossLimits.blownUp
          ? undefined
          : `its loss has risen from ${rounded(firstLoss)} in the first step to a median of ${rounded(median)}`,
      );
    },
    /** Returns whether these are the scores with the lowest fid so far. */
    takeEvaluation({ step, evaluation, metrics }: EvaluationLine): boolean {
      if (!hasQuality || evaluation !== qualityName) return false;
      // evaluations.jsonl has null for NaN.
      last = { step, fid: metrics['fid'] ?? NaN, coverage: metrics['coverage'] ?? NaN };
      note('quality', step, judge(last));
      if (last.coverage > highestCoverage) highestCoverage = last.coverage;
      const isBest = last.fid < (best?.fid ?? Infinity);
      if (isBest) best = last;
      return isBest;
    },
    /** The first collapse of the run, also if it has recovered. */
    first: (): Collapse | undefined => first,
    /** The collapse that lasts until now, by this sign. */
    present: (sign: CollapseSign): Collapse | undefined => present.get(sign),
    /** The newest checkpoint up to this step is to be kept; undefined: no other than usual. */
    soundStep: (): number | undefined => best?.step ?? calmStep,
    /** The last scores of `quality`, and those with the lowest fid. */
    scores: (): (ScoredStep & { readonly best: ScoredStep | undefined }) | undefined =>
      last && { ...last, best },
  };
}
