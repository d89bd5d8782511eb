export type Method = (this: unknown, ...parameters: never[]) => unknown;

/** Replaces a method by one that gets the former. Returns the function that undoes this. */
export function wrapMethod(
  holder: object,
  key: string,
  wrap: (former: Method) => Method,
): () => void {
  const own = Object.getOwnPropertyDescriptor(holder, key);
  const value = wrap(Reflect.get(holder, key) as Method);
  Object.defineProperty(holder, key, { value, configurable: true, writable: true });
  return () =>
    void (own ? Object.defineProperty(holder, key, own) : Reflect.deleteProperty(holder, key));
}
