/**
 * Answers /healthz and /readyz until the run's own server has the port. A thread does it, since
 * code that reads data may hold the main one for minutes.
 */
import { extname } from 'node:path';
import { Worker } from 'node:worker_threads';
import type { Options } from '../../options/option-table.ts';

export type HttpAddress = Pick<Options, 'metricsHost' | 'metricsPort'>;

export interface EarlyHealth {
  /** Answers at this address from now on. Nobody could ask at port 0, so that opens nothing. */
  openAt(address: HttpAddress): Promise<void>;
  /** Frees the port. */
  close(): Promise<void>;
}

export function createEarlyHealth(): EarlyHealth {
  let open: (HttpAddress & { readonly thread: Worker }) | undefined;
  async function close(): Promise<void> {
    await open?.thread.terminate();
    open = undefined;
  }
  return {
    async openAt({ metricsHost, metricsPort }) {
      if (open?.metricsHost === metricsHost && open.metricsPort === metricsPort) return;
      await close();
      if (metricsPort === 0) return;
      // health-thread.ts in the sources, health-thread.js in dist.
      const program = new URL(
        `health-thread${extname(new URL(import.meta.url).pathname)}`,
        import.meta.url,
      );
      const thread = new Worker(program, { workerData: { metricsHost, metricsPort } });
      // The run's own server reports a port that is taken, if the run needs one: a complete run
      // does not.
      thread.on('error', () => {});
      open = { metricsHost, metricsPort, thread };
    },
    close,
  };
}
