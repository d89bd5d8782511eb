/**
 * Keeps signals out of TensorFlow.
 *
 * oneDNN up to 3.11, which TensorFlow 2.21 contains, has matrix products that point the stack
 * register into the heap while they run (uxlfoundation/oneDNN#4845). A signal that arrives
 * meanwhile has its frame and its handler's stack written over whatever lies there, and the process
 * aborts soon after ("corrupted size vs. prev_size") or goes on with damaged memory. Any handler
 * will do: Node's sampling profiler, Ctrl-C, a terminal that changes its size. Processors without
 * AVX-512 take those products by default.
 *
 * So signals wait while a call is inside TensorFlow, and TensorFlow's threads, which inherit the
 * mask of the thread that starts them, never receive any. Only Linux needs that: Windows has no
 * signals, and TensorFlow for macOS has no oneDNN.
 */
import { constants } from 'node:os';
import { loadKoffi, system } from '@lockstep/shared';

/** Calls a function while signals wait. */
export type SignalGuard = <Result>(call: () => Result) => Result;

/** Signals that report a fault of the thread itself. Blocking those would hide the fault. */
const faults = ['SIGABRT', 'SIGBUS', 'SIGFPE', 'SIGILL', 'SIGSEGV', 'SIGSYS', 'SIGTRAP'] as const;
const SIG_BLOCK = 0;
const SIG_SETMASK = 2;
/** sizeof(sigset_t) in glibc. */
const signalSetBytes = 128;

export function createSignalGuard(): SignalGuard {
  if (!system.isLinux) return (call) => call();
  const koffi = loadKoffi()!;
  const libc = koffi.load(null);
  const setMask = libc.func('int pthread_sigmask(int, const void *, void *)');
  const waiting = koffi.alloc('uint8_t', signalSetBytes) as bigint;
  const before = koffi.alloc('uint8_t', signalSetBytes) as bigint;
  libc.func('int sigfillset(void *)')(waiting);
  const leaveOut = libc.func('int sigdelset(void *, int)');
  for (const name of faults) leaveOut(waiting, constants.signals[name]);
  let isInside = false;
  return (call) => {
    if (isInside) return call();
    setMask(SIG_BLOCK, waiting, before);
    isInside = true;
    try {
      return call();
    } finally {
      isInside = false;
      setMask(SIG_SETMASK, before, null);
    }
  };
}
