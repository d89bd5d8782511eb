/**
 * TF.js's wasm backend numbers its tensors with a counter that only grows, and its kernels take 32 bits
 * of that number. A busy worker would pass them within three days.
 */
import type { Tf } from '@lockstep/shared';

/** Ids stay below this, so that they also fit the signed integers in which some kernels get them. */
export const idLimit = 2 ** 31;

export interface NumberingBackend {
  dataIdNextNumber: number;
  readonly dataIdMap: {
    get(dataId: object): { readonly id: number };
    set(dataId: object, data: { readonly id: number }): void;
    delete(dataId: object): boolean;
  };
}

const repaired = new WeakSet<NumberingBackend>();

/** Makes the counter wrap around, and pass over the ids of tensors that still exist. */
export function recycleTensorIds(tf: Tf): void {
  const backend = tf.findBackend('wasm') as unknown as NumberingBackend;
  if (repaired.has(backend)) return;
  repaired.add(backend);
  const { dataIdMap } = backend;
  const [set, remove] = [dataIdMap.set.bind(dataIdMap), dataIdMap.delete.bind(dataIdMap)];
  const used = new Set<number>();
  dataIdMap.set = (dataId, data) => {
    used.add(data.id);
    set(dataId, data);
  };
  dataIdMap.delete = (dataId) => {
    used.delete(dataIdMap.get(dataId).id);
    return remove(dataId);
  };
  // Earlier ids may belong to tensors that `used` does not know.
  const first = backend.dataIdNextNumber;
  let next = first;
  Object.defineProperty(backend, 'dataIdNextNumber', {
    get: () => next,
    set(wanted: number) {
      next = wanted;
      while (next >= idLimit || used.has(next)) next = next >= idLimit ? first : next + 1;
    },
  });
}
