/**
 * Chooses free GPUs on a machine that others use too. nvidia-smi shows other programs. Two runs
 * that start together do not show yet, so each also holds a lock for every GPU that it takes.
 * Locks only advise: without enough free GPUs, a run shares one.
 */
import { type Environment, locateNvidiaSmi } from '../machine/ask-driver.ts';
import { byRoom, idlestFirst, type Surveyed, surveyGpus } from '../machine/gpu-use.ts';
import { type Gpu, gpuNumber } from '../machine/gpus.ts';
import { sha256 } from '../numbers/sha256.ts';
import type { Logger } from '../program/logger.ts';
import { type KernelLock, tryKernelLock } from './kernel-lock.ts';

export interface GpuRequest {
  /** How many GPUs are needed. Undefined: all that are free. */
  readonly count?: number | undefined;
  /** Whether GPUs of different models may be taken together. */
  readonly mixesModels?: boolean;
  /** Whether only the model of the first GPU will do, since a stored run has trained on it. */
  readonly keepsModel?: boolean;
  /** Whether the user has chosen these GPUs: the first `count` are taken, free or not. */
  readonly isChosen?: boolean;
}

export interface GpuClaim {
  /** The GPUs to use. They are fewer than `count` only if the list has no more. */
  readonly gpus: readonly Gpu[];
  readonly release: () => Promise<void>;
}

/** With less free memory than this, TensorFlow cannot start. */
const fullMebibytes = 512;

/** Takes GPUs from a list whose best model comes first, and logs those that others use. */
export async function claimGpus(
  gpus: readonly Gpu[],
  request: GpuRequest,
  environment: Environment,
  log: Pick<Logger, 'info' | 'warn'>,
): Promise<GpuClaim> {
  const { count, isChosen = false } = request;
  const all = await surveyGpus(isChosen ? gpus.slice(0, count) : gpus, environment);
  const groups = isChosen ? [all] : groupByModel(all, request);
  let taken: Surveyed[] = [];
  let locks: KernelLock[] = [];
  const release = async (): Promise<void> => {
    for (const lock of locks.splice(0)) await lock.release();
  };
  // If no model has enough free GPUs, the best one comes again.
  for (const group of groups.length > 1 ? [...groups, groups[0]!] : groups) {
    await release();
    [taken, locks] = await takeFree(group, count ?? Infinity, environment);
    if (taken.length >= (count ?? 1)) break;
  }
  const [best = []] = groups;
  const others = byRoom(best.filter((each) => !taken.includes(each)));
  const withRoom = others.filter(({ freeMebibytes }) => freeMebibytes >= fullMebibytes);
  const ofOtherModels = all.filter((each) => !best.includes(each) && !taken.includes(each));
  const shared = isChosen
    ? others
    : count === undefined
      ? taken.length > 0
        ? []
        : withRoom.length > 0
          ? withRoom
          : others
      : [...others, ...ofOtherModels].slice(0, count - taken.length);
  const passed = all.filter((each) => each.usedBy !== undefined && !shared.includes(each));
  if (passed.length > 0) log.info(`Passing over ${describeUse(passed)}.`);
  const busy = shared.filter(({ usedBy }) => usedBy !== undefined);
  if (busy.length > 0)
    log.warn(
      `${isChosen ? 'Sharing' : 'Too few GPUs are free. Sharing'} ${describeUse(busy)}. That is slower, and memory may run out.`,
    );
  return { gpus: (isChosen ? all : [...taken, ...shared]).map(({ gpu }) => gpu), release };
}

/** Has other runs pass over a GPU for as long as this process lives. */
export async function noteGpuInUse(gpu: Gpu, environment: Environment): Promise<void> {
  await tryLock(gpu, environment);
}

function groupByModel(all: readonly Surveyed[], request: GpuRequest): (readonly Surveyed[])[] {
  if (request.mixesModels === true) return [all];
  const models = [...new Set(all.map(({ gpu }) => gpu.name))];
  return models
    .slice(0, request.keepsModel === true ? 1 : undefined)
    .map((model) => all.filter(({ gpu }) => gpu.name === model));
}

/** Locks up to `count` free GPUs, the idlest first, and notes those that another run has locked. */
async function takeFree(
  group: readonly Surveyed[],
  count: number,
  environment: Environment,
): Promise<[Surveyed[], KernelLock[]]> {
  const [taken, locks]: [Surveyed[], KernelLock[]] = [[], []];
  for (const each of idlestFirst(group)) {
    if (taken.length === count || each.usedBy !== undefined) continue;
    const tried = await tryLock(each.gpu, environment);
    if ('release' in tried) {
      taken.push(each);
      locks.push(tried);
    } else {
      const pid = /^\d+$/.test(tried.noteOfHolder) ? `, in process ${tried.noteOfHolder},` : '';
      each.usedBy = `another run${pid} has taken it`;
    }
  }
  return [group.filter((each) => taken.includes(each)), locks];
}

function tryLock({ uuid }: Gpu, environment: Environment): ReturnType<typeof tryKernelLock> {
  // A UUID means something only to the driver that lists it.
  const name = `lockstep-gpu-${sha256(`${locateNvidiaSmi(environment)}\0${uuid}`)}`;
  // Where no lock can be taken, nvidia-smi alone decides.
  return tryKernelLock(name, String(process.pid)).catch(() => ({ release: async () => {} }));
}

const describeUse = (gpus: readonly Surveyed[]): string =>
  gpus.map(({ gpu, usedBy }) => `GPU ${gpuNumber(gpu)} (${usedBy!})`).join(', ');
