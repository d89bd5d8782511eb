import { queryGpus } from '@lockstep/shared';

const mebibyte = 2 ** 20;
/**
 * Metrics of a GPU: the name that nvidia-smi has for each, and the factor that converts it to its
 * base unit.
 */
const stats = {
  utilization: ['utilization.gpu', 0.01],
  memoryUsedBytes: ['memory.used', mebibyte],
  memorySizeBytes: ['memory.total', mebibyte],
  temperatureCelsius: ['temperature.gpu', 1],
} as const;

/** State of one GPU. Metrics that it does not report are undefined. */
export type GpuReading = Readonly<Record<keyof typeof stats, number | undefined>> & {
  readonly uuid: string;
  readonly name: string;
};

/** How long to wait for nvidia-smi. Scrapes get the previous reading meanwhile. */
const answerTimeoutMs = 60_000;
/**
 * Reads the state of the GPUs that this process may use from `nvidia-smi`. Throws `DriverError`.
 */
export async function readGpus(
  environment: NodeJS.ProcessEnv,
  timeoutMs = answerTimeoutMs,
): Promise<GpuReading[]> {
  const fields = ['index', 'uuid', 'name', ...Object.values(stats).map(([name]) => name)];
  const rows = await queryGpus(fields, environment, { timeoutMs });
  const isVisible = visibility(environment['CUDA_VISIBLE_DEVICES']);
  return rows.flatMap(([index = '', uuid = '', name = '', ...cells]) => {
    if (!isVisible(index, uuid)) return [];
    const read = Object.entries(stats).map(([stat, [, factor]], column) => {
      const cell = cells[column] ?? '';
      // Some GPUs say '[N/A]' and the like.
      return [stat, /^\d+(\.\d+)?$/.test(cell) ? Number(cell) * factor : undefined] as const;
    });
    return {
      uuid,
      name,
      ...(Object.fromEntries(read) as Record<keyof typeof stats, number | undefined>),
    };
  });
}

/**
 * Returns the test whether CUDA_VISIBLE_DEVICES shows a GPU. An entry for a MIG instance, which has
 * no metrics of its own, shows none.
 */
function visibility(variable: string | undefined): (index: string, uuid: string) => boolean {
  const entries = variable?.split(',').map((entry) => entry.trim());
  return (index, uuid) =>
    entries?.some(
      (entry) => entry === index || (entry.startsWith('GPU-') && uuid.startsWith(entry)),
    ) ?? true;
}
