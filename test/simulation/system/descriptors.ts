/** The open files of simulated processes. A process's descriptors end with it. */
import assert from 'node:assert/strict';
import type { Process } from '../clock.ts';

/** What a descriptor stands for: a file on the disk, a file in memory, or a pipe. */
export interface OpenFile {
  readonly kind: 'file' | 'folder' | 'pipe';
  /** Says what it is, for messages. */
  readonly name: string;
  content(): Uint8Array;
  /** Without a position, it writes at the end. */
  write(bytes: Uint8Array, position?: number): void;
}

export type Descriptors = ReturnType<typeof createDescriptors>;

/** Lower numbers are those of the real process. */
const firstDescriptor = 2 ** 24;

export const isSimulated = (descriptor: unknown): descriptor is number =>
  typeof descriptor === 'number' && descriptor >= firstDescriptor;

export function createDescriptors(running: () => Process) {
  const table = new Map<number, { readonly owner: Process; readonly file: OpenFile }>();
  // No number is used twice, so that the use of a closed one shows.
  let next = firstDescriptor;
  function get(descriptor: number): OpenFile {
    const { owner, file } = table.get(descriptor) ?? {};
    assert.ok(owner === running(), `${running().name} uses a descriptor that it has not open`);
    return file!;
  }
  return {
    get,
    open(file: OpenFile): number {
      table.set(next, { owner: running(), file });
      return next++;
    },
    close(descriptor: number): void {
      get(descriptor);
      table.delete(descriptor);
    },
    /** What /proc/PID/fd/DESCRIPTOR leads to, for the running process. */
    findOfOther(pid: number, descriptor: number): OpenFile | undefined {
      const { owner, file } = table.get(descriptor) ?? {};
      const isVisible = owner?.pid === pid && owner.host === running().host && owner.isAlive();
      return isVisible ? file : undefined;
    },
    /** The names of the files that a process has open. */
    heldBy: (process: Process): string[] =>
      [...table.values()].filter(({ owner }) => owner === process).map(({ file }) => file.name),
  };
}

/** An error as Node throws it for a system call. */
export function systemError(code: string, path: string): Error {
  // Programs look for missing files all the time, and a stack trace takes long to make.
  return Object.assign(Object.create(Error.prototype) as Error, {
    message: `${code}: ${path}`,
    code,
    errno: -1,
  });
}
