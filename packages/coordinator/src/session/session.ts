/**
 * One life of a coordinator's runtime. The job says what to compute, the host gives it sockets, a
 * clock and workers, and callbacks watch it. Trainings, pools and the simulator all start here.
 */
import {
  createCarriers,
  createThreads,
  freeMemoryBytes,
  system,
  threadsBeside,
} from '@lockstep/shared';
import { EventStream } from '../reporting/event-stream.ts';
import { type Ending, Runtime } from '../training/runtime.ts';
import { type Callback, judgeEvaluation } from '../reporting/callback.ts';
import { Cleanups } from '../machine/cleanups.ts';
import type { Host } from './host.ts';
import type { Job } from './job.ts';
import type { LocalWorkers } from '../machine/local-workers/processes.ts';
import { workerGraceMs } from '../machine/local-workers/spawn-workers.ts';
import { type Recording, startRecording } from './recording.ts';

export interface Session {
  readonly runtime: Runtime;
  /** Undefined for a job without files. */
  readonly recording: Recording | undefined;
  /** Resolves when the runtime and the local workers have ended, and the callbacks are closed. */
  readonly ended: Promise<Ending>;
  /**
   * Shows the outcome in the metrics until their last scrape, and frees everything. After
   * `replanned` the run goes on in another session. Only the first call counts.
   */
  close(outcome?: Ending['outcome'] | 'replanned'): Promise<void>;
}

/** Starts a job. If it throws, nothing stays open. */
export async function openSession(
  job: Job,
  host: Host,
  callbacks: readonly Callback[],
): Promise<Session> {
  const { recipe } = job;
  const { options, clock, log } = host;
  const cleanups = new Cleanups();
  const events = new EventStream();
  // Servers start first, and refer to these parts before they exist.
  let recording: Recording | undefined;
  let runtime: Runtime | undefined;
  let workers: LocalWorkers | undefined;
  try {
    const transport = await host.listen(cleanups, (reason) =>
      recording?.metrics.instruments.handshakeRefusals.inc({ reason }),
    );
    const { endpoint } = transport;
    const { files, ...opened } = await job.open(endpoint, cleanups);
    if (files !== undefined) {
      const { plan, start } = opened;
      const run = { recipe, plan, step: start.cursor.step, endpoint, runtime: () => runtime };
      recording = await startRecording(run, files, host, { events, callbacks }, cleanups);
    }
    events.subscribe([...callbacks, noticeLackOfMemory(host, () => runtime)]);
    if (recording !== undefined) {
      await job.begin(recording.addresses);
      events.emit({ do: 'announce' });
    }
    const carriers = createCarriers(options.carrier);
    runtime = new Runtime({
      ...opened,
      ...job.prepareModels(carriers, events.record),
      recipe,
      transport,
      carriers,
      clock,
      // All cores: local workers wait while the weights are updated.
      threads: createThreads({ count: () => options.threads ?? threadsBeside(0), warn: log.warn }),
      freeBytes: system.isLinux ? freeMemoryBytes : undefined,
      isTraced: files && options.trace,
      emit: events.emit,
      amend: (line) => callbacks.reduce((own, each) => each.amendEvaluation?.(own) ?? own, line),
      judge: (line) => judgeEvaluation(callbacks, line),
      giveUpCheckpoint: recording?.checkpoints?.giveUp,
      isLocal: (process) => workers?.includes(process) === true,
      participants: (joined) => workers?.watch(joined.values()),
    });
    // A training is not stopped in this way: it would write a checkpoint, perhaps to a directory
    // that another coordinator has taken over.
    if (files?.store === undefined) cleanups.defer(() => stopRuntime(runtime!));
    workers = await host.spawn(endpoint, runtime, files?.directory.path, cleanups);
  } catch (error) {
    recording?.metrics.endsAs('failed');
    cleanups.defer(() => events.close());
    return cleanups.fail(error);
  }
  const ended = runtime.ended.then(async (ending) => {
    recording?.progress.stop();
    await workers?.stop(workerGraceMs);
    await events.close();
    return ending;
  });
  let closing: Promise<void> | undefined;
  const close: Session['close'] = (outcome = 'failed') => {
    if (closing === undefined && outcome !== 'replanned') recording?.metrics.endsAs(outcome);
    return (closing ??= cleanups.close());
  };
  return { runtime, recording, ended, close };
}

/** Tells the core that memory is short, whoever has started the worker that was killed for it. */
function noticeLackOfMemory(host: Host, runtime: () => Runtime | undefined): Callback {
  return {
    onEvent(event) {
      if (event.do === 'record' && event.entry.event === 'worker-left' && host.hasLackedMemory())
        runtime()?.emit({ type: 'memory-lacked' });
    },
  };
}

function stopRuntime(runtime: Runtime): Promise<Ending> {
  runtime.stop({ reason: 'its session is closed' });
  return runtime.ended;
}
