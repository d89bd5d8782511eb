/**
 * Trains one step with a fresh installation, in a process of its own: whatever is wrong with it
 * cannot hurt this one.
 */
import { extname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { system } from '@lockstep/shared';
import type { Installation, NativeKind } from '../store/installation.ts';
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
const [usualMinutes, compilingMinutes] = [5, 60];
/** Windows' exit code for what is SIGILL elsewhere. */
const STATUS_ILLEGAL_INSTRUCTION = 0xc000001d;

export async function tryInstallation(
  kind: NativeKind,
  { directory, libraries }: Installation,
  { compiled, environment }: Needs,
  say: (line: string) => void,
): Promise<Trial> {
  say('Training one step with it');
  if (compiled !== undefined)
    say(`The driver compiles TensorFlow for ${compiled}, once, which may take half an hour`);
  let passed = 0;
  const timer =
    compiled === undefined
      ? undefined
      : setInterval(() => say(`Still compiling after ${(passed += 1)} min`), 60_000);
  const minutes = compiled === undefined ? usualMinutes : compilingMinutes;
  const outcome = await run(process.execPath, [child, kind, directory, ...libraries], {
    timeoutMs: minutes * 60_000,
    env: { ...process.env, ...environment, TF_CPP_MIN_LOG_LEVEL: '2', NODE_OPTIONS: '' },
  });
  clearInterval(timer);
  if (!outcome.ok) throw new Failure(sentenceOn(outcome, minutes));
  return JSON.parse(outcome.output.trim().split('\n').at(-1)!) as Trial;
}

function sentenceOn({ timedOut, signal, status, errors }: Outcome, minutes: number): string {
  if (timedOut)
    return `This TensorFlow did not train one step within ${minutes} minutes; it was not installed.`;
  if (signal === 'SIGILL' || status === STATUS_ILLEGAL_INSTRUCTION)
    return "This processor lacks instructions that TensorFlow's wheel needs (AVX); build TensorFlow for it and use --libtensorflow DIR.";
  if (signal !== null)
    return `This TensorFlow ended with ${signal} while training one step; it was not installed.`;
  const lines = errors.trim().split('\n');
  const reason = (lines.find((line) => /^\w*Error: /.test(line)) ?? lines.at(-1)!)
    .replace(/^\w*Error: /, '')
    .trim();
  const guess =
    system.api === 'win32'
      ? ' (Smart App Control or a virus scanner may have refused its DLLs, which are not signed)'
      : '';
  return `This TensorFlow could not train one step, so it was not installed: ${reason || `exit code ${status}`}${guess}`;
}
