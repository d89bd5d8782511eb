/**
 * The functions of node:fs that the programs use, on the simulated disk. An asynchronous call that
 * changes something takes effect a moment later, or never if its process dies before. So a kill or
 * a power loss may come between any two of them.
 */
import { constants } from 'node:fs';
import { basename, dirname, sep } from 'node:path';
import { Readable } from 'node:stream';
import type { Process } from '../clock.ts';
import type { Random } from '../random.ts';
import type { Trace } from '../trace.ts';
import { type Descriptors, type OpenFile, systemError } from './descriptors.ts';
import { contentOf, type Disk, entriesOf, type Entry, type File, type Folder } from './disk.ts';
import { processesPath } from './memory.ts';

type Content = Uint8Array | string;
type Encoding = BufferEncoding | { readonly encoding?: BufferEncoding } | undefined;

/** The synchronous calls, which the asynchronous ones are made of. */
export function createFileCalls(disk: Disk, descriptors: Descriptors) {
  function find(path: string): Entry {
    const entry = disk.find(path);
    if (entry === undefined) throw systemError('ENOENT', path);
    return entry;
  }
  const folderOf = (path: string): Folder => find(dirname(path)) as Folder;
  function failIfBroken(path: string): void {
    if (disk.failure !== undefined) throw systemError(disk.failure, path);
  }
  function add<Added extends Entry>(path: string, entry: Added): Added {
    if (disk.find(path) !== undefined) throw systemError('EEXIST', path);
    const folder = folderOf(path);
    failIfBroken(path);
    disk.link(folder, { [basename(path)]: entry });
    return entry;
  }
  const opened = (name: string, entry: Entry): OpenFile => ({
    kind: entry.kind,
    name,
    content: () => contentOf(entry) ?? new Uint8Array(),
    write(bytes, position = contentOf(entry)!.length) {
      // A write that fails has done half of its work.
      const taken = disk.failure === undefined ? bytes : bytes.subarray(0, bytes.length >> 1);
      const file = entry as File;
      disk.write(file, Math.max(file.bytes.length, position + taken.length), taken, position);
      failIfBroken(name);
    },
  });
  function resolve(path: string | number): OpenFile | undefined {
    if (typeof path === 'number') return descriptors.get(path);
    if (path.startsWith(processesPath)) {
      const [pid, descriptor] = path.split(sep).slice(-2).map(Number) as [number, number];
      return descriptors.findOfOther(pid, descriptor);
    }
    const entry = disk.find(path);
    return entry && opened(path, entry);
  }
  function open(path: string | number, flags: string | number = 'r'): OpenFile {
    const text = typeof flags === 'string' ? flags : flags & constants.O_CREAT ? 'a' : 'r';
    if (typeof path === 'string' && text[0] !== 'r') {
      const found = text.includes('x') ? undefined : (disk.find(path) as File | undefined);
      const file = found ?? add(path, disk.createFile());
      if (text[0] === 'w') disk.write(file, 0);
    }
    const file = resolve(path);
    if (file === undefined) throw systemError('ENOENT', `${path}`);
    return file;
  }
  function statSync(path: string | number, options?: { readonly throwIfNoEntry?: boolean }) {
    const file = options?.throwIfNoEntry === false ? resolve(path) : open(path);
    const ino = typeof path === 'string' ? disk.find(path)?.inode : 0;
    const owner = { uid: process.getuid?.(), dev: 1, mtimeMs: 0, ctimeMs: 0 };
    return file && { ...typeOf(file), ...owner, ino, size: file.content().length };
  }
  return {
    statSync,
    lstatSync: statSync,
    fstatSync: statSync,
    existsSync: (path: string): boolean => disk.find(path) !== undefined,
    accessSync: (path: string): void => void find(path),
    realpathSync: (path: string): string => (find(path), path),
    statfsSync: () => ({ bsize: 4096, blocks: 2 ** 30, bavail: 2 ** 29 }),
    readdirSync(path: string, options?: { readonly withFileTypes?: boolean }) {
      const entries = [...entriesOf(find(path))];
      return options?.withFileTypes === true
        ? entries.map(([name, entry]) => ({ name, ...typeOf(entry) }))
        : entries.map(([name]) => name);
    },
    openSync: (path: string, flags?: string | number): number =>
      descriptors.open(open(path, flags)),
    closeSync: descriptors.close,
    readSync(descriptor: number, into: ArrayBufferView, start: number, length: number, at = 0) {
      const bytes = open(descriptor)
        .content()
        .subarray(at, at + length);
      bytesOf(into).set(bytes, start);
      return bytes.length;
    },
    writeSync(descriptor: number, given: ArrayBufferView | string, ...place: number[]): number {
      const [start = 0, length = Infinity, position] =
        typeof given === 'string' ? [0, Infinity, place[0]] : place;
      const bytes = bytesOf(given).subarray(start, start + length);
      open(descriptor).write(bytes, position);
      return bytes.length;
    },
    readFileSync(path: string | number, how?: Encoding): Content {
      const encoding = typeof how === 'string' ? how : how?.encoding;
      const bytes = Buffer.from(new Uint8Array(open(path).content()).buffer);
      return encoding === undefined ? bytes : bytes.toString(encoding);
    },
    writeFileSync(path: string | number, content: Content, how?: { readonly flag?: string }): void {
      open(path, how?.flag ?? 'w').write(
        bytesOf(content),
        typeof path === 'number' ? undefined : 0,
      );
    },
    createReadStream(path: string, { start = 0 } = {}): Readable {
      const read = function* (): Generator<Buffer> {
        yield Buffer.from(open(path).content().subarray(start));
      };
      return Readable.from(read());
    },
    truncateSync: (path: string, length: number): void => disk.write(find(path) as File, length),
    mkdirSync: (path: string): void => void add(path, disk.createFolder()),
    mkdtempSync: (prefix: string): string => {
      const path = `${prefix}${disk.changes}`;
      return (add(path, disk.createFolder()), path);
    },
    linkSync: (from: string, to: string): void => void add(to, find(from)),
    renameSync(from: string, to: string): void {
      const entry = find(from);
      if (entriesOf(disk.find(to)).size > 0) throw systemError('ENOTEMPTY', to);
      if (dirname(from) !== dirname(to)) throw systemError('EXDEV', to);
      disk.link(folderOf(from), { [basename(from)]: undefined, [basename(to)]: entry });
    },
    rmSync(path: string, options?: { readonly force?: boolean }): void {
      if (disk.find(path) !== undefined) disk.link(folderOf(path), { [basename(path)]: undefined });
      else if (options?.force !== true) throw systemError('ENOENT', path);
    },
    rmdirSync(path: string): void {
      if (entriesOf(find(path)).size > 0) throw systemError('ENOTEMPTY', path);
      disk.link(folderOf(path), { [basename(path)]: undefined });
    },
  };
}

