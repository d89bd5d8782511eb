/**
 * A training's speed by its processor time, which other programs change far less than its
 * duration. Linux only.
 */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { serve, temporaryDirectory } from './coordinator.ts';
import { childrenOf, memoryBytes, processorSeconds } from './process-usage.ts';

/** The steps that `summary.json` and the peers leave out too. */
const burnInSteps = 10;
const pollMs = 20;
const stepPatienceMs = 900_000;

interface Usage {
  readonly steps: number;
  /** The processor time of the coordinator and its workers since they started. */
  readonly seconds: number;
  /** The peak memory of the first worker. */
  readonly bytes: number;
}

/**
 * Returns the processor time of a step, in the coordinator and its workers together, over at least
 * `steps` steps. `args` start a run that is longer.
 */
export function stepProcessorSeconds(args: readonly string[], steps: number): Promise<number> {
  return watchRun(args, async (usageAfter) => {
    const first = await usageAfter(burnInSteps);
    const last = await usageAfter(first.steps + steps);
    return (last.seconds - first.seconds) / (last.steps - first.steps);
  });
}

/** Returns what a run has used by the end of a step. `args` start a run that is longer. */
export const usageUntilStep = (args: readonly string[], step: number): Promise<Usage> =>
  watchRun(args, (usageAfter) => usageAfter(step));

async function watchRun<Result>(
  args: readonly string[],
  measure: (usageAfter: (steps: number) => Promise<Usage>) => Promise<Result>,
): Promise<Result> {
  const directory = await temporaryDirectory();
  const coordinator = await serve(args, 'tcp://127.0.0.1:0', directory.path);
  const losses = join(directory.path, 'run', 'losses.jsonl');
  const countSteps = async (): Promise<number> =>
    (await readFile(losses, 'utf8').catch(() => '')).split('\n').length - 1;
  async function usageAfter(wanted: number): Promise<Usage> {
    let done = 0;
    let deadlineMs = performance.now() + stepPatienceMs;
    while (done < wanted) {
      await sleep(pollMs);
      coordinator.check();
      const found = await countSteps();
      if (found > done) deadlineMs = performance.now() + stepPatienceMs;
      if (performance.now() > deadlineMs)
        throw new Error(`The run stands still after step ${done}:\n${coordinator.output()}`);
      done = found;
    }
    const workers = await childrenOf(coordinator.pid);
    const seconds = (await processorSeconds([coordinator.pid, ...workers])) ?? NaN;
    return { steps: done, seconds, bytes: (await memoryBytes(workers[0]!))?.peak ?? NaN };
  }
  try {
    return await measure(usageAfter);
  } finally {
    await coordinator.stop();
    await directory.remove();
  }
}
