/** Tar archives, plain or with gzip, read by node-tar as a stream. */
import { copyFileSync, createReadStream, mkdirSync, statSync } from 'node:fs';
import { dirname, posix } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { createGunzip } from 'node:zlib';
import type { ReadEntry } from 'tar';
import type { Target } from './target.ts';

export async function unpackTar(path: string, target: Target): Promise<void> {
  const { Parser } = await import('tar/parse');
  const links: [name: string, to: string][] = [];
  let failure: Error | undefined = undefined;
  let hasEnded: boolean = false;
  // Errors must not pass through the parser's events.
  const guarded = (work: () => void): void => {
    try {
      if (failure === undefined) work();
    } catch (error) {
      failure = error as Error;
    }
  };
  const begin = (entry: ReadEntry): void => {
    const { path: name, type, linkpath = '' } = entry;
    target.pathOf(name);
    target.reserve(entry.size);
    if (type === 'Link' || type === 'SymbolicLink')
      links.push([
        name,
        type === 'Link' || posix.isAbsolute(linkpath)
          ? linkpath
          : posix.join(posix.dirname(name), linkpath),
      ]);
    if (!type.endsWith('File')) return;
    target.begin(name);
    entry.on('data', (bytes) => guarded(() => target.write(bytes)));
  };
  const parser = new Parser({ strict: true, brotli: false, zstd: false });
  parser.on('entry', (entry: ReadEntry) => {
    guarded(() => begin(entry));
    entry.resume();
  });
  parser.on('ignoredEntry', (entry: ReadEntry) => guarded(() => target.reserve(entry.size)));
  parser.on('error', (error: Error) => (failure ??= error));
  parser.on('eof', () => (hasEnded = true));
  const parse = async (source: AsyncIterable<Buffer>): Promise<void> => {
    for await (const bytes of source) {
      // What follows the end is read for gzip's checksum alone.
      if (hasEnded) target.reserve(bytes.length);
      else parser.write(bytes);
      if (failure !== undefined) return;
    }
  };
  const file = createReadStream(path, { highWaterMark: 2 ** 20 });
  await (
    /gz$/i.test(path)
      ? pipeline(file, createGunzip({ chunkSize: 2 ** 18 }), parse)
      : pipeline(file, parse)
  ).catch((error: Error) => (failure ??= error));
  if (failure !== undefined) throw failure;
  if (!hasEnded) throw new Error('the archive is truncated');
  for (const [name, to] of links) copyLinked(target, name, to);
}

/** Links become copies, so that nothing in the cache leads outside of it. */
function copyLinked(target: Target, name: string, to: string): void {
  const facts = statSync(target.pathOf(to), { throwIfNoEntry: false });
  if (facts?.isFile() !== true)
    throw new Error(`${name} is a link to ${to}, which is not a file in the archive`);
  target.reserve(facts.size);
  mkdirSync(dirname(target.pathOf(name)), { recursive: true });
  copyFileSync(target.pathOf(to), target.pathOf(name));
}
