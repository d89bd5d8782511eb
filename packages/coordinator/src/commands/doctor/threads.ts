import { type BackendName, hasThreads } from '@lockstep/shared';
import { threadsOnCpu } from '../../machine/local-workers/plan-local-workers.ts';
import { type Finding, findingOf } from './finding.ts';

/** Says how many threads workers get here, on the `working` backends that have threads. */
export function examineThreads(working: readonly BackendName[]): Finding[] {
  const [alone, ofTwo, ofFour] = [1, 2, 4].map((workers) =>
    threadsOnCpu(workers, { weightBytes: 0 }),
  );
  const threaded = working.filter(hasThreads);
  const found = `On ${threaded.join(' and ')}, one worker gets ${alone}, each of two ${ofTwo}, and each of four ${ofFour}; fewer if the model fills the memory.`;
  return threaded.length === 0 ? [] : [findingOf('threads', found)];
}
