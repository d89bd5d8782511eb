/**
 * Files in memory and pipes, as Linux has them (`memory-file-linux.ts`). The real regions, carriers
 * and mailboxes work on them. A pipe wakes its reader a moment later and has none of the network's
 * faults, so messages in a mailbox overtake others, and arrive while a connection is cut.
 */
import { join } from 'node:path';
import type { SystemCalls } from '../../../packages/shared/src/protocol/carrier/memory-file.ts';
import type { Process } from '../clock.ts';
import type { Random } from '../random.ts';
import type { Trace } from '../trace.ts';
import { type Descriptors, type OpenFile, systemError } from './descriptors.ts';
import { mountPoint } from './disk.ts';

/** ECMAScript 2024. Its address never changes, and each clone is another view of the same memory. */
type Growable = SharedArrayBuffer & { grow(bytes: number): void };
const Growable = SharedArrayBuffer as unknown as new (
  bytes: 0,
  limit: { maxByteLength: number },
) => Growable;
const mostBytes = 2 ** 26;
const zeros = new Uint8Array(2 ** 20);

interface MemoryFile extends OpenFile {
  readonly memory: Growable;
}

interface Pipe extends OpenFile {
  /** Undefined once the reading end is closed. */
  wake: (() => void) | undefined;
}

export const processesPath = join(mountPoint, 'proc');

export function createMemory(
  descriptors: Descriptors,
  running: () => Process,
  random: Random,
  trace: Trace,
) {
  function createPipe(reader: Process): Pipe {
    let isRung = false;
    const pipe: Pipe = {
      kind: 'pipe',
      name: 'a pipe',
      wake: undefined,
      content: () => new Uint8Array(),
      write() {
        if (pipe.wake === undefined || !reader.isAlive()) throw systemError('EPIPE', pipe.name);
        trace.note(`mail for ${reader.name}`);
        // One read takes all bytes that have come.
        if (!isRung) reader.clock.after(random.below(3), () => ((isRung = false), pipe.wake?.()));
        isRung = true;
      },
    };
    return pipe;
  }
  const calls: SystemCalls = {
    create: () => descriptors.open(createMemoryFile()),
    pathOf: ({ pid, descriptor }) => join(processesPath, `${pid}`, `${descriptor}`),
    cannotShrink: (descriptor) => 'memory' in descriptors.get(descriptor),
    map: (descriptor) => BigInt(descriptor),
    view: (address) => structuredClone((descriptors.get(Number(address)) as MemoryFile).memory),
    unmap() {},
    createPipe() {
      const pipe = createPipe(running());
      return { readEnd: descriptors.open(pipe), writeEnd: descriptors.open(pipe) };
    },
  };
  /** Stands for `net.Socket` on the reading end of a pipe. */
  function Socket({ fd, onread }: { fd: number; onread: { callback: () => void } }): object {
    const pipe = descriptors.get(fd) as Pipe;
    pipe.wake = onread.callback;
    const socket = {
      unref: (): object => socket,
      destroy(): void {
        pipe.wake = undefined;
        descriptors.close(fd);
      },
    };
    return socket;
  }
  return { calls, Socket };
}

function createMemoryFile(): MemoryFile {
  const memory = new Growable(0, { maxByteLength: mostBytes });
  return {
    kind: 'file',
    name: 'shared memory',
    memory,
    content: () => new Uint8Array(memory, 0, memory.byteLength),
    write(bytes, position = memory.byteLength) {
      const isPadding =
        position >= memory.byteLength &&
        Buffer.compare(bytes, zeros.subarray(0, bytes.length)) === 0;
      memory.grow(Math.max(memory.byteLength, position + bytes.length));
      // New memory has zeros already, and touching its pages takes time.
      if (!isPadding) new Uint8Array(memory, position, bytes.length).set(bytes);
    },
  };
}
