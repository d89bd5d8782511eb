/** Connects a session to what records it: files, checkpoints, metrics and callbacks. */
import { LockstepError, type Logger } from '@lockstep/shared';
import type { RunSink } from '../reporting/fact.ts';
import { createRecorder, type Recorder } from '../reporting/recorder.ts';
import type { CheckpointStore } from '../storage/checkpoint/store.ts';
import { type CheckpointWriter, createCheckpointWriter } from '../storage/checkpoint/writer.ts';
import type { RunDirectory } from '../storage/run/run-directory.ts';
import { savedModel } from '../training/arithmetic/model.ts';
import type { Callback, StartedRun } from './callbacks/callback.ts';
import type { Cleanups } from '../machine/cleanups.ts';
import type { Host } from './host.ts';
import type { JobFiles } from './job.ts';
import type { ReportedRun, Reporting } from './start-reporting.ts';

export interface Recording extends Omit<Reporting, 'livePage'>, Pick<JobFiles, 'directory'> {
  readonly recorder: Recorder;
  readonly checkpoints: CheckpointWriter | undefined;
}

export async function startRecording(
  run: ReportedRun,
  { directory, store, dataset, previewer, resumed, identity, computesWith }: JobFiles,
  host: Host,
  callbacks: readonly Callback[],
  cleanups: Cleanups,
): Promise<Recording> {
  const { recipe, plan, step, runtime } = run;
  const { metrics, progress, livePage, addresses } = await host.report(
    run,
    directory,
    () => runtime() && recorder,
    cleanups,
  );
  const modelBytes = (): number =>
    savedModel(runtime()?.model() ?? new Map())
      .flatMap(({ weights, optimizer, state = [] }) => [
        weights,
        state,
        ...Object.values(optimizer.slots),
      ])
      .reduce((sum, { length }) => sum + length * Float32Array.BYTES_PER_ELEMENT, 0);
  const started = { plan, step, directory, metrics, modelBytes };
  const sinks = [livePage, ...callbacks.flatMap((each) => each.onStart?.(started) ?? [])];
  const checkpoints = store && openCheckpoints(store, started, sinks, callbacks, host, runtime);
  const recorder: Recorder = createRecorder({
    plan,
    recipe,
    directory,
    dataset,
    previewer,
    resumed,
    identity,
    computesWith,
    checkpoints,
    metrics,
    progress,
    sinks,
    clock: host.clock,
    log: host.log,
  });
  return { metrics, progress, addresses, directory, recorder, checkpoints };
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
  { directory, metrics }: StartedRun,
  sinks: readonly RunSink[],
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
    written: ({ path, bytes }, seconds) => {
      directory.appendEvent({ event: 'checkpoint', path });
      for (const sink of [metrics, ...sinks])
        sink.emit({ do: 'written-checkpoint', path, bytes, seconds });
      log.debug(`Checkpoint: ${path}`);
    },
    failed: (error, isLast) => {
      metrics.instruments.checkpointFailures.inc({});
      if (isLast) return;
      log.error(
        `A checkpoint could not be written; training continues: ${error instanceof Error ? error.message : String(error)}`,
      );
    },
    taken: () => runtime()!.emit({ type: 'checkpoint-taken' }),
    settled: () => runtime()!.emit({ type: 'checkpoint-settled' }),
    nowMs: clock.nowMs,
  });
}
