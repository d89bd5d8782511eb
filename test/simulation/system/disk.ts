/**
 * A disk with a page cache. It promises no more than POSIX does: a file's content survives a power
 * loss once the file is flushed (fsync), and its name once its folder is.
 */
import { resolve, sep } from 'node:path';
import type { Random } from '../random.ts';

export interface File {
  readonly kind: 'file';
  readonly inode: number;
  /** Replaced by each write, and never changed in place. */
  bytes: Buffer;
  flushed: Buffer;
}

export interface Folder {
  readonly kind: 'folder';
  readonly inode: number;
  /** Its entries when it was last flushed, and after each change since. */
  versions: ReadonlyMap<string, Entry>[];
}

export type Entry = File | Folder;
/** `cached`: what programs see. `flushed`: the least that a power loss leaves. */
export type View = 'cached' | 'flushed';
export type Disk = ReturnType<typeof createDisk>;

/** The path at which the disk is mounted. */
export const mountPoint = resolve('/simulated');
export const usualFlushMs = 5;

export function createDisk() {
  let inodes = 0;
  const createFolder = (): Folder => ({ kind: 'folder', inode: ++inodes, versions: [new Map()] });
  const root = createFolder();
  const disk = {
    /** The longest time that a flush takes. */
    flushMs: usualFlushMs,
    /** The error with which writes fail; undefined: none. */
    failure: undefined as 'ENOSPC' | 'EIO' | undefined,
    /** Rises with every change. */
    changes: 0,
    createFolder,
    createFile: (): File => ({
      kind: 'file',
      inode: ++inodes,
      bytes: Buffer.alloc(0),
      flushed: Buffer.alloc(0),
    }),
    find(path: string, view: View = 'cached'): Entry | undefined {
      let entry: Entry | undefined = root;
      for (const name of path.slice(mountPoint.length).split(sep))
        if (name !== '') entry = entriesOf(entry, view).get(name);
      return entry;
    },
    /** Sets entries of a folder in one atomic change. Undefined removes one. */
    link(folder: Folder, changed: Readonly<Record<string, Entry | undefined>>): void {
      const entries = new Map(entriesOf(folder));
      for (const [name, entry] of Object.entries(changed))
        if (entry === undefined) entries.delete(name);
        else entries.set(name, entry);
      folder.versions.push(entries);
      disk.changes += 1;
    },
    /** Gives a file this length, with zeros at its end if it grows, and puts `bytes` at `position`. */
    write(file: File, length: number, bytes: Uint8Array = new Uint8Array(), position = 0): void {
      const next = Buffer.alloc(length);
      file.bytes.copy(next);
      next.set(bytes, position);
      file.bytes = next;
      disk.changes += 1;
    },
    flush(entry: Entry): void {
      if (entry.kind === 'file') entry.flushed = entry.bytes;
      else entry.versions = entry.versions.slice(-1);
      disk.changes += 1;
    },
    /** Flushes everything, as the kernel does by itself after a while. */
    writeBack(entry: Entry = root): void {
      for (const inside of entriesOf(entry).values()) disk.writeBack(inside);
      disk.flush(entry);
    },
    /** Each file and folder keeps all, a part or nothing of what was not flushed. */
    losePower(random: Random, entry: Entry = root): void {
      if (entry.kind === 'file') {
        const { bytes, flushed } = entry;
        const isAppended = bytes.subarray(0, flushed.length).equals(flushed);
        const part = isAppended
          ? [bytes.subarray(0, random.between(flushed.length, bytes.length))]
          : [];
        entry.bytes = random.pick([flushed, bytes, ...part]);
      } else {
        entry.versions = [random.pick([entry.versions[0]!, random.pick(entry.versions)])];
        for (const inside of entriesOf(entry).values()) disk.losePower(random, inside);
      }
      disk.flush(entry);
    },
  };
  return disk;
}

const none: ReadonlyMap<string, Entry> = new Map();

/** The entries of a folder; none for anything else. */
export function entriesOf(entry: Entry | undefined, view: View = 'cached'): typeof none {
  return entry?.kind === 'folder' ? entry.versions.at(view === 'cached' ? -1 : 0)! : none;
}

/** The content of a file; undefined for anything else. */
export function contentOf(entry: Entry | undefined, view: View = 'cached'): Buffer | undefined {
  return entry?.kind === 'file' ? entry[view === 'cached' ? 'bytes' : 'flushed'] : undefined;
}

/** The files below a folder, by their paths in it. */
export function filesBelow(folder: Entry | undefined, view: View): Map<string, Buffer> {
  return new Map(
    [...entriesOf(folder, view)].flatMap(([name, entry]): [string, Buffer][] =>
      entry.kind === 'file'
        ? [[name, contentOf(entry, view)!]]
        : [...filesBelow(entry, view)].map(([path, bytes]) => [`${name}/${path}`, bytes]),
    ),
  );
}
