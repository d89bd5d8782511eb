/**
 * Memories in which kernels work: in place on flats that lie there, otherwise on copies, block by
 * block.
 */
import { createKernels, maximumBytes } from './module.ts';
import { createWindows, windowsBytes } from './windows.ts';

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
export function createWorkspace(content: string, restBytes = 0, hasWindows = false) {
  const bytes = restStart + restBytes + (hasWindows ? windowsBytes : 0);
  const { kernels, buffer } = createKernels(bytes, content);
  const blockAt = (start: number): Float32Array => new Float32Array(buffer, start, blockLength);
  // `sums`: eight sums that a kernel computes side by side.
  return {
    kernels,
    buffer,
    /** Returns an array of shared memory as the kernels reach it, if they can (`windows.ts`). */
    view: hasWindows ? createWindows(buffer) : (flat: Float32Array) => flat,
    sums: new Float64Array(buffer, 0, 8),
    target: blockAt(firstBlock),
    source: blockAt(firstBlock + blockBytes),
  };
}

let made: Workspace | undefined;

/**
 * The memory that the whole process uses for copies of blocks. Its users write before they read,
 * and call nothing else in between.
 */
export function scratch(): Workspace {
  return (made ??= createWorkspace('Scratch memory', 0, true));
}

/** Memory in a workspace: `start` is its address. */
export interface Place {
  readonly workspace: Workspace;
  readonly start: number;
}

/** A workspace whose memory is given out piece by piece, from `start` on. */
interface Arena extends Place {
  start: number;
}

const arenas = new WeakMap<ArrayBufferLike, Arena>();

/**
 * An array's bytes in an arena. TensorFlow computes from an array in place only if that begins at a
 * multiple of 64 bytes.
 */
const bytesFor = (length: number): number => Math.ceil(length / 16) * 64;

/**
 * Takes memory for `length` elements, which is still zero, from an arena. Undefined if it is full.
 */
function takeFrom(arena: Arena, length: number): Place | undefined {
  const { workspace, start } = arena;
  if (start + bytesFor(length) > workspace.buffer.byteLength) return undefined;
  arena.start += bytesFor(length);
  return { workspace, start };
}

/**
 * Reserves an arena, a memory in which kernels work on arrays in place, for arrays of these
 * lengths, as far as 4 GiB go. Returns a function that allocates them. An array that does not fit
 * gets ordinary memory. Throws as `createKernels`.
 */
export function createArenaFor(lengths: readonly number[]): (length: number) => Float32Array {
  const bytes = lengths.reduce((sum, length) => sum + bytesFor(length), 0);
  const workspace = createWorkspace(
    'The memory for weights and gradients',
    Math.min(bytes, maximumBytes - restStart),
  );
  const arena = { workspace, start: restStart };
  arenas.set(workspace.buffer, arena);
  return (length) => {
    const placement = takeFrom(arena, length);
    return placement === undefined
      ? new Float32Array(length)
      : new Float32Array(workspace.buffer, placement.start, length);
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

/**
 * Takes memory for `length` elements, all zero, from the arena that an array lies in. Undefined if
 * there is none, or it is full.
 */
export function placeBeside(flat: Float32Array, length: number): Place | undefined {
  const arena = arenas.get(flat.buffer);
  return arena && takeFrom(arena, length);
}

export function reaches({ buffer }: Workspace, flat: Float32Array | Uint8Array): boolean {
  return flat.buffer === buffer && flat.byteOffset % 16 === 0;
}

/** The workspace in which kernels work on an array: the arena that it lies in, or `scratch`. */
export function workspaceOf(flat: Float32Array | Uint8Array): Workspace {
  const arena = arenas.get(flat.buffer)?.workspace;
  return arena !== undefined && reaches(arena, flat) ? arena : scratch();
}
