import { loadKoffi, system } from '@lockstep/shared';

/** From <sched.h>. */
const SCHED_BATCH = 3;

/**
 * Tells Linux that this thread computes, and need not run the moment it is woken. Its share of the
 * processor stays. Otherwise the first worker that a coordinator wakes may take its core, before it has
 * woken the others. Where the system refuses, nothing changes.
 */
export function takeBatchPolicy(): void {
  if (!system.isLinux) return;
  const library = loadKoffi()?.load(null);
  const isNormal = library?.func('int sched_getscheduler(int)')(0) === 0;
  if (isNormal)
    library.func('int sched_setscheduler(int, int, void *)')(0, SCHED_BATCH, new Int32Array(8));
}
