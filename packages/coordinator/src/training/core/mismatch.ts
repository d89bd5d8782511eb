/** Explains why a worker's results differ from those of a run, and how to mend that. */
import {
  type Hello,
  msg,
  needsGpu,
  option,
  runsOn,
  traitsOf,
  type UserMessage,
} from '@lockstep/shared';
import type { Plan } from './plan.ts';

/** What a worker computes with. Of an old run, only the backend may be known. */
export type Hardware = Pick<Hello, 'backend'> &
  Partial<Pick<Hello, 'device' | 'isOnGpu' | 'instructionSet' | 'version'>>;

/** A device's name without the number of processes before it, and its index after it. */
const modelOf = (device: string | undefined): string | undefined =>
  device?.replace(/^\d+ x | \((GPU|adapter) [^)]*\)$/g, '');

export function hardwareOf({
  backend,
  device,
  isOnGpu,
  instructionSet,
  version,
}: Hardware): Hardware {
  return {
    backend,
    ...(device && { device }),
    ...(isOnGpu && { isOnGpu }),
    ...(instructionSet && { instructionSet }),
    ...(version && { version }),
  };
}

/** 'tensorflow on CPU (TensorFlow), AVX2, Lockstep 1.2.3'. */
export function describeHardware({ backend, device, instructionSet, version }: Hardware): string {
  const where = device === undefined ? backend : `${backend} on ${modelOf(device)}`;
  return [where, instructionSet, version && `Lockstep ${version}`].filter(Boolean).join(', ');
}

type RunState = { readonly plan: Plan; readonly isResumed: boolean };
type Candidate = Hardware & Pick<Hello, 'followsRun'>;

/** Shows both descriptions, and the remedy for the first field in which they differ. */
export function describeMismatch(worker: Candidate, run: Hardware, state: RunState): UserMessage {
  return msg`The worker's results differ in their last bits from those of the run. The worker has ${describeHardware(worker)}; the run has ${describeHardware(run)}. ${findRemedy(worker, run)}${adviseMixing(state)}`;
}

/** Only a new run can allow mixed numerics, and none that is private or audited. */
function adviseMixing({ plan, isResumed }: RunState): UserMessage | string {
  if (plan.run.privacy !== undefined || plan.auditRate > 0) return '';
  const weights = isResumed ? msg`, which takes this one's weights with ${option('initFrom')}` : '';
  return msg` Or start a new run${weights}: ${option('allowMixedNumerics')} there admits such workers, and gives up reproducible results.`;
}

function findRemedy(worker: Candidate, run: Hardware): string {
  const differs = (own: string | undefined, other: string | undefined): boolean =>
    own !== undefined && other !== undefined && own !== other;
  const isOnGpus = needsGpu(run.backend);
  const anew = 'a new run with --backend jit on all workers has the same bits on every processor.';
  if (worker.backend !== run.backend) {
    if (isOnGpus)
      return `The worker needs such a GPU, and 'lockstep-native --cuda': 'coordinator doctor' on its machine says what is missing.`;
    if (worker.isOnGpu && !runsOn(run.backend, 'nvidia-gpu'))
      return `The run computes on CPUs: start the worker without --gpu, and with --backend ${run.backend}.`;
    return worker.followsRun
      ? `The backend ${run.backend} does not work on the worker's machine: 'coordinator doctor' there says what to install.`
      : `Start the worker with --backend ${run.backend}.`;
  }
  if (isOnGpus && differs(modelOf(worker.device), modelOf(run.device)))
    return 'Each model of GPU rounds in its own way: use only GPUs of one model.';
  if (
    !isOnGpus &&
    (worker.isOnGpu ?? run.isOnGpu) &&
    differs(modelOf(worker.device), modelOf(run.device))
  )
    return `Devices differ with --precision tf32, and if a GPU rounds tiny numbers in its own way: ${run.isOnGpu ? 'use only GPUs of that model' : 'start the worker on the CPU, with --backend jit and no GPU named'}.`;
  if (differs(worker.instructionSet, run.instructionSet))
    return run.instructionSet === 'AVX2' && worker.instructionSet !== 'AVX'
      ? `TensorFlow rounds differently with each instruction set: on x64, start the worker with ONEDNN_MAX_CPU_ISA=AVX2 in its environment.`
      : `TensorFlow rounds differently with each instruction set, but ${anew}`;
  if (traitsOf(run.backend).hasPortableBits === true)
    return `The backend ${run.backend} has the same bits on every processor, so the code differs. Install the same build of Lockstep, and the same versions of the packages that the recipe imports. Check that the recipe's results depend neither on its environment nor on Math.exp and its like.`;
  return isOnGpus
    ? "Install the same Lockstep, NVIDIA driver and 'lockstep-native --cuda' everywhere."
    : `Their processors or libraries differ. Install the same Lockstep everywhere; ${anew}`;
}
