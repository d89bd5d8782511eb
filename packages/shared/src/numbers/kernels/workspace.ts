/**
 * Memories in which kernels work: in place on flats that lie there, otherwise on copies, block by
 * block.
 */
import { createKernels, maximumBytes } from './module.ts';
import { maximumArrays } from './sweep.ts';

/**
 * Elements that a kernel works on at a time: enough to make calls cheap, few enough for the
 * processor's cache.
 */
export const blockLength = 8192;
/**
 * Address of a workspace's first block, and the distance to the next. Arrays begin at the beginning
 * of a page of memory, and blocks elsewhere in a page: if the addresses of a load and an earlier
 * store differ by whole pages, the processor waits ("4K aliasing"), and copying a block takes ten
 * times as long.
 */
const firstBlock = 2048;
export const blockBytes = blockLength * 4 + 1024;

/** Address of a workspace's memory behind its two blocks. */
export const restStart = firstBlock + 2 * blockBytes;

export type Workspace = ReturnType<typeof createWorkspace>;

/**
 * Creates a memory for copies of two blocks, `target` and `source`, with `restBytes` behind them.
 * Arguments and errors: `createKernels`.
 */
export function createWorkspace(content: string, restBytes = 0) {
  const { kernels, memory, buffer } = createKernels(restStart + restBytes, content);
  const blockAt = (start: number): Float32Array => new Float32Array(buffer, start, blockLength);
  // `sums`: eight sums that a kernel computes side by side.
  return {
    kernels,
    memory,
    buffer,
    sums: new Float64Array(buffer, 0, 8),
    target: blockAt(firstBlock),
    source: blockAt(firstBlock + blockBytes),
  };
}

let made: Workspace | undefined;

/**
 * The memory that the whole process uses for copies of blocks. Its users write before they read,
 * and call nothing else in between. Sweeps have blocks of their own, from `restStart` on.
 */
export function scratch(): Workspace {
  return (made ??= createWorkspace('Scratch memory', maximumArrays * blockBytes));
}

/** The arenas: workspaces whose memory is given out piece by piece. */
const arenas = new WeakMap<ArrayBufferLike, Workspace>();

/**
 * An array's bytes in an arena. TensorFlow computes from an array in place only if that begins at a
 * multiple of 64 bytes.
 */
const bytesFor = (length: number): number => Math.ceil(length / 16) * 64;

let arenaCount = 0;

/**
 * The bytes that the next arena leaves unused, at its beginning. V8 places memories whole gigabytes
 * apart, and AMD's first cache holds only one of two lines whose addresses agree in their lowest 28
 * bits. A sweep over the same elements of several arenas would take twice as long.
 */
const nextStaggerBytes = (): number => 4096 * (arenaCount++ % 16);

/**
 * Reserves an arena, a memory in which kernels work on arrays in place, for arrays of these
 * lengths, as far as 4 GiB go. Returns a function that allocates them. An array that does not fit
 * gets ordinary memory. Throws as `createKernels`.
 */
export function createArenaFor(
  lengths: readonly number[],
  content = 'The memory for weights and gradients',
): (length: number) => Float32Array {
  const staggerBytes = nextStaggerBytes();
  const bytes = lengths.reduce((sum, length) => sum + bytesFor(length), staggerBytes);
  const workspace = createWorkspace(content, Math.min(bytes, maximumBytes - restStart));
  const { buffer } = workspace;
  arenas.set(buffer, workspace);
  let end = restStart + staggerBytes;
  return (length) => {
    if (end + bytesFor(length) > buffer.byteLength) return new Float32Array(length);
    const flat = new Float32Array(buffer, end, length);
    end += bytesFor(length);
    return flat;
  };
}

/**
 * Greatest size of an arena whose slots may never be used. Untouched memory takes none of the
 * machine's, but some machines limit it too.
 */
const maximumSlotsBytes = 2 ** 30;

/** Reserves an arena for `slots` arrays of at most `length` elements. */
export function createArena(slots: number, length: number): (length: number) => Float32Array {
  return createArenaFor(
    Array<number>(Math.min(slots, Math.floor(maximumSlotsBytes / bytesFor(length)))).fill(length),
  );
}

export function reaches({ buffer }: Workspace, flat: Float32Array | Uint8Array): boolean {
  return flat.buffer === buffer && flat.byteOffset % 16 === 0;
}

/** The workspace in which kernels work on an array: the arena that it lies in, or `scratch`. */
export function workspaceOf(flat: Float32Array | Uint8Array): Workspace {
  const arena = arenas.get(flat.buffer);
  return arena !== undefined && reaches(arena, flat) ? arena : scratch();
}
