/** Starts the callbacks that every run has, for its files, metrics, log and live page. */
import { LockstepError, type Logger } from '@lockstep/shared';
import type { EventStream } from '../reporting/event-stream.ts';
import { logEvents } from '../reporting/log-events.ts';
import { createRecorder } from '../reporting/recorder.ts';
import { reportProgress } from '../reporting/report-progress.ts';
import { createRoster } from '../reporting/roster.ts';
import type { CheckpointStore } from '../storage/checkpoint/store.ts';
import { type CheckpointWriter, createCheckpointWriter } from '../storage/checkpoint/writer.ts';
import type { RunDirectory } from '../storage/run/run-directory.ts';
import { savedModel } from '../training/arithmetic/model.ts';
import type { Ending } from '../training/runtime.ts';
import type { Callback } from '../reporting/callback.ts';
import type { Cleanups } from '../machine/cleanups.ts';
import type { Host } from './host.ts';
import type { JobFiles } from './job.ts';
import { type ReportedRun, startReporting } from './start-reporting.ts';

export type Recording = Awaited<ReturnType<typeof startRecording>>;

/** Subscribes the built-in callbacks to `events`, and then starts the job's own `callbacks`. */
export async function startRecording(
  run: ReportedRun,
  files: JobFiles,
  host: Host,
  { events, callbacks }: { readonly events: EventStream; readonly callbacks: readonly Callback[] },
  cleanups: Cleanups,
) {
  const { recipe, plan, step, runtime } = run;
  const { directory, store, dataset } = files;
  const { clock, log } = host;
  const { times, livePage, ...reporting } = await startReporting(host, run, directory, cleanups);
  const { metrics, progress } = reporting;
  const roster = createRoster(files, metrics);
  const checkpoints = store && openCheckpoints(store, directory, events, callbacks, host, runtime);
  const recorder = createRecorder(
    { ...files, plan, checkpoints, backend: roster.backend, clock, log },
    events.emit,
  );
  const { throughput } = recorder;
  events.subscribe([
    recorder,
    // The times of a worker that leaves are counted before the metrics end its series.
    times,
    metrics,
    logEvents(log, plan.isDriven),
    reportProgress({ plan, recipe, dataset, progress, log, clock }, throughput),
    roster,
    livePage,
  ]);
  const modelBytes = (): number =>
    savedModel(runtime()?.model() ?? new Map())
      .flatMap(({ weights, optimizer, state = [] }) => [
        weights,
        state,
        ...Object.values(optimizer.slots),
      ])
      .reduce((sum, { length }) => sum + length * Float32Array.BYTES_PER_ELEMENT, 0);
  for (const each of callbacks)
    each.onStart?.({
      plan,
      step,
      directory,
      record: events.record,
      metrics,
      clock,
      modelBytes,
      requestReplay: (steps) => runtime()?.emit({ type: 'replay-requested', step: steps }),
      cancelReplay: (steps) => runtime()?.emit({ type: 'replay-cancelled', step: steps }),
    });
  const recordEnd = ({ outcome, reason }: Ending): void => {
    const { state } = runtime()!;
    const done = { step: state.cursor.step, shardsCommitted: roster.shardsCommitted(state) };
    events.record({ event: 'coordinator-ended', outcome, reason, ...done });
  };
  return { ...reporting, directory, throughput, roster, checkpoints, recordEnd };
}

/** The text of a checkpoint's history.json. A checkpoint without it is better than none. */
async function summarizeHistory(
  { history }: RunDirectory,
  step: number,
  log: Logger,
): Promise<string | undefined> {
  try {
    await history.follow(step);
    return history.encode();
  } catch (error) {
    if (!(error instanceof LockstepError)) throw error;
    log.warn(
      `The checkpoint of step ${step} gets no summary of the run's history: ${error.message}`,
    );
    return undefined;
  }
}

function openCheckpoints(
  store: CheckpointStore,
  directory: RunDirectory,
  { emit }: EventStream,
  callbacks: readonly Callback[],
  { clock, log }: Host,
  runtime: ReportedRun['runtime'],
): CheckpointWriter {
  return createCheckpointWriter({
    // A resume needs every line of losses.jsonl up to the checkpoint: lines first.
    write: (value, taking) =>
      directory.flush().then(() =>
        store.write(value, {
          ...taking,
          spare: (names) => callbacks.flatMap((each) => each.keptSteps?.(names) ?? []),
          history: () => summarizeHistory(directory, value.cursor.step, log),
        }),
      ),
    written: (written, seconds) => emit({ do: 'written-checkpoint', ...written, seconds }),
    failed(error, isLast) {
      emit({ do: 'fail-checkpoint', error, isLast });
    },
    taken: () => runtime()!.emit({ type: 'checkpoint-taken' }),
    settled: () => runtime()!.emit({ type: 'checkpoint-settled' }),
    nowMs: clock.nowMs,
  });
}
