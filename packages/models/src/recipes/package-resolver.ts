/**
 * Finds the files of imported packages, on a thread: Node 20 to 24 need a flag for
 * `import.meta.resolve` with an importing module.
 */
import { once } from 'node:events';
import { Worker } from 'node:worker_threads';

const program = `
  import { parentPort } from 'node:worker_threads';
  parentPort.on('message', ([specifier, importer]) => {
    try {
      parentPort.postMessage({ url: import.meta.resolve(specifier, importer) });
    } catch (error) {
      parentPort.postMessage({ problem: error.message });
    }
  });`;

export class PackageResolver {
  #thread: Worker | undefined;

  /**
   * Finds the URL of the file that an import means. One call at a time. `importer` is the URL of
   * the importing module.
   */
  async resolve(
    specifier: string,
    importer: string,
  ): Promise<{ readonly url: string } | { readonly problem: string }> {
    this.#thread ??= new Worker(new URL(`data:text/javascript,${encodeURIComponent(program)}`), {
      execArgv: ['--experimental-import-meta-resolve', '--no-warnings'],
    });
    const answer = once(this.#thread, 'message');
    this.#thread.postMessage([specifier, importer]);
    return ((await answer) as [{ readonly url: string }])[0];
  }

  async close(): Promise<void> {
    await this.#thread?.terminate();
  }
}
