/** Returns the value for a key, which it makes if it has none. Keys are compared as JSON. */
export type BoundedCache<Value> = (key: object, make: () => Value) => Value;

/** Beyond `limit` values, the oldest is dropped. */
export function createBoundedCache<Value>(limit: number): BoundedCache<Value> {
  const values = new Map<string, Value>();
  return (key, make) => {
    const text = JSON.stringify(key);
    if (!values.has(text)) {
      if (values.size === limit) values.delete(values.keys().next().value!);
      values.set(text, make());
    }
    return values.get(text)!;
  };
}
