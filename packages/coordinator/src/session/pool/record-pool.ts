/** Makes a pool a run to watch: with a directory without checkpoints, metrics and a live page. */
import { join } from 'node:path';
import { isLoopback, persistently, readToken, version } from '@lockstep/shared';
import { announceAddresses } from '../../reporting/announce.ts';
import type { Console } from '../../reporting/console.ts';
import type { LogFile } from '../../reporting/log-file.ts';
import { createRecorder, type Recorder } from '../../reporting/recorder.ts';
import { createTrace } from '../../reporting/trace/trace.ts';
import type { Numerics } from '../../setup/config-file.ts';
import { createRunDirectory } from '../../storage/run/run-directory.ts';
import { sharingNote } from '../local-workers/plan-local-workers.ts';
import { startReporting } from '../start-reporting.ts';
import { workNote } from '../warnings.ts';
import type { PoolObserver, StartingPool } from './open-worker-pool.ts';

export interface Recording extends Pick<Console, 'startProgress'> {
  /** The run directory, which is made. */
  readonly path: string;
  readonly logFile: LogFile;
  /** The samples in an epoch, or their estimate, for progress reports. */
  readonly samples: number;
}

/** Resolves with the pool's observer, and the link to its live page. */
export async function recordPool(
  pool: StartingPool,
  recording: Recording,
): Promise<PoolObserver & { readonly link: string }> {
  const { setup, plan, endpoint, devices, clock, ends } = pool;
  const { options, first, log } = setup;
  const { path, samples, startProgress } = recording;
  const metricsToken =
    options.metricsToken === undefined ? undefined : await readToken(options.metricsToken);
  const { directory, computesWith } = await openDirectory(pool, recording);
  const common = { options, recipe: first.recipe, directory, log };
  const served = () => pool.runtime() && { runtime: pool.runtime()!, recorder };
  const isInBackground = setup.whenNeeded !== undefined;
  const reported = { ...common, startProgress, metricsToken, isInBackground };
  const { http, ...reporters } = await startReporting(reported, plan, 0, served, ends);
  const recorder: Recorder = createRecorder({
    ...common,
    ...reporters,
    plan,
    dataset: { count: samples },
    resumed: undefined,
    previewer: undefined,
    computesWith,
    clock,
  });
  const link = http.link();
  const isOpenToRead = metricsToken === undefined && !isLoopback(http.host);
  const hasKeys = options.keys !== undefined;
  announceAddresses({ endpoint, url: http.url, link, isOpenToRead, hasKeys, options, log });
  const sharing = { ...options, ...first.run, ...devices };
  for (const note of [sharingNote(options, devices), workNote(sharing, false)])
    if (note !== undefined) log.warn(note);
  return {
    link,
    recorder,
    trace: options.trace ? createTrace({ plan, directory: path, clock, log }) : undefined,
    logDirectory: join(path, 'workers'),
    onRefusal: (reason) => reporters.metrics.instruments.handshakeRefusals.inc({ reason }),
    async onEnd({ outcome, reason }) {
      const { state } = pool.runtime()!;
      const { step } = state.cursor;
      const { shardsCommitted } = recorder.totals(state);
      reporters.metrics.endsAs(outcome);
      await recorder.settled();
      directory.appendEvent({ event: 'coordinator-ended', outcome, reason, step, shardsCommitted });
      await persistently(directory.flush, log.warn);
      if (outcome === 'stopped') log.info(`Stopped after step ${step}: ${reason}.`);
    },
  };
}

/** Makes the run directory. Its config.json describes the first variant. */
async function openDirectory({ setup, plan, ends }: StartingPool, { path, logFile }: Recording) {
  const { options, runId, recipeFile, log } = setup;
  const { recipe, batchSize, shardCount: shards, precision = options.precision } = plan.run;
  const about = { lockstepVersion: version, runId, recipeHash: recipe.hash };
  const steps = plan.totalSteps;
  const config = { ...options, recipe: recipeFile, batchSize, shards, precision, steps, about };
  const directory = await createRunDirectory(path, config, { evaluates: true, warn: log.warn });
  let noting: Promise<void> | undefined;
  logFile.openAt(directory.logPath);
  ends.push(logFile.close, directory.close, () => noting);
  await directory.recordStart({ version, pid: process.pid, step: 0, runId });
  const computesWith = ({ backend, fingerprint }: Numerics): void => {
    noting = directory
      .writeConfig({ ...config, about: { ...about, backend, fingerprint } })
      .catch((error: Error) =>
        log.error(`The backend could not be noted in config.json: ${error.message}`),
      );
  };
  return { directory, computesWith };
}
