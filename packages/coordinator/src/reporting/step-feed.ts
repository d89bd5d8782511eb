/** The steps of a run for one reader in the same program. */

/**
 * Most steps that wait for a slow reader. Older ones are dropped, so that training does not wait.
 */
export const maximumWaiting = 1024;

/**
 * Makes the iterator that a program reads the steps of its run from. After the last step it returns
 * or throws, as `ended` does.
 */
export function createStepFeed<T>(ended: Promise<unknown>) {
  const waiting: T[] = [];
  let wake = (): void => {};
  let isOver = false;
  const over = (): void => {
    isOver = true;
    wake();
  };
  ended.then(over, over);

  async function* read(): AsyncGenerator<T, void, undefined> {
    for (;;) {
      for (let next = waiting.shift(); next !== undefined; next = waiting.shift()) yield next;
      if (isOver) return void (await ended);
      await new Promise<void>((resolve) => (wake = resolve));
    }
  }

  const reader = read();
  return {
    push(stats: T): void {
      if (waiting.length === maximumWaiting) waiting.shift();
      waiting.push(stats);
      wake();
    },
    [Symbol.asyncIterator]: () => reader,
  };
}
