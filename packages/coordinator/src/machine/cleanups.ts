/** A stack of clean-ups, like Python's ExitStack: what was opened last is closed first. */
export class Cleanups {
  private readonly stack: (() => unknown)[] = [];

  defer(...cleanups: readonly (() => unknown)[]): void {
    this.stack.push(...cleanups);
  }

  /** Runs each clean-up once, also after one has failed. Then throws the first error. */
  async close(): Promise<void> {
    const errors: unknown[] = [];
    for (const cleanup of this.stack.splice(0).toReversed()) {
      try {
        await cleanup();
      } catch (error) {
        errors.push(error);
      }
    }
    if (errors.length > 0) throw errors[0];
  }

  /** Cleans up after `error`, and throws that rather than an error of a clean-up. */
  async fail(error: unknown): Promise<never> {
    await this.close().catch(() => {});
    throw error;
  }
}

/** Does some work, and then the clean-ups that it has deferred, however it has ended. */
export async function withCleanups<T>(work: (cleanups: Cleanups) => Promise<T>): Promise<T> {
  const cleanups = new Cleanups();
  const result = await work(cleanups).catch((error: unknown) => cleanups.fail(error));
  await cleanups.close();
  return result;
}
