/**
 * Detects a stall: two seconds without work. While it lasts, the progress line is redrawn every
 * second.
 */
import { type Clock, nameFirst, type Timer } from '@lockstep/shared';
import { awaitedWorkers } from '../training/core/describe.ts';
import type { State } from '../training/core/state.ts';
import { formatDuration } from './format-duration.ts';

const stallMs = 2000;
const redrawEveryMs = 1000;

export function createStallWatch(clock: Clock, redraw: () => void) {
  let movedMs = 0;
  let timer: Timer | undefined;
  function check(): void {
    const quietMs = clock.nowMs() - movedMs;
    // Set first: `redraw` may close the watch.
    timer = clock.after(quietMs < stallMs ? stallMs - quietMs : redrawEveryMs, check);
    if (quietMs >= stallMs) redraw();
  }
  return {
    /**
     * Restarts the time after which the run counts as stalled. Call it when work was assigned or
     * computed.
     */
    moved(): void {
      movedMs = clock.nowMs();
      timer ??= clock.after(stallMs, check);
    },
    /** How long nothing has happened in the run; undefined without a stall. */
    stalledMs(): number | undefined {
      const quietMs = clock.nowMs() - movedMs;
      return timer !== undefined && quietMs >= stallMs ? quietMs : undefined;
    },
    close(): void {
      timer?.cancel();
      timer = undefined;
    },
  };
}

/** How many times as long as usual a round may take before it counts as late. */
const stallFactor = 3;

const activities = {
  evaluate: 'evaluating on',
  generate: 'generating on',
  return: 'fetching the model from',
  replay: 'looking into a batch on',
} as const;

/**
 * Says why the steps stand still: 'waiting for local-1 (12 s)', 'evaluating on local-0 (3 s)'.
 * Undefined if the run waits for nobody, or if rounds always take that long. `typicalMs`: the longest
 * time that a worker usually computes for one; undefined before the first.
 */
export function describeStall(
  state: State,
  stalledMs: number,
  typicalMs: number | undefined,
  awaitsSamples = false,
): string | undefined {
  const since = `(${formatDuration(stalledMs / 1000)})`;
  if (state.stage === 'starved') return `waiting for workers ${since}`;
  if (awaitsSamples) return `waiting for samples ${since}`;
  const names = awaitedWorkers(state);
  if (names.length === 0) return undefined;
  const task = state.task?.kind ?? 'gradient';
  if (task !== 'gradient') return `${activities[task]} ${nameFirst(names)} ${since}`;
  if (typicalMs === undefined) return `first step on ${nameFirst(names)} ${since}`;
  return stalledMs < stallFactor * typicalMs
    ? undefined
    : `waiting for ${nameFirst(names)} ${since}`;
}
