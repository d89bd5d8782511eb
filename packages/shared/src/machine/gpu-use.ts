/**
 * Finds out what other processes do on the GPUs. nvidia-smi may not know everything: a container
 * hides the processes outside it, WSL reports no memory for a process, and a MIG instance has no
 * row at all. An unknown number is NaN, and counts as no use.
 */
import { askNvidiaSmi, type Environment } from './ask-driver.ts';
import { type Gpu, queryGpus, visibleGpus } from './gpus.ts';

export interface Surveyed {
  readonly gpu: Gpu;
  /** The memory that a new process can get. */
  readonly freeMebibytes: number;
  readonly usedMebibytes: number;
  readonly hasProcesses: boolean;
  /** Who else uses the GPU, in words; undefined if it is free. */
  usedBy: string | undefined;
}

interface ComputeProcess {
  readonly uuid: string;
  readonly mebibytes: number;
  readonly name: string;
}

/** A GPU counts as used from this share of its memory on, or from so much: a desktop takes less. */
const filled = { share: 0.25, mebibytes: 3072 };
/** The least that a job takes. A remote desktop or a browser may be a compute process too. */
const job = { mebibytes: 512, utilizationPercent: 50 };
/** Idle GPUs differ by a few MiB, which should not change their order. */
const rankingMebibytes = 128;

const fields = [
  'uuid',
  'memory.free',
  'memory.used',
  'memory.total',
  'utilization.gpu',
  'compute_mode',
];

export async function surveyGpus(
  gpus: readonly Gpu[],
  environment: Environment,
): Promise<Surveyed[]> {
  if (gpus.length === 0) return [];
  const [rows, processes] = await Promise.all([
    queryGpus(fields, environment).catch(() => []),
    listComputeProcesses(environment).catch(() => []),
  ]);
  return gpus.map((gpu) =>
    judgeUse(
      gpu,
      rows.find(([uuid]) => uuid === gpu.uuid) ?? [],
      processes.filter(({ uuid }) => uuid === gpu.uuid),
    ),
  );
}

async function listComputeProcesses(environment: Environment): Promise<ComputeProcess[]> {
  const query = '--query-compute-apps=gpu_uuid,used_memory,process_name';
  const { lines } = await askNvidiaSmi([query, '--format=csv,noheader,nounits'], environment, {});
  return lines.map((line) => {
    const [uuid = '', memory, name = ''] = line.split(',').map((cell) => cell.trim());
    return { uuid, mebibytes: Number(memory), name };
  });
}

function judgeUse(
  gpu: Gpu,
  row: readonly string[],
  processes: readonly ComputeProcess[],
): Surveyed {
  const [, free = NaN, used = NaN, total = NaN, utilization = NaN] = row.map(Number);
  const closedBy = whyClosed(row.at(-1), processes);
  const isBusy = utilization >= job.utilizationPercent && used >= job.mebibytes;
  const isUsed =
    isBusy ||
    processes.some(({ mebibytes }) => mebibytes >= job.mebibytes) ||
    used >= Math.min(filled.share * total, filled.mebibytes);
  const [usedGibibytes, gibibytes] = [used, total].map((each) => Number((each / 1024).toFixed(1)));
  const use = Number.isNaN(used + total)
    ? 'other processes compute on it'
    : `other processes hold ${usedGibibytes} of its ${gibibytes} GiB${isBusy ? `, at ${utilization} % utilization` : ''}`;
  const room = Number.isNaN(free) ? Infinity : free;
  return {
    gpu,
    freeMebibytes: closedBy === undefined ? room : 0,
    usedMebibytes: used || 0,
    hasProcesses: processes.length > 0,
    usedBy: closedBy ?? (isUsed ? use : undefined),
  };
}

/** Why a GPU's compute mode keeps a new process out; undefined if it does not. */
function whyClosed(
  mode: string | undefined,
  processes: readonly ComputeProcess[],
): string | undefined {
  if (mode === 'Prohibited') return 'its compute mode is Prohibited';
  // NVIDIA's Multi-Process Service holds a GPU on behalf of any number of clients.
  const isShared = processes.some(({ name }) => name.endsWith('nvidia-cuda-mps-server'));
  const isHeld = mode === 'Exclusive_Process' && processes.length > 0 && !isShared;
  return isHeld ? 'another process holds it in exclusive compute mode' : undefined;
}

/** GPUs without a compute process come first, and then those with the least memory in use. */
export function idlestFirst(gpus: readonly Surveyed[]): Surveyed[] {
  const level = ({ usedMebibytes }: Surveyed): number =>
    Math.floor(usedMebibytes / rankingMebibytes);
  return gpus.toSorted(
    (one, other) =>
      Number(one.hasProcesses) - Number(other.hasProcesses) || level(one) - level(other),
  );
}

export const byRoom = (gpus: readonly Surveyed[]): Surveyed[] =>
  gpus.toSorted((one, other) => other.freeMebibytes - one.freeMebibytes || 0);

/** Finds the visible GPU with the most memory for a new process. Undefined if none is listed. */
export async function freestGpu(environment: Environment): Promise<Gpu | undefined> {
  const gpus = await visibleGpus(environment).catch(() => []);
  return gpus.length < 2 ? gpus[0] : byRoom(await surveyGpus(gpus, environment))[0]!.gpu;
}
