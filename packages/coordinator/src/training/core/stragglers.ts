/**
 * Detects stragglers, for reports only: which workers are repeatedly late, by how much, and why.
 *
 * An answer's computing time and its time on the network are each compared with the round's median.
 * A worker is a straggler if either stands out in three quarters of its recent rounds, and the
 * larger excess is the cause.
 *
 * An answer that arrives after its round is compared with the latest round of the same phase. A
 * round that the worker missed counts like the better of its last two answers, so one long pause
 * does not make a straggler.
 */
import { median, quantile } from '@lockstep/shared';

export const stragglerCauses = ['compute', 'link'] as const;
export type StragglerCause = (typeof stragglerCauses)[number];

export interface AnswerTiming {
  readonly worker: string;
  readonly shards: number;
  readonly answerSeconds: number;
  readonly computeSeconds: number;
}

export interface WorkerLateness {
  /**
   * By how much the worker's answers are late: the median over its last rounds; negative for a
   * worker that is early.
   */
  readonly lateSeconds: number;
  /** Whether its computing or its link makes the worker a straggler. Undefined unless it is one. */
  readonly cause: StragglerCause | undefined;
}

type Seconds = Readonly<Record<StragglerCause, number>>;

interface Baseline {
  readonly computeSecondsPerShard: number;
  readonly linkSeconds: number;
  /**
   * How many seconds longer than usual a worker must take to stand out as slow, for computing and
   * on its link.
   */
  readonly threshold: Seconds;
}

interface Observation {
  /** By how many seconds the worker took longer than usual, for computing and on its link. */
  readonly excess: Seconds;
  readonly threshold: Seconds;
}

interface History {
  /** How much longer than usual the worker took for its last two answers. */
  answers: Observation[];
  readonly rounds: Observation[];
  cause: StragglerCause | undefined;
}

/**
 * How many of its last rounds a worker is judged by: few enough to name it within ten steps, enough
 * to pass over one slow answer.
 */
const windowRounds = 12;
const minRounds = 8;
/**
 * How much longer than usual a late worker takes: at least 20 ms, a quarter of a usual answer, and
 * five median deviations.
 */
const floorSeconds = 0.02;
const floorShare = 0.25;
const deviations = 5;
/**
 * Hysteresis: a worker stays a straggler until its excess falls below this fraction of the
 * threshold, so that the verdict does not flicker.
 */
const releaseShare = 0.6;
/**
 * The fraction of rounds in which a straggler may be on time. It is low, since among two or three
 * workers one is always slower by chance.
 */
const lateShare = 0.25;

export type Stragglers = ReturnType<typeof createStragglers>;

export function createStragglers() {
  /** The usual times of workers in the last round of each phase, by the phase's index. */
  const usuals = new Map<number, Baseline>();
  const histories = new Map<string, History>();

  function take(answer: AnswerTiming, usual: Baseline): void {
    const history = histories.get(answer.worker) ?? { answers: [], rounds: [], cause: undefined };
    histories.set(answer.worker, history);
    const observation = { excess: excessOf(answer, usual), threshold: usual.threshold };
    history.answers = [...history.answers.slice(-1), observation];
    observe(history, observation);
  }

  const standing = (worker: string): WorkerLateness | undefined => {
    const { rounds = [], cause } = histories.get(worker) ?? {};
    if (rounds.length < minRounds) return undefined;
    return { lateSeconds: median(rounds.map(({ excess }) => excess.compute + excess.link)), cause };
  };

  return {
    /**
     * Compares the workers' times in a completed round with the median. `away`: workers that still
     * compute for it or an earlier one.
     */
    round(phase: number, answers: readonly AnswerTiming[], away: readonly string[] = []): void {
      // A single worker has no other to be compared with.
      if (answers.length + away.length < 2) return;
      const usual = usualOf(answers);
      usuals.set(phase, usual);
      for (const answer of answers) take(answer, usual);
      for (const worker of away) {
        const history = histories.get(worker);
        const [before, last] = history?.answers ?? [];
        if (last !== undefined)
          observe(history!, {
            excess: lesser(before!.excess, last.excess),
            threshold: last.threshold,
          });
      }
    },
    /**
     * Takes the times of an answer that came too late to count, and compares them with the usual
     * ones in the last round of its phase.
     */
    late(phase: number, answer: AnswerTiming): void {
      const usual = usuals.get(phase);
      if (usual !== undefined) take(answer, usual);
    },
    cause: (worker: string): StragglerCause | undefined => histories.get(worker)?.cause,
    /** How late a worker is, and why. Undefined until enough rounds were compared. */
    standing,
    get standings(): ReadonlyMap<string, WorkerLateness> {
      return new Map(
        [...histories.keys()].flatMap((worker) =>
          standing(worker) === undefined ? [] : [[worker, standing(worker)!]],
        ),
      );
    },
    forget: (worker: string): void => void histories.delete(worker),
  };
}

function observe(history: History, observation: Observation): void {
  const { rounds } = history;
  rounds.push(observation);
  if (rounds.length > windowRounds) rounds.shift();
  // Skip the common case: a round on time cannot turn a worker into a straggler.
  const isLate = Object.values(observation.excess).some((seconds) => seconds > floorSeconds);
  if (rounds.length >= minRounds && (isLate || history.cause !== undefined))
    history.cause = causeOf(rounds, history.cause);
}

function causeOf(
  rounds: readonly Observation[],
  before: StragglerCause | undefined,
): StragglerCause | undefined {
  const excess = (cause: StragglerCause): number =>
    quantile(
      rounds.map((round) => round.excess[cause]),
      lateShare,
    );
  const threshold = (cause: StragglerCause): number =>
    median(rounds.map((round) => round.threshold[cause]));
  const share = before === undefined ? 1 : releaseShare;
  const standingOut = stragglerCauses.filter((cause) => excess(cause) > threshold(cause) * share);
  return standingOut.toSorted((a, b) => excess(b) - excess(a))[0];
}

function usualOf(answers: readonly AnswerTiming[]): Baseline {
  const usual = {
    computeSecondsPerShard: median(
      answers.map(({ computeSeconds, shards }) => computeSeconds / shards),
    ),
    linkSeconds: median(answers.map(linkSecondsOf)),
  };
  const floor = Math.max(
    floorSeconds,
    floorShare * median(answers.map(({ answerSeconds }) => answerSeconds)),
  );
  const excesses = answers.map((answer) => excessOf(answer, usual));
  const thresholdOf = (cause: StragglerCause): number =>
    Math.max(floor, deviations * median(excesses.map((excess) => Math.abs(excess[cause]))));
  return { ...usual, threshold: { compute: thresholdOf('compute'), link: thresholdOf('link') } };
}

function excessOf(answer: AnswerTiming, usual: Omit<Baseline, 'threshold'>): Seconds {
  const { computeSeconds, shards } = answer;
  return {
    compute: computeSeconds - usual.computeSecondsPerShard * shards,
    link: linkSecondsOf(answer) - usual.linkSeconds,
  };
}

function linkSecondsOf({ answerSeconds, computeSeconds }: AnswerTiming): number {
  return Math.max(0, answerSeconds - computeSeconds);
}

function lesser(a: Seconds, b: Seconds): Seconds {
  return { compute: Math.min(a.compute, b.compute), link: Math.min(a.link, b.link) };
}
