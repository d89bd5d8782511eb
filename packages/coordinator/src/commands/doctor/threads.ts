import { type BackendName, hasThreads } from '@lockstep/shared';
import { threadsOnCpu } from '../../machine/local-workers/plan-local-workers.ts';
import { type Finding, findingOf } from './finding.ts';

/** Says how many threads workers get here, for each of the `working` backends that has threads. */
export function examineThreads(working: readonly BackendName[]): Finding[] {
  const [alone, ofTwo, ofFour] = [1, 2, 4].map((workers) =>
    threadsOnCpu(workers, { weightBytes: 0 }),
  );
  return working
    .filter(hasThreads)
    .map((name) =>
      findingOf(
        'threads',
        `On ${name}, one worker gets ${alone}, each of two ${ofTwo}, and each of four ${ofFour}; fewer if the model fills the memory.`,
      ),
    );
}
