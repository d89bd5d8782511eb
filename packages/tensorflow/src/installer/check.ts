/**
 * Trains one step with a fresh installation, in a process of its own: whatever is wrong with it
 * cannot hurt this one.
 */
import { extname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { freestGpu, gpuEnvironment, type Logger, noGpuEnvironment, system } from '@lockstep/shared';
import type { Installation, NativeKind } from '../native/store/installation.ts';
import { Failure } from './failure.ts';
import type { Needs } from './gpu-needs.ts';
import { type Outcome, run } from './process.ts';

export interface Trial {
  /** Its version. */
  readonly tensorflow: string;
  readonly gpu: boolean;
  /** Why CUDA's build took no GPU. */
  readonly problem?: string | undefined;
}

const child = fileURLToPath(new URL(`train-one-step${extname(import.meta.url)}`, import.meta.url));
const defaultMinutes = 5;
const compilingMinutes = 60;
/** Windows' exit code for what is SIGILL elsewhere. */
const STATUS_ILLEGAL_INSTRUCTION = 0xc000001d;

export async function tryInstallation(
  kind: NativeKind,
  { directory, libraries }: Installation,
  { compiled, environment }: Needs,
  log: Logger,
): Promise<Trial> {
  log.info('Testing this TensorFlow with one training step');
  if (compiled !== undefined)
    log.info(`The driver compiles TensorFlow for ${compiled}, once, which may take half an hour`);
  let passed = 0;
  const timer =
    compiled === undefined
      ? undefined
      : setInterval(() => log.info(`Still compiling after ${(passed += 1)} min`), 60_000);
  const minutes = compiled === undefined ? defaultMinutes : compilingMinutes;
  const train = (gpus: NodeJS.ProcessEnv): Promise<Outcome> =>
    run(process.execPath, [child, kind, directory, ...libraries], {
      timeoutMs: minutes * 60_000,
      env: { ...process.env, ...environment, ...gpus, TF_CPP_MIN_LOG_LEVEL: '2', NODE_OPTIONS: '' },
    });
  // TensorFlow opens every GPU that it sees, and aborts if one of them has no memory left.
  const gpu = kind === 'cuda' ? await freestGpu({ ...process.env, ...environment }) : undefined;
  const outcome = await train(gpu === undefined ? {} : gpuEnvironment(gpu));
  clearInterval(timer);
  if (outcome.ok) return trialOf(outcome);
  // Other jobs may fill even that GPU, which is no reason to discard gigabytes of downloads.
  const onCpu = gpu === undefined || outcome.timedOut ? outcome : await train(noGpuEnvironment);
  if (!onCpu.ok) throw new Failure(sentenceOn(onCpu, minutes));
  const failure = outcome.signal ?? reasonOf(outcome);
  const problem = `on GPU ${gpu!.index} the test step ended with ${failure}; nvidia-smi shows whether other processes fill the GPU`;
  return { ...trialOf(onCpu), problem };
}

const trialOf = ({ output }: Outcome): Trial =>
  JSON.parse(output.trim().split('\n').at(-1)!) as Trial;

function reasonOf({ errors, status }: Outcome): string {
  const lines = errors.trim().split('\n');
  const line = lines.find((each) => /^\w*Error: /.test(each)) ?? lines.at(-1)!;
  return line.replace(/^\w*Error: /, '').trim() || `exit code ${status}`;
}

function sentenceOn(outcome: Outcome, minutes: number): string {
  const { timedOut, signal, status } = outcome;
  if (timedOut)
    return `This TensorFlow did not train one step within ${minutes} minutes; it was not installed.`;
  if (signal === 'SIGILL' || status === STATUS_ILLEGAL_INSTRUCTION)
    return "This processor lacks instructions that TensorFlow's wheel needs (AVX); build TensorFlow for it and use --libtensorflow DIR.";
  if (signal !== null)
    return `This TensorFlow ended with ${signal} while training one step; it was not installed.`;
  const guess =
    system.api === 'win32'
      ? ' (Smart App Control or a virus scanner may have refused its DLLs, which are not signed)'
      : '';
  return `This TensorFlow could not train one step, so it was not installed: ${reasonOf(outcome)}${guess}`;
}
