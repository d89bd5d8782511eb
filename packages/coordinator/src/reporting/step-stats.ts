/**
 * The metrics of the step under way: its line of losses.jsonl, and the time of each part of its
 * rounds.
 */
import type { PhasePart } from './metrics/table.ts';
import type { CommittedRound, NotFinite } from '../training/arithmetic/round.ts';
import type { TimedPart } from '../training/training-events.ts';

/**
 * A step's line of losses.jsonl. If a phase is repeated, it has the values of the last repetition.
 * A phase that did not run in the step has no values.
 */
export interface StepRecord {
  /** Loss of each phase. */
  readonly loss: Readonly<Record<string, number>>;
  /**
   * Norm of the gradient, by phase or, if the phase updates several networks, by `phase/network`.
   */
  readonly gradientNorm: Readonly<Record<string, number>>;
  /**
   * Metrics that the recipe reports, by name; a name that an earlier phase of the step has reported
   * is `phase/name`, as is any of a phase that does not run in every step.
   */
  readonly metrics: Readonly<Record<string, number>>;
  /** Learning rate of each network that has a schedule. */
  readonly learningRate?: Readonly<Record<string, number>>;
}

/** The line of losses.jsonl for an incomplete step, as checkpoints keep it. */
export interface PartialRecord extends StepRecord {
  /** The phase that first reported each metric. A migrated checkpoint may lack it. */
  readonly metricPhases?: Readonly<Record<string, string>>;
}

const emptyRecord: PartialRecord = { loss: {}, gradientNorm: {}, metrics: {} };

/** Seconds of each part of the time from one weight update to the next. */
export type RoundSeconds = Readonly<Record<PhasePart, number>>;

/** `occasionalPhases`: the names of the phases that do not run in every step. */
export function createStepStats(
  partial: PartialRecord | undefined,
  clockMs: () => number,
  occasionalPhases: readonly string[] = [],
) {
  let record = partial ?? emptyRecord;
  let stepStartMs: number | undefined;
  let roundStartMs = 0;
  let lastCommitMs: number | undefined;
  let slowestSeconds = 0;
  const noTime: Readonly<Record<TimedPart, number>> = {
    checkpoint: 0,
    data: 0,
    serialise: 0,
    send: 0,
  };
  let timed = { ...noTime };
  /** Rounds that a replica has reported together are committed at once, and timed as they happened. */
  let agoMs = 0;
  const nowMs = (): number => Math.max(roundStartMs, clockMs() - agoMs);
  return {
    beginRound(): void {
      roundStartMs = nowMs();
      stepStartMs ??= roundStartMs;
      slowestSeconds = 0;
      // Time spent on a grid, or on a round that was given up, is idle time.
      timed = { ...noTime };
    },
    spent(part: TimedPart, seconds: number): void {
      timed[part] += seconds;
    },
    workerComputed(computeSeconds: number): void {
      slowestSeconds = Math.max(slowestSeconds, computeSeconds);
    },
    commit(round: CommittedRound): RoundSeconds {
      const { reduceSeconds, applySeconds } = round;
      record = withRound(record, round, occasionalPhases);
      agoMs = 1000 * (round.agoSeconds ?? 0);
      const now = nowMs();
      const betweenSeconds = (roundStartMs - (lastCommitMs ?? roundStartMs)) / 1000;
      // Replicas run ahead of their reports, so their parts may be longer than the round was here.
      let leftSeconds = (now - roundStartMs) / 1000;
      const take = (seconds: number): number => {
        const taken = Math.min(seconds, leftSeconds);
        leftSeconds -= taken;
        return taken;
      };
      lastCommitMs = now;
      return {
        idle: betweenSeconds,
        reduce: take(reduceSeconds),
        apply: take(applySeconds),
        checkpoint: take(timed.checkpoint),
        data: take(timed.data),
        serialise: take(timed.serialise),
        send: take(timed.send),
        // The rest was spent waiting for workers: the slowest one computed, or its messages were
        // under way.
        compute: take(slowestSeconds),
        wait: leftSeconds,
      };
    },
    /**
     * Adds the losses and metrics of a skipped round to the step's line of losses.jsonl: values
     * that are not finite are null there.
     */
    skip: (round: NotFinite): void => void (record = withRound(record, round, occasionalPhases)),
    /** Forgets the rounds of the step under way: the run goes back to the beginning of a step. */
    abandonStep(): void {
      record = emptyRecord;
      agoMs = 0;
    },
    completeStep(): { readonly record: StepRecord; readonly seconds: number } {
      const now = nowMs();
      const { metricPhases: _, ...line } = record;
      const completed = { record: line, seconds: (now - (stepStartMs ?? now)) / 1000 };
      record = emptyRecord;
      stepStartMs = undefined;
      return completed;
    },
    record: () => record,
  };
}

function withRound(
  record: PartialRecord,
  { phase, loss, networks, metrics }: CommittedRound | NotFinite,
  occasionalPhases: readonly string[],
): PartialRecord {
  const owners = new Map(Object.entries(record.metricPhases ?? {}));
  // A plain name would otherwise mean one phase's metric in some steps, and another's in the rest.
  if (!occasionalPhases.includes(phase))
    for (const name of Object.keys(metrics)) if (!owners.has(name)) owners.set(name, phase);
  const norms = networks.map(
    ({ name, gradientNorm }) =>
      [networks.length === 1 ? phase : `${phase}/${name}`, gradientNorm] as const,
  );
  const named = Object.entries(metrics).map(
    ([name, value]) => [owners.get(name) === phase ? name : `${phase}/${name}`, value] as const,
  );
  const rates = networks.flatMap(({ name, learningRate }) =>
    learningRate === undefined ? [] : [[name, learningRate] as const],
  );
  const learningRate = { ...record.learningRate, ...Object.fromEntries(rates) };
  return {
    loss: { ...record.loss, [phase]: loss },
    gradientNorm: { ...record.gradientNorm, ...Object.fromEntries(norms) },
    metrics: { ...record.metrics, ...Object.fromEntries(named) },
    ...(Object.keys(learningRate).length === 0 ? {} : { learningRate }),
    metricPhases: Object.fromEntries(owners),
  };
}
