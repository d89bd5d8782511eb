/**
 * Notices when the code of a dataset, such as its generator, acts on the training: it reads what steps
 * change, or changes what they read. Other code of the script counts only if it runs while the
 * dataset waits for something, such as a file, and cannot be told from the dataset's.
 */
// oxlint-disable-next-line no-restricted-imports -- These enable no hook, so `await` stays as fast.
import { AsyncResource, executionAsyncId, executionAsyncResource } from 'node:async_hooks';
import { weightsInOrder } from '@lockstep/models/core';
import type { LayersModel } from '@lockstep/shared';
import { isUnwatched } from '../script/weight-watch.ts';

/** Calls the listeners before a field is read or set. Returns the function that ends this. */
function watchField(
  holder: object,
  name: string,
  onWrite: () => void,
  onRead?: () => void,
): () => void {
  const own = Object.getOwnPropertyDescriptor(holder, name);
  // Models that share a layer may be trained at the same time.
  let value: unknown = own?.value;
  const { get = () => value, set = (next: unknown) => void (value = next) } = own ?? {};
  let isOpen = true;
  const watched = {
    get(): unknown {
      if (isOpen) onRead?.();
      return get.call(holder);
    },
    set(next: unknown): void {
      if (isOpen) onWrite();
      set.call(holder, next);
    },
  };
  Object.defineProperty(holder, name, { ...watched, configurable: true, enumerable: true });
  return () => {
    isOpen = false;
    if (Object.getOwnPropertyDescriptor(holder, name)!.get === watched.get)
      Object.defineProperty(holder, name, own?.get ? own : { value, writable: true });
  };
}

/**
 * Whether the running code is the callback of a timer or a signal that is older than the resource with
 * this id. Node knows that without hooks, which would slow down every `await`.
 */
function isInOlderHandler(asyncId: number): boolean {
  const running = executionAsyncId();
  if (running === 0 || running > asyncId) return false;
  return ['Timeout', 'Signal'].includes(executionAsyncResource().constructor.name);
}

/**
 * `onUse` gets what the dataset is about to do, such as 'changes the optimizer'. Returns the function
 * that ends the watch.
 */
export function watchDataset(
  model: LayersModel,
  isReading: () => boolean,
  onUse: (deed: string) => void,
): () => void {
  const start = new AsyncResource('DatasetWatch').asyncId();
  const telling = (deed: string) => (): void => {
    if (isReading() && !isUnwatched() && !isInOlderHandler(start)) onUse(deed);
  };
  const changesOptimizer = telling('changes the optimizer');
  const closers = [
    // Whatever reads a variable or assigns to it goes through its `dataId`.
    ...weightsInOrder(model).map(({ val, originalName }) => {
      const uses = telling(`uses the weight '${originalName}'`);
      return watchField(val, 'dataId', uses, uses);
    }),
    ...Object.entries(model.optimizer).map(([name, value]) => {
      // Steps leave the settings as they are. `c` is the learning rate of SGD.
      const isState = name === 'iterations_' || (typeof value === 'object' && name !== 'c');
      const onRead = isState ? telling("reads the optimizer's state") : undefined;
      return watchField(model.optimizer, name, changesOptimizer, onRead);
    }),
    watchField(model, 'optimizer_', changesOptimizer),
    watchField(model, 'stopTraining_', telling('sets stopTraining')),
  ];
  return () => closers.forEach((close) => close());
}
