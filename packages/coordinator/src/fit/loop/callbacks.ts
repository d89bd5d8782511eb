/** Calls the callbacks of a script as TF.js does, and notes which of them use the weights. */
import type { LayersModel, Tf } from '@lockstep/shared';
import type { WeightWatch } from '../script/weight-watch.ts';
import { watchState } from './callback-state.ts';

type Callback = InstanceType<Tf['CustomCallback']>;
type Hook = Extract<keyof Callback, `on${string}`>;
export type Logs = Record<string, number>;

export interface CallbackArgs {
  readonly callbacks?: unknown;
  readonly yieldEvery?: ConstructorParameters<Tf['CustomCallback']>[1];
}

/** What every callback of TF.js has. Anything else is a set of some hooks. */
const methods = [
  'setParams',
  'setModel',
  'onTrainBegin',
  'onTrainEnd',
  'onEpochBegin',
  'onEpochEnd',
  'onBatchBegin',
  'onBatchEnd',
] as const;

/** Whether a callback does anything before or after a batch. */
function needsBatches(tf: Tf, callback: Callback): boolean {
  const hasOwn = (base: Pick<Callback, Hook>): boolean =>
    callback.onBatchBegin !== base.onBatchBegin || callback.onBatchEnd !== base.onBatchEnd;
  if (hasOwn(tf.CustomCallback.prototype)) return hasOwn(tf.History.prototype);
  return ['batchBegin', 'batchEnd', 'yield'].some((name) => Reflect.get(callback, name));
}

export type Callbacks = ReturnType<typeof createCallbacks>;

export function createCallbacks(
  tf: Tf,
  model: LayersModel,
  args: CallbackArgs,
  params: object,
  watch: WeightWatch,
  isResumable: boolean,
) {
  const given = [args.callbacks ?? []].flat() as Partial<Callback>[];
  const all = given.map((each) =>
    methods.every((name) => typeof each[name] === 'function')
      ? (each as Callback)
      : new tf.CustomCallback(each as never, args.yieldEvery),
  );
  for (const callback of all) {
    callback.setParams(params as never);
    callback.setModel(model);
  }
  const usingWeights = new Set<number>();
  const keepingWeights = new Set<number>();
  return {
    count: all.length,
    needsBatches: all.some((callback) => needsBatches(tf, callback)),
    /** The positions of the callbacks that have used the weights. */
    usingWeights,
    /** Those of them that have kept a clone of a weight, or remember their best epoch. */
    keepingWeights,
    /** Calls a hook of every callback but those at the positions `skipped`. */
    async call(
      hook: Hook,
      args: readonly (number | Logs)[],
      skipped?: ReadonlySet<number>,
    ): Promise<void> {
      for (const [index, callback] of all.entries()) {
        if (skipped?.has(index) === true) continue;
        const before = watch.uses();
        const run = () => (callback[hook] as (...args: unknown[]) => Promise<void>)(...args);
        const isWatched = isResumable && hook === 'onEpochEnd';
        const remembers = isWatched
          ? watchState(given[index]!, Object.values(args[1]!))
          : undefined;
        const keeps = isWatched ? await watch.keepsClone(run) : await run();
        if (watch.uses() === before) continue;
        usingWeights.add(index);
        if (keeps === true || remembers?.() === true) keepingWeights.add(index);
      }
    },
  };
}