interface Surroundings {
  readonly disk: Disk;
  readonly running: () => Process;
  readonly random: Random;
  readonly trace: Trace;
}

/** The functions of node:fs/promises. */
export function createAsyncFileCalls(
  calls: ReturnType<typeof createFileCalls>,
  { disk, running, random, trace }: Surroundings,
) {
  async function later<T>(what: string, work: () => T, mostMs = 1): Promise<T> {
    await new Promise<void>((resolve) => running().clock.after(random.below(mostMs + 1), resolve));
    trace.note(`disk: ${what}${disk.failure === undefined ? '' : `, during ${disk.failure}`}`);
    return work();
  }
  const reading =
    <Given extends unknown[], T>(call: (...given: Given) => T) =>
    async (...given: Given): Promise<T> =>
      call(...given);
  const changing =
    <Rest extends unknown[], T>(verb: string, call: (path: string, ...rest: Rest) => T) =>
    (path: string, ...rest: Rest): Promise<T> =>
      later(`${verb} ${path}`, () => call(path, ...rest));

  function createHandle(path: string, flags?: string | number): object {
    const descriptor = calls.openSync(path, flags);
    const entry = disk.find(path)!;
    function flush(): void {
      if (disk.failure === 'EIO') throw systemError('EIO', path);
      disk.flush(entry);
    }
    const sync = (): Promise<void> => later(`flush ${path}`, flush, disk.flushMs);
    return {
      sync,
      datasync: sync,
      stat: async () => calls.fstatSync(descriptor),
      read: async (into: Uint8Array, start: number, length: number, position: number) => ({
        bytesRead: calls.readSync(descriptor, into, start, length, position),
      }),
      // The bytes are read when they are written: nobody may change them before.
      write: (bytes: Uint8Array, ...place: number[]) =>
        later(`write ${path}`, () => ({
          bytesWritten: calls.writeSync(descriptor, bytes, ...place),
        })),
      truncate: (length: number) => later(`cut ${path}`, () => disk.write(entry as File, length)),
      close: async () => calls.closeSync(descriptor),
    };
  }

  return {
    access: reading(calls.accessSync),
    stat: reading(calls.statSync),
    lstat: reading(calls.statSync),
    statfs: reading(calls.statfsSync),
    realpath: reading(calls.realpathSync),
    readdir: reading(calls.readdirSync),
    readFile: reading(calls.readFileSync),
    open: (path: string, flags?: string | number): Promise<object> =>
      (disk.find(path) === undefined ? changing('create', createHandle) : reading(createHandle))(
        path,
        flags,
      ),
    writeFile: changing('write', calls.writeFileSync),
    truncate: changing('cut', calls.truncateSync),
    mkdir: changing('create', calls.mkdirSync),
    mkdtemp: changing('create', calls.mkdtempSync),
    link: changing('link', calls.linkSync),
    rename: changing('rename', calls.renameSync),
    rm: (path: string, options?: { readonly force?: boolean }): Promise<void> =>
      (disk.find(path) === undefined ? reading(calls.rmSync) : changing('remove', calls.rmSync))(
        path,
        options,
      ),
    rmdir: changing('remove', calls.rmdirSync),
  };
}

const typeOf = ({ kind }: Pick<OpenFile, 'kind'>) => ({
  isFile: (): boolean => kind === 'file',
  isDirectory: (): boolean => kind === 'folder',
  isFIFO: (): boolean => kind === 'pipe',
  isSymbolicLink: (): boolean => false,
});

function bytesOf(given: ArrayBufferView | string): Uint8Array {
  return typeof given === 'string'
    ? Buffer.from(given)
    : new Uint8Array(given.buffer, given.byteOffset, given.byteLength);
}
