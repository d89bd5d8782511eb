/** A cache of compiled things, which take memory until they are closed. */

export type LruCache<Value> = ReturnType<typeof createLruCache<Value>>;

/** Beyond `limit` values, the least recently used one is dropped. `close` gets each dropped value. */
export function createLruCache<Value>(limit: number, close?: (value: Value) => void) {
  /** A map keeps the order of insertion, so the least recently used entry is the first. */
  const values = new Map<string, Value>();
  function drop(key: string): void {
    if (values.has(key)) close?.(values.get(key)!);
    values.delete(key);
  }
  return {
    /** Returns the value for a key, which it makes if it has none. */
    get(key: string, make: () => Value): Value {
      const value = values.has(key) ? values.get(key)! : make();
      values.delete(key);
      values.set(key, value);
      if (values.size > limit) drop(values.keys().next().value!);
      return value;
    },
    drop,
    clear: (): void => values.forEach((_, key) => drop(key)),
  };
}
