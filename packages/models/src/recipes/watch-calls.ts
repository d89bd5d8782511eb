/**
 * Notices when a user's code reads or leaves state by a call: random numbers, the clock, and
 * tensors that it keeps. The calls still do what they did. Both `fit` and workers watch with this.
 */
import type { Tensor, Tf } from '@lockstep/shared';
import { followLiterals } from '../inference/literals.ts';
import { wrapMethod } from './wrap-method.ts';

export interface StatefulCall {
  /** `operation`: one of TF.js that draws random numbers without a seed. */
  readonly kind: 'random' | 'operation' | 'clock' | 'keep';
  /** The function as the user writes it, such as `Math.random`. */
  readonly name: string;
  /** The lines of the stack trace, from the function's caller outwards. */
  readonly frames: readonly string[];
}

type Method = (...args: never[]) => unknown;

/** The most stack traces of one function: a loss may draw a number for each pixel. */
const mostTraces = 50;

/** The name of the operation of TF.js that is running, if one is. */
function runningOperation(tf: Tf): string | undefined {
  const scope = tf.engine().state.activeScope as { readonly name: string } | null;
  return scope?.name.endsWith(tf.OP_SCOPE_SUFFIX) === true
    ? scope.name.slice(0, -tf.OP_SCOPE_SUFFIX.length)
    : undefined;
}

/** Returns a function that gives the frames outside of `callee`. They are formatted only then. */
function captureFrames(callee: Method): () => string[] {
  const trace: { stack?: string } = {};
  Error.captureStackTrace(trace, callee);
  return () => (trace.stack ?? '').split('\n').slice(1);
}

/**
 * Calls `onCall` before each call of a method or a class, with the function that stands between
 * the caller and it. Returns the function that ends this.
 */
function intercept(
  owner: object,
  key: string,
  onCall: (callee: Method, args: readonly unknown[]) => void,
): () => void {
  const apply = (target: Method, self: unknown, args: unknown[]): unknown => {
    onCall(apply, args);
    return Reflect.apply(target, self, args);
  };
  const construct = (target: Method, args: unknown[], subclass: Method): object => {
    onCall(construct, args);
    return Reflect.construct(target, args, subclass) as object;
  };
  return wrapMethod(owner, key, (former) => new Proxy(former, { apply, construct }));
}

/** Runs synchronous code, and then tells `notice` of each such call, also if the code throws. */
export function watchCalls<Result>(
  tf: Tf,
  run: () => Result,
  notice: (call: StatefulCall) => void,
): Result {
  const calls: (Omit<StatefulCall, 'frames'> & { frames(): string[]; tensor?: Tensor })[] = [];
  const counts = new Map<string, number>();
  const note = (kind: StatefulCall['kind'], name: string, callee: Method): void => {
    counts.set(name, (counts.get(name) ?? 0) + 1);
    if (counts.get(name)! <= mostTraces) calls.push({ kind, name, frames: captureFrames(callee) });
  };
  const watch = (kind: StatefulCall['kind'], name: string, owner: object, key: string) =>
    intercept(owner, key, (callee) => note(kind, name, callee));
  let isSaving = false;
  const literals = followLiterals(tf);
  const restorers = [
    literals.end,
    intercept(Math, 'random', (callee) => {
      const operation = runningOperation(tf);
      if (operation === undefined) note('random', 'Math.random', callee);
      else note('operation', `tf.${operation}`, callee);
    }),
    watch('random', 'crypto.getRandomValues', crypto, 'getRandomValues'),
    watch('clock', 'Date.now', Date, 'now'),
    watch('clock', 'performance.now', performance, 'now'),
    watch('clock', 'process.hrtime.bigint', process.hrtime, 'bigint'),
    watch('clock', 'process.hrtime', process, 'hrtime'),
    intercept(globalThis, 'Date', (callee, args) => {
      if (args.length === 0) note('clock', 'new Date', callee);
    }),
    // Operations and custom gradients keep tensors for the backward pass, thousands in a recurrent
    // layer. The engine clones each of these first, and no others.
    intercept(tf.engine(), 'clone', () => (isSaving = true)),
    intercept(tf.engine(), 'keep', (callee, [tensor]) => {
      const isSaved = isSaving;
      isSaving = false;
      if (isSaved || runningOperation(tf) !== undefined) return;
      const frames = captureFrames(callee);
      // The first frame is `tf.keep` itself.
      calls.push({
        kind: 'keep',
        name: 'tf.keep',
        frames: () => frames().slice(1),
        tensor: tensor as Tensor,
      });
    }),
  ];
  try {
    return run();
  } finally {
    for (const restore of restorers.toReversed()) restore();
    for (const { tensor, ...call } of calls)
      if (tensor === undefined || !(tensor.isDisposed || literals.has(tensor)))
        notice({ kind: call.kind, name: call.name, frames: call.frames() });
  }
}
