/**
 * Long work on flats as a generator: where it yields, the process can handle other events. That
 * depends on lengths alone.
 */
export type Chunked<T> = Generator<undefined, T, undefined>;

/** Elements in a part of long work: a few milliseconds' worth, and whole blocks of the kernels. */
export const partLength = 2 ** 20;

/**
 * Calls `work` for each part of a long array, from element `start` to `end`. Parts begin at
 * multiples of `partLength`.
 */
export function* inParts(
  length: number,
  work: (start: number, end: number) => void,
): Chunked<void> {
  for (let start = 0; start < length; start += partLength) {
    if (start > 0) yield;
    work(start, Math.min(length, start + partLength));
  }
}

/** Wraps a known value as long work that is done. */
// oxlint-disable-next-line require-yield -- the value is there without a pause.
export function* ready<T>(value: T): Chunked<T> {
  return value;
}

/** Does long work without pauses, and returns its result. */
export function atOnce<T>(work: Chunked<T>): T {
  for (;;) {
    const { done, value } = work.next();
    if (done === true) return value;
  }
}

/** Does long work: the first part now, and each further one when `pause` calls back. */
export function withPauses(work: Chunked<void>, pause: (goOn: () => void) => void): void {
  const goOn = (): void => {
    if (work.next().done !== true) pause(goOn);
  };
  goOn();
}

/** Does long work as `withPauses`, and returns a promise of its result. */
export function inTurns<T>(work: Chunked<T>, pause: (goOn: () => void) => void): Promise<T> {
  return new Promise((resolve, reject) => {
    const goOn = (): void => {
      try {
        const { done, value } = work.next();
        if (done === true) resolve(value);
        else pause(goOn);
      } catch (error) {
        reject(error);
      }
    };
    goOn();
  });
}
