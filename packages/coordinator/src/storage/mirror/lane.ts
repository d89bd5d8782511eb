/** Runs `work` in the background, one at a time. Requests that come meanwhile are served together. */
export function createLane(work: () => Promise<void>, failed: (error: Error) => void) {
  let running: Promise<void> | undefined;
  let isBehind = false;
  async function catchUp(): Promise<void> {
    while (isBehind) {
      isBehind = false;
      await work().catch(failed);
    }
    running = undefined;
  }
  return {
    run(): void {
      isBehind = true;
      running ??= catchUp();
    },
    settled: async (): Promise<void> => running,
    /** Drops the requests that wait, and resolves when the work under way has ended. */
    async stop(): Promise<void> {
      isBehind = false;
      await running;
    },
  };
}
