import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { createReadStream } from 'node:fs';
import { Worker } from 'node:worker_threads';

/** The program of the thread. It reads files in pieces that fit into the processor's cache. */
const hashing = `
  import { createHash } from 'node:crypto';
  import { closeSync, openSync, readSync } from 'node:fs';
  import { parentPort, workerData } from 'node:worker_threads';
  const piece = Buffer.alloc(2 ** 17);
  parentPort.postMessage(workerData.map((path) => {
    const hash = createHash('sha256');
    const file = openSync(path);
    for (let count; (count = readSync(file, piece)) > 0;) hash.update(piece.subarray(0, count));
    closeSync(file);
    return hash.digest('hex');
  }));`;

/**
 * The SHA-256 of each file. A thread computes them, or this one if that fails: 300 MB would block
 * the event loop for a round.
 */
export async function sha256OfFiles(
  paths: readonly string[],
  program = hashing,
): Promise<readonly string[]> {
  const found = await inThread(paths, program).catch(() => undefined);
  if (found !== undefined) return found;
  const hashes: string[] = [];
  for (const path of paths) {
    const hash = createHash('sha256');
    for await (const piece of createReadStream(path)) hash.update(piece as Uint8Array);
    hashes.push(hash.digest('hex'));
  }
  return hashes;
}

async function inThread(
  paths: readonly string[],
  program: string,
): Promise<readonly string[] | undefined> {
  // Without `execArgv`, modules that a person preloads for the program would run in the thread too.
  const thread = new Worker(new URL(`data:text/javascript,${encodeURIComponent(program)}`), {
    workerData: paths,
    execArgv: [],
  });
  const exit = once(thread, 'exit').then(() => undefined);
  const [hashes] = ((await Promise.race([once(thread, 'message'), exit])) ?? []) as [string[]?];
  return hashes;
}
