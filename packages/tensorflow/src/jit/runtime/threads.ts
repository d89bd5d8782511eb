/** A pool of threads that run generated code. Each sleeps on a semaphore between launches. */
import { targets, threadRecord } from '@lockstep/compiler';
import { system } from '@lockstep/shared';
import { mapCode } from './memory.ts';
import type { SystemCalls } from './system-calls.ts';

interface Thread {
  /** Its `threadRecord`, in words of 64 bits. */
  readonly record: BigUint64Array;
  readonly start: number;
  readonly end: number;
}

/** Calls a function on an idle thread. Returns what waits for its end, or undefined if there is no thread. */
type StartThread = (entry: number, argument: number) => (() => void) | undefined;

/** The threads and their memory last as long as the process. */
const pools = new Map<SystemCalls, StartThread>();

export const threadPoolOf = (calls: SystemCalls): StartThread =>
  pools.get(calls) ?? pools.set(calls, createThreadPool(calls)).get(calls)!;

function createThreadPool(calls: SystemCalls): StartThread {
  const { semaphores } = calls;
  const threads: Thread[] = [];
  const busy = new Set<Thread>();
  /** What a thread was to have that the system has refused. The next attempt takes it. */
  let spare: Thread | undefined;
  let loop: number | undefined;

  function createRecord(): Thread {
    const [start, end] = [semaphores.create(), semaphores.create()];
    const record = new BigUint64Array(new ArrayBuffer(threadRecord.bytes));
    const { waitAddress: wait, postAddress: post } = semaphores;
    for (const [name, value] of Object.entries({ wait, start, forever: -1, post, end }))
      record[threadRecord[name as keyof typeof threadRecord] / 8] = BigInt(value);
    return { record, start, end };
  }

  function addThread(): Thread | undefined {
    const target = targets[process.arch === 'arm64' ? 'neon' : 'avx2'](system.api);
    loop ??= mapCode(calls, target.writeThreadLoop())!.address;
    const thread = (spare ??= createRecord());
    if (!calls.createThread(loop, calls.addressOf(thread.record))) return undefined;
    spare = undefined;
    threads.push(thread);
    return thread;
  }

  return (entry, argument) => {
    // The same list goes to the same thread each time, whose core has its data in the cache.
    const thread = threads.find((each) => !busy.has(each)) ?? addThread();
    if (thread === undefined) return undefined;
    busy.add(thread);
    thread.record[threadRecord.entry / 8] = BigInt(entry);
    thread.record[threadRecord.argument / 8] = BigInt(argument);
    semaphores.post(thread.start);
    return () => {
      // A signal may end the wait.
      while (semaphores.wait(thread.end) !== 0);
      busy.delete(thread);
    };
  };
}
