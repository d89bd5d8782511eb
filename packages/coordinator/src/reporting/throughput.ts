/** The speed of a run, and how much time remains. */
import type { Rate } from './run-events.ts';

/** The number of completed steps at a point in time. */
export interface Point {
  readonly step: number;
  readonly nowMs: number;
}

export type Throughput = ReturnType<typeof createThroughput>;

/**
 * Period over which the speed is measured: long enough for a steady rate, short enough to show the
 * loss of a worker.
 */
const windowMs = 30_000;
/**
 * First period of a run, which does not count for the remaining time: while V8 compiles, steps take
 * up to three times as long.
 */
const warmUpMs = 3_000;
/** Shortest period of steps from which the remaining time is estimated. */
const measuredMs = 2_000;
/**
 * Shortest time between two measurements of the speed. Steps that end closer together count as one,
 * which bounds their number.
 */
const resolutionMs = windowMs / 60;
/**
 * Number of first steps that the speed in the summary leaves out: compilation, first allocations
 * and connections make them slow.
 */
export const burnInSteps = 10;
/**
 * Shortest period of steps after which the speed leaves out the slow ones before it. Replicas report
 * several steps at once, so a shorter one could give any speed.
 */
const shortestMs = 100;

/** `imagesAfter`: the samples that so many steps have read. */
export function createThroughput(imagesAfter: (steps: number) => number, nowMs: () => number) {
  let start: Point | undefined;
  let afterBurnIn: Point | undefined;
  let endOfWarmUp: Point | undefined;
  let recent: readonly Point[] = [];
  const imagesBetween = (first: Point, last: Point): number =>
    imagesAfter(last.step) - imagesAfter(first.step);
  const isMeasured = (): boolean => {
    const first = recent[0]!;
    const last = recent.at(-1)!;
    return (
      endOfWarmUp !== undefined &&
      first.nowMs >= endOfWarmUp.nowMs &&
      last.nowMs - first.nowMs >= measuredMs
    );
  };
  return {
    /** Starts the clock before the first step. Later calls do nothing. */
    begin(step: number): void {
      if (start === undefined) recent = [(start = { step, nowMs: nowMs() })];
    },
    /** Measures the speed: `step` steps are complete now. One that is repeated only takes time. */
    advance(step: number): void {
      const point = { step: Math.max(step, recent.at(-1)!.step), nowMs: nowMs() };
      if (point.step - start!.step >= burnInSteps) afterBurnIn ??= point;
      // A run that ends within the warm-up thus has the speed of its summary.
      const from = endOfWarmUp ?? afterBurnIn ?? start!;
      const skipsStart = recent[0]!.nowMs < from.nowMs && point.nowMs - from.nowMs >= shortestMs;
      recent = addPoint(skipsStart ? [from] : recent, point);
      if (point.nowMs - start!.nowMs >= warmUpMs) endOfWarmUp ??= point;
    },
    /**
     * The speed in the last half minute, or in the last step if that took longer, and the time that
     * remains.
     */
    estimate(totalSteps: number): Rate {
      const rate = stepsPerSecond(recent, nowMs());
      if (rate === undefined) return { imagesPerSecond: undefined, remainingSeconds: undefined };
      const remainingSeconds = isMeasured()
        ? Math.max(0, totalSteps - recent.at(-1)!.step) / rate
        : undefined;
      const [first, last] = [recent[0]!, recent.at(-1)!];
      const imagesPerStep = imagesBetween(first, last) / (last.step - first.step);
      return { imagesPerSecond: rate * imagesPerStep, remainingSeconds };
    },
    /**
     * Training time and mean speed for summary.json. The speed leaves out the first ten steps,
     * unless there are no more.
     */
    totals(): { seconds: number; imagesPerSecond: number } {
      if (start === undefined) return { seconds: 0, imagesPerSecond: 0 };
      const last = recent.at(-1)!;
      const from =
        afterBurnIn === undefined || afterBurnIn.step === last.step ? start : afterBurnIn;
      const seconds = (last.nowMs - from.nowMs) / 1000;
      const imagesPerSecond = seconds > 0 ? imagesBetween(from, last) / seconds : 0;
      return { seconds: (last.nowMs - start.nowMs) / 1000, imagesPerSecond };
    },
  };
}

function stepsPerSecond(recent: readonly Point[], nowMs: number): number | undefined {
  const first = recent[0];
  const last = recent.at(-1);
  if (first === undefined || last === undefined || last.step === first.step) return undefined;
  const betweenMs = last.nowMs - first.nowMs;
  // A step under way counts only once it takes longer than steps did so far: then the rate falls
  // smoothly towards 0.
  const overdueMs = Math.max(0, nowMs - last.nowMs - betweenMs / (last.step - first.step));
  const seconds = (betweenMs + overdueMs) / 1000;
  return seconds > 0 ? (last.step - first.step) / seconds : undefined;
}

/**
 * Adds the end of a step to the list from which the speed is measured. It begins with the last one
 * before the measured period.
 */
export function addPoint(recent: readonly Point[], point: Point): readonly Point[] {
  const before = recent.at(-2);
  const newest = recent.at(-1);
  const isCrowded =
    before !== undefined && newest !== undefined && newest.nowMs - before.nowMs < resolutionMs;
  const points = [...(isCrowded ? recent.slice(0, -1) : recent), point];
  const firstInside = points.findIndex(({ nowMs }) => nowMs > point.nowMs - windowMs);
  return points.slice(Math.max(0, firstInside - 1));
}
