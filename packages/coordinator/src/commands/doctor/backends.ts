/**
 * Tries every backend, on each GPU, in processes of their own: each trains a step whose result is
 * known, and hashes gradients.
 */
import {
  type BackendName,
  backendNames,
  commandFor,
  type Gpu,
  type GpuDetails,
  needsGpu,
  runsOn,
  system,
  tensorflowFit,
  traitsOf,
} from '@lockstep/shared';
import { type BackendFinding, checkBackend } from '../../machine/local-workers/backend-check.ts';
import { type Finding, findingOf } from './finding.ts';
import { type FoundGpus, wholeGpu } from './gpus.ts';
import type { NativeBuild } from './native-builds.ts';

/** Longest time to try a backend: CUDA's libraries load slowly from a cold disk. */
const trainingTimeoutMs = 180_000;
/**
 * Longest time to try a GPU for which TensorFlow has no machine code: the driver compiles it, and
 * keeps it in ~/.nv/ComputeCache.
 */
const compilingTimeoutMs = 3_600_000;

interface Trial {
  readonly environment: NodeJS.ProcessEnv;
  readonly gpus: FoundGpus;
  readonly builds: Readonly<Partial<Record<string, NativeBuild | undefined>>>;
  /** Whether there is no TensorFlow for GPUs, not even a damaged one. */
  readonly lacksCuda?: boolean;
  readonly logLine: (sentence: string) => void;
  readonly check?: typeof checkBackend;
}

/**
 * Tries every backend. `working`: those that train, in the order in which `--backend auto` prefers
 * them. `onGpus`: those among them that train on one of NVIDIA's GPUs.
 */
export async function examineBackends(trial: Trial): Promise<{
  readonly working: BackendName[];
  readonly onGpus: BackendName[];
  readonly findings: Finding[];
}> {
  const elsewhere = backendNames.map(async (name) => (needsGpu(name) ? [] : tryOnce(name, trial)));
  // One after the other, since a GPU may take only one process.
  const ofGpus: Finding[][] = [];
  for (const name of backendNames)
    ofGpus.push(runsOn(name, 'nvidia-gpu') ? await tryOnGpus(name, trial) : []);
  const others = await Promise.all(elsewhere);
  const trainingIn = (found: readonly Finding[][]): BackendName[] =>
    backendNames.filter((_, index) => found[index]![0]?.state === 'fine');
  const onGpus = trainingIn(ofGpus);
  return {
    working: backendNames.filter((name) => [...onGpus, ...trainingIn(others)].includes(name)),
    onGpus,
    findings: backendNames.flatMap((_, index) => [...others[index]!, ...ofGpus[index]!]),
  };
}

async function tryOnce(
  name: BackendName,
  { environment, builds, check = checkBackend }: Trial,
): Promise<Finding[]> {
  const { reason, device, tensorflow } = await check(name, {
    environment,
    trains: true,
    timeoutMs: trainingTimeoutMs,
  });
  const subject = `backend ${name}`;
  const state = traitsOf(name).runsEverywhere === true ? 'problem' : 'optional';
  if (reason !== undefined) return [{ subject, state, found: reason }];
  return [findingOf(subject, `Trains on ${device}${librariesOf(builds[name], tensorflow)}.`)];
}

/**
 * Lists known versions of a backend's libraries: ', TensorFlow 2.21.0, CUDA 12.9.79, cuDNN
 * 9.28.0.42'.
 */
function librariesOf(build: NativeBuild | undefined, loaded = build?.tensorflow): string {
  const versions = { TensorFlow: loaded, CUDA: build?.cuda, cuDNN: build?.cudnn };
  return Object.entries(versions)
    .map(([name, installed]) => (installed === undefined ? '' : `, ${name} ${installed}`))
    .join('');
}

async function tryOnGpus(
  name: BackendName,
  { environment, gpus, builds, lacksCuda, logLine, check = checkBackend }: Trial,
): Promise<Finding[]> {
  const isCuda = needsGpu(name);
  const subject = `backend ${name}${isCuda ? '' : ' on GPUs'}`;
  const { visible, installed } = gpus;
  if (!isCuda && visible.length === 0) return [];
  if (isCuda && !system.hasCudaBackend && builds.cuda === undefined)
    return [{ subject, state: 'optional', found: 'Needs Linux on x64.' }];
  if (visible.length === 0)
    return [{ subject, state: 'optional', found: 'Needs an NVIDIA GPU that is visible.' }];
  if (isCuda && lacksCuda === true) {
    const found = `Is not installed, so GPUs get the backend jit. '${commandFor('lockstep-native')} --cuda' installs it.`;
    return [{ subject, state: 'optional', found }];
  }
  const compiles = isCuda && visible.some((gpu) => compilesFirst(gpu, installed));
  if (compiles)
    logLine(
      'TensorFlow has no machine code for a GPU of this machine. The driver compiles it now, once, which may take half an hour.',
    );
  const timeoutMs = compiles ? compilingTimeoutMs : trainingTimeoutMs;
  const found = await Promise.all(
    visible.map(({ index }) =>
      check(name, { environment, gpu: String(index), trains: true, timeoutMs }),
    ),
  );
  const failed = visible.filter((_, index) => found[index]!.reason !== undefined);
  const reason = found.find((each) => each.reason !== undefined)?.reason;
  const libraries = librariesOf(
    builds[name],
    found.find((each) => each.tensorflow !== undefined)?.tensorflow,
  );
  const note = libraries === '' ? '' : ` Found: ${libraries.slice(2)}.`;
  if (failed.length === visible.length)
    return [{ subject, state: 'problem', found: `${reason!}${note}` }];
  const working = visible.length - failed.length;
  const fine = findingOf(subject, `Trains on ${working} of ${visible.length} GPUs${libraries}.`);
  const broken = failed.map(({ index }): Finding => ({
    subject: `GPU ${index}`,
    state: 'problem',
    found: found[index]!.reason!,
  }));
  return [fine, ...broken, ...bitsFinding(name, visible, found)];
}

function compilesFirst(gpu: Gpu, installed: readonly GpuDetails[]): boolean {
  const computeCapability = wholeGpu(gpu, installed)?.computeCapability;
  return computeCapability !== undefined && tensorflowFit(computeCapability) === 'compiles';
}

/** Finds out whether all GPUs compute the same bits, and so can take part in one run. */
function bitsFinding(
  backend: BackendName,
  gpus: readonly Gpu[],
  found: readonly BackendFinding[],
): Finding[] {
  const prints = found.map(({ fingerprint }) => fingerprint);
  const working = gpus.filter((_, index) => prints[index] !== undefined);
  if (working.length < 2) return [];
  const subject = needsGpu(backend) ? 'equal bits' : `equal bits of ${backend}`;
  const alike = (gpu: Gpu): Gpu[] =>
    working.filter(({ index }) => prints[index] === prints[gpu.index]);
  const largest = working.map(alike).toSorted((a, b) => b.length - a.length)[0]!;
  if (largest.length === working.length)
    return [findingOf(subject, `All ${working.length} GPUs compute the same.`)];
  const others = working
    .filter((gpu) => !largest.includes(gpu))
    .map(({ index, name }) => `GPU ${index} (${name})`);
  const advice = `A run takes those that compute the same: CUDA_VISIBLE_DEVICES=${largest.map(({ uuid }) => uuid).join(',')}.`;
  return [
    findingOf(subject, `${others.join(', ')} and the others differ in their last bits.`, advice),
  ];
}
