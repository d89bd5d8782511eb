import { randomBytes } from 'node:crypto';
import { hostname } from 'node:os';
import {
  connectToCoordinator,
  type CoordinatorClient,
  createLogger,
  errorTable,
  killFirst,
  LockstepError,
  type Logger,
  readMachineId,
  readToken,
  readWorkerKey,
  reportToParent,
  runProgram,
  runsOn,
  standardInput,
  type Stop,
  stopSignals,
  systemClock,
} from '@lockstep/shared';
import { compileUpdates, createRestart } from '@lockstep/tensorflow';
import type { Identity } from './core/events.ts';
import type { Options } from './options/option-table.ts';
import { openListener } from './mesh/listener.ts';
import { createMesh } from './mesh/mesh.ts';
import { choosePort } from './metrics/choose-port.ts';
import { openBackend } from './backend/open-backend.ts';
import { defaultName, resolveOptions } from './options/resolve-options.ts';
import { runWorker } from './runtime.ts';
import { createSharing } from './wire/sharing.ts';

async function main(): Promise<number> {
  // A worker's death costs no step. A coordinator that has spawned this one has seen to that.
  if (!process.connected) killFirst(process.pid);
  const warnings: string[] = [];
  const options = await resolveOptions(process.argv.slice(2), (each) => warnings.push(each));
  const key = options.key === undefined ? undefined : await readWorkerKey(options.key);
  const log = createLogger({ level: options.logLevel });
  for (const warning of warnings) log.warn(warning);
  compileUpdates(log.info);
  const stopRequested = Promise.race([stopSignals(log), coordinatorProcessGone()]);
  const { identify, traits, isGpuOptional, pinsOnlyWritable, dataSha256, createCompute, close } =
    await openBackend(options, log);
  const { backend, device, card = device } = identify();
  log.info(`Backend ${backend} on ${card}. Looking for a coordinator at ${options.connect}.`);
  const restart = createRestart(backend, options.key !== standardInput);
  const metrics = await startMetrics(options, identify(), log);
  const peer = randomBytes(8).toString('hex');
  const name = options.name ?? defaultName(options, peer);
  const { timeOrigin: startedMs } = performance;
  let client: CoordinatorClient;
  const outcome = await runWorker({
    endpoint: options.connect,
    connect: (events) =>
      (client = connectToCoordinator(options.connect, peer, events, key, log.warn)),
    identity: {
      peer,
      name,
      host: hostname(),
      machine: await readMachineId(),
      pid: process.pid,
      ...identify(),
      ...traits,
      startedMs,
      ...(options.data !== undefined && { readsData: true }),
      ...(options.persistent && { isPersistent: true }),
      ...metrics?.identity,
    },
    reconnectTimeoutMs: options.reconnectTimeout * 1000,
    isPersistent: options.persistent,
    isGpuOptional,
    onFailure: options.persistent ? restart.noteFailure : undefined,
    stopTimeoutMs: options.stopTimeout * 1000,
    sharing: createSharing(() => pinsOnlyWritable),
    createCompute: (run) => createCompute(run, (loaded) => restart.check(run, loaded)),
    identify,
    dataSha256,
    async openMesh({ wildcard }) {
      const { meshPort: ports, meshAddress: address } = options;
      const where = {
        encryption: client.encryption(),
        target: client.target,
        wildcard,
        ports,
        address,
      };
      const shown = client.key();
      const listener = await openListener(options.connect, peer, shown !== undefined, where);
      // A persistent worker may go from a run with keys to one without, and back.
      const hasMoved = async (): Promise<boolean> => client.key() !== shown || listener.hasMoved();
      return createMesh({ ...listener, hasMoved }, systemClock);
    },
    clock: systemClock,
    log,
    ...(metrics === undefined ? {} : { observer: metrics.observer }),
    stopRequested,
  });
  if (outcome.code !== undefined && outcome.code !== 'stopped')
    throw new LockstepError(outcome.code, outcome.reason);
  log.info(
    `${outcome.reason.replace(/^./, (first) => first.toUpperCase()).replace(/\.?$/, '.')} Exiting.`,
  );
  if (options.persistent) await close?.();
  restart.after(outcome.reason);
  return outcome.code === undefined ? 0 : errorTable[outcome.code].exitCode;
}

/** Measures this worker and serves the metrics, if it has a port for them. */
async function startMetrics(options: Options, { backend, device, isOnGpu }: Identity, log: Logger) {
  const { metricsHost: host, metricsToken } = options;
  const hasGpu = isOnGpu === true || runsOn(backend, 'any-gpu');
  const port = choosePort(options, hasGpu, log.warn);
  if (port === undefined) return undefined;
  const [{ createMetrics }, { serveMetrics }] = await Promise.all([
    import('./metrics/metrics.ts'),
    import('./metrics/server.ts'),
  ]);
  const gpuEnvironment = hasGpu ? process.env : undefined;
  const { nowMs } = systemClock;
  const { registry, ...observer } = createMetrics({ backend, device, gpuEnvironment, nowMs });
  const token = metricsToken === undefined ? undefined : await readToken(metricsToken);
  const { address: metricsAddress } = await serveMetrics({ host, port, token, registry, nowMs });
  return { observer, identity: { metricsAddress } };
}

/**
 * Resolves when the coordinator that spawned this worker has ended: the kernel then closes their
 * IPC channel.
 */
function coordinatorProcessGone(): Promise<Stop> {
  const stop = { reason: 'the coordinator that started this worker is gone' };
  return new Promise((resolve) => {
    if (process.connected) process.once('disconnect', () => resolve(stop));
    // The channel has closed while this program was loading.
    else if ('connected' in process) resolve(stop);
  });
}

// Exits instead of waiting for the event loop to be empty: native libraries keep threads and
// handles of their own.
process.exit(
  await runProgram('worker', () =>
    main().catch(async (error: unknown) => {
      if (error instanceof LockstepError) await reportToParent(error);
      throw error;
    }),
  ),
);
