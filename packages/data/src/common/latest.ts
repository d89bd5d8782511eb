/**
 * Creates a cache of the latest result, which lasts as long as that result is in use: a run opens
 * its data several times. Keys are compared as JSON.
 */
export function cacheLatest<T extends object>(): (
  key: unknown,
  compute: () => Promise<T>,
) => Promise<T> {
  let latest: { readonly json: string; readonly result: WeakRef<T> } | undefined;
  return async (key, compute) => {
    const json = JSON.stringify(key);
    const result = (latest?.json === json ? latest.result.deref() : undefined) ?? (await compute());
    latest = { json, result: new WeakRef(result) };
    return result;
  };
}
