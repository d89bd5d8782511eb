/**
 * A training's speed by its processor time, which other programs change far less than its
 * duration. Linux only.
 */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { serve, temporaryDirectory } from './coordinator.ts';
import { childrenOf, processorSeconds } from './process-usage.ts';

/** The steps that `summary.json` and the peers leave out too. */
const burnInSteps = 10;
const pollMs = 20;
const stepPatienceMs = 900_000;

/**
 * Returns the processor time of a step, in the coordinator and its workers together, over at least
 * `steps` steps. `args` start a run that is longer.
 */
export async function stepProcessorSeconds(
  args: readonly string[],
  steps: number,
): Promise<number> {
  const directory = await temporaryDirectory();
  const coordinator = await serve(args, 'tcp://127.0.0.1:0', directory.path);
  const losses = join(directory.path, 'run', 'losses.jsonl');
  const countSteps = async (): Promise<number> =>
    (await readFile(losses, 'utf8').catch(() => '')).split('\n').length - 1;
  async function usageAfter(wanted: number): Promise<{ steps: number; seconds: number }> {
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
    const pids = [coordinator.pid, ...(await childrenOf(coordinator.pid))];
    return { steps: done, seconds: (await processorSeconds(pids)) ?? NaN };
  }
  try {
    const first = await usageAfter(burnInSteps);
    const last = await usageAfter(first.steps + steps);
    return (last.seconds - first.seconds) / (last.steps - first.steps);
  } finally {
    await coordinator.stop();
    await directory.remove();
  }
}
