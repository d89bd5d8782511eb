/**
 * The metrics of a worker's own process: where its time goes, whether it is connected, its GPUs,
 * and Node's own.
 */
import {
  addProcessMetrics,
  createInstruments,
  createRegistry,
  DriverError,
  type Instruments,
  onScrape,
  protocolVersion,
  version,
} from '@lockstep/shared';
import { type GpuReading, readGpus } from './gpus.ts';
import type { Observer } from './observer.ts';
import { metricTable } from './table.ts';

export interface MetricsOptions {
  readonly backend: string;
  readonly device: string;
  /**
   * Environment variables for nvidia-smi. Undefined where the backend uses no GPU: then the driver
   * is not asked.
   */
  readonly gpuEnvironment: NodeJS.ProcessEnv | undefined;
  /** Time of a monotonic clock. */
  readonly nowMs: () => number;
}

export type Metrics = ReturnType<typeof createMetrics>;

/** Shortest time between two readings of the GPUs. */
export const gpusEveryMs = 5000;

export function createMetrics({ backend, device, gpuEnvironment, nowMs }: MetricsOptions) {
  const registry = createRegistry();
  const instruments = createInstruments(metricTable, registry, { networks: [], phases: [] });
  addProcessMetrics(registry);
  const observer = observe(instruments, nowMs);
  observer.computesWith({ backend, device });
  if (gpuEnvironment !== undefined) {
    const readNext = createGpuReader(instruments, gpuEnvironment, nowMs);
    onScrape(registry, () => void readNext());
  }
  return { registry, ...observer };
}

function observe(
  { processInfo, loopTime, results, connected, copiedBytes }: Instruments<typeof metricTable>,
  nowMs: () => number,
): Observer {
  const idle = loopTime.labels({ part: 'idle' });
  let lastMs: number | undefined;
  connected.set(0);
  return {
    connected: (isConnected) => connected.set(isConnected ? 1 : 0),
    computesWith({ backend, device }) {
      processInfo.reset();
      processInfo.set({ version, protocol: protocolVersion, backend, device }, 1);
    },
    answered: (task) => results.inc({ task }),
    copied({ toDevice, fromDevice }) {
      copiedBytes.inc({ direction: 'to' }, toDevice);
      copiedBytes.inc({ direction: 'from' }, fromDevice);
    },
    spent(part, seconds) {
      const now = nowMs();
      loopTime.inc({ part }, seconds);
      // Before its first WORK the worker started, or looked for a coordinator: that is not idle
      // time.
      if (lastMs !== undefined) idle.inc(Math.max(0, (now - lastMs) / 1000 - seconds));
      lastMs = now;
    },
  };
}

/**
 * Returns what to do at a scrape: it reads the state of the GPUs for the next one, so that no
 * scrape waits for a driver.
 */
function createGpuReader(
  instruments: Instruments<typeof metricTable>,
  environment: NodeJS.ProcessEnv,
  nowMs: () => number,
): () => Promise<void> {
  let askedMs = -Infinity;
  let isReading = false;
  return async () => {
    if (isReading || nowMs() - askedMs < gpusEveryMs) return;
    askedMs = nowMs();
    isReading = true;
    try {
      setGpus(instruments, await readGpus(environment));
    } catch (error) {
      setGpus(instruments, []); // Absent rather than outdated.
      if (error instanceof DriverError && error.fault === 'missing') askedMs = Infinity;
    }
    isReading = false;
  };
}

function setGpus(
  instruments: Instruments<typeof metricTable>,
  readings: readonly GpuReading[],
): void {
  const { gpuInfo, gpuUtilization, gpuMemoryUsed, gpuMemorySize, gpuTemperature } = instruments;
  for (const gauge of [gpuInfo, gpuUtilization, gpuMemoryUsed, gpuMemorySize, gpuTemperature])
    gauge.reset();
  for (const {
    uuid: gpu,
    name,
    utilization,
    memoryUsedBytes,
    memorySizeBytes,
    temperatureCelsius,
  } of readings) {
    gpuInfo.set({ gpu, name }, 1);
    if (utilization !== undefined) gpuUtilization.set({ gpu }, utilization);
    if (memoryUsedBytes !== undefined) gpuMemoryUsed.set({ gpu }, memoryUsedBytes);
    if (memorySizeBytes !== undefined) gpuMemorySize.set({ gpu }, memorySizeBytes);
    if (temperatureCelsius !== undefined) gpuTemperature.set({ gpu }, temperatureCelsius);
  }
}
