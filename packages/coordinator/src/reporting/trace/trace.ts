/**
 * The timeline of a run, for `--trace`: the work of the coordinator and of every worker on one
 * clock. docs/guides/monitoring.md explains the lanes.
 */
import { join } from 'node:path';
import type { Logger, PeerId } from '@lockstep/shared';
import type { Effect } from '../../training/core/events.ts';
import type { Callback } from '../callback.ts';
import { handleEvents } from '../run-events.ts';
import { createRoundLane, steps } from './round-lane.ts';
import { createTraceFile, type Lane, type TraceFile } from './trace-file.ts';
import { createWorkerLanes } from './worker-lanes.ts';

/** Actions of the coordinator that the timeline leaves out together with their steps. */
const ofRounds: ReadonlySet<Effect['do']> = new Set([
  'begin',
  'assign',
  'measure',
  'accept',
  'commit',
  'feed',
  'commit-lent',
  'complete-step',
]);

const loop: Lane = { process: 1, thread: 2 };

/** Writes trace.json from the runtime's `TraceEvent`s. */
export function writeTrace(log: Logger): Callback {
  let file: TraceFile;
  let workers: ReturnType<typeof createWorkerLanes>;
  let rounds: ReturnType<typeof createRoundLane>;
  let wasSampled = true;
  return {
    onStart({ plan, directory, clock }) {
      const name = plan.term === 1 ? 'trace.json' : `trace.term-${plan.term}.json`;
      file = createTraceFile(join(directory.path, name), { clock, log });
      file.group(1, 'coordinator', ['steps', 'loop']);
      workers = createWorkerLanes(file, plan);
      rounds = createRoundLane(file, plan);
    },
    onEvent: handleEvents({
      'trace-input'({ input, atMs }) {
        const worker = workers.event(input, atMs);
        if (worker !== undefined) rounds.answered(worker, atMs);
      },
      'trace-send': ({ atMs }) => workers.sending(atMs),
      'trace-effect'({ effect, startMs, endMs, isSampled }) {
        if (isSampled && !wasSampled) workers.resume();
        wasSampled = isSampled;
        if (effect.do === 'begin' && effect.task === 'gradient')
          rounds.show(isSampled, effect.cursor.step, startMs);
        if (!isSampled && ofRounds.has(effect.do)) return;
        traceLoop(file, effect, startMs, endMs, workers.nameOf);
        workers.effect(effect, startMs);
        rounds.effect(effect, startMs, endMs);
      },
    }),
    onClose: () => file.close(),
  };
}

/** Adds the work of the coordinator's event loop to the timeline. */
function traceLoop(
  file: TraceFile,
  effect: Effect,
  startMs: number,
  endMs: number,
  nameOf: (peer: PeerId) => string,
): void {
  switch (effect.do) {
    case 'assign': {
      const { to, workId, shards, sends } = effect;
      return file.span(loop, 'assign', startMs, endMs, {
        worker: nameOf(to),
        workId,
        shards,
        sends,
      });
    }
    case 'accept':
      return file.span(loop, 'reduce', startMs, endMs, {
        shards: effect.outcomes.map(({ shard }) => shard),
      });
    case 'commit':
      return file.span(loop, 'apply', startMs, endMs, { round: effect.cursor.round });
    case 'lend':
      return file.span(loop, 'lend', startMs, endMs, {
        worker: nameOf(effect.to),
        sendsModel: effect.message.sendsModel === true,
      });
    case 'feed':
      return file.span(loop, 'hand out', startMs, endMs, { round: effect.cursor.round });
    case 'take-back':
      return file.span(loop, 'take back', startMs, endMs, { round: effect.cursor.round });
    case 'checkpoint':
      return file.instant(steps, 'checkpoint', startMs, { step: effect.cursor.step });
    case 'save-grid':
      return file.span(loop, 'draw grid', startMs, endMs, { step: effect.step });
    case 'record':
      return file.instant(steps, effect.entry.event, startMs, effect.entry);
    default:
  }
}
