/** Keeps the variants of a pool compiled, so that a loop can turn from one model to another. */
import type { Reason } from '@lockstep/shared';
import type { LocalCompute } from './compute-interface.ts';
import type { Run } from '../core/events.ts';

type Create<Value, Rest extends unknown[]> = (run: Run, ...rest: Rest) => Promise<Value>;

/**
 * Calls `create` once for each variant, and each time for a run that is none. A variant's value is
 * disposed when another takes its index, or when the worker has left the pool for such a run.
 */
export function cacheByVariant<Value, Rest extends unknown[]>(
  create: Create<Value, Rest>,
  dispose: (value: Value) => void = () => {},
): Create<Value, Rest> {
  const cached = new Map<number, { readonly key: string; readonly value: Value }>();
  const evict = (index: number): void => {
    if (cached.has(index)) dispose(cached.get(index)!.value);
    cached.delete(index);
  };
  return async (run, ...rest) => {
    if (run.variant === undefined) {
      for (const index of cached.keys()) evict(index);
      return create(run, ...rest);
    }
    const { index } = run.variant;
    const key = JSON.stringify(run);
    if (cached.get(index)?.key !== key) {
      evict(index);
      cached.set(index, { key, value: await create(run, ...rest) });
    }
    return cached.get(index)!.value;
  };
}

/** Like `create`, but the networks and graphs of a variant outlive `dispose`, for its next turn. */
export function keepVariants<Rest extends unknown[]>(
  create: Create<LocalCompute, Rest>,
): Create<LocalCompute, Rest> {
  const obtain = cacheByVariant(
    async (run, ...rest: Rest) => checkOnce(await create(run, ...rest)),
    (compute) => compute.dispose(),
  );
  return async (run, ...rest) => {
    const compute = await obtain(run, ...rest);
    if (run.variant === undefined) return compute;
    let hasTrained = false;
    return {
      ...compute,
      gradient(job, memory) {
        hasTrained = true;
        return compute.gradient(job, memory);
      },
      workAhead(job) {
        // Until then, the job that is expected is one of the previous variant.
        if (hasTrained) compute.workAhead(job);
      },
      dispose: () => {},
    };
  };
}

/** Remembers the results of the checks that precede a READY, which take as long as several steps. */
function checkOnce(compute: LocalCompute): LocalCompute {
  const { checkReplica } = compute;
  let fingerprint: string | undefined;
  let remark: Reason | undefined;
  let replicaCheck: ReturnType<NonNullable<typeof checkReplica>> | undefined;
  return {
    ...compute,
    async fingerprint(warn) {
      fingerprint ??= await compute.fingerprint((given) => (remark = given));
      if (remark !== undefined) warn?.(remark);
      return fingerprint;
    },
    ...(checkReplica && { checkReplica: (warn) => (replicaCheck ??= checkReplica(warn)) }),
  };
}
