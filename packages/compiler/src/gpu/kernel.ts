/** What all kernels have in common: their parameter, their threads, and the end of their proof. */
import type { Place } from '../ir/layout.ts';
import type { NestOp, PointerBound } from '../ir/nest.ts';
import { TensorTooLarge, verifyPlace } from '../passes/verify.ts';
import { createIndices, fixed, type Offsets, plus, variable } from './indices.ts';
import { type Access, createMemory, type Space, widestVector } from './memory.ts';
import { createWriter } from './writer.ts';

/** What the passes know of a GPU. None of it changes a bit of a result. */
export interface Card {
  /** Such as 8.6. From `oldestCapability` on. */
  readonly capability: number;
  readonly multiprocessors: number;
  /** The most shared memory that a block of threads can ask for. */
  readonly sharedBytes: number;
}

export const oldestCapability = 6;

/** From Ampere on, a GPU has tensor cores for TF32, and copies into shared memory asynchronously. */
export const isAmpere = ({ capability }: Pick<Card, 'capability'>): boolean => capability >= 8;

export const warpSize = 32;

export interface GpuKernel {
  /** A module with the one function `kernelName`. */
  readonly ptx: string;
  readonly blocks: number;
  /** In each block. */
  readonly threads: number;
  readonly sharedBytes: number;
  /** Throws unless the kernel stays within the buffers of these places, and writes to no input. */
  readonly verify: (places: readonly Place[]) => void;
}

export const kernelName = 'nest';

/** Offsets have 32 bits and a sign, and those of padded loads begin a little before their buffer. */
const largestBuffer = 2 ** 31 - 2 ** 24;

export type KernelWriter = ReturnType<typeof beginKernel>;

/**
 * A kernel has one parameter, with two 64-bit numbers for each pointer: where the GPU finds the address
 * of its region, and its bytes into that region. So a graph of kernels can run on other memory unchanged.
 */
export function beginKernel({ nest, places }: NestOp, card: Card, blocks: number, threads: number) {
  for (const { buffer } of places)
    if (buffer.size > largestBuffer) throw new TensorTooLarge(buffer.size);
  const writer = createWriter();
  const indices = createIndices(writer);
  const { compute } = writer;
  const spaces = places.map(({ buffer, offset }, pointer): Space | undefined => {
    if (buffer.kind === 'axis') return undefined;
    const [entry, bytes] = [0, 8].map((at) =>
      compute('d', 'ld.param.u64', `[call+${16 * pointer + at}]`),
    );
    return {
      name: pointer === 0 || buffer.kind === 'report' ? 'global' : 'global.nc',
      base: compute('d', 'add.s64', compute('d', 'ld.global.nc.u64', `[${entry}]`), bytes!),
      misalignment: misalignmentOf(offset),
    };
  });
  const tiles: Space = { name: 'shared', base: compute('r', 'mov.u32', 'tiles'), misalignment: 0 };

  function verify(given: readonly Place[]): void {
    spaces.forEach((space, pointer) => {
      if (space?.reach === undefined) return;
      if (misalignmentOf(given[pointer]!.offset) !== space.misalignment)
        throw new Error('a kernel would access a vector out of line');
      verifyPlace(given[pointer]!, space.reach, space.reach.isWritten);
    });
  }

  return {
    nest,
    card,
    threads,
    writer,
    indices,
    memory: createMemory(writer, indices),
    spaceOf: (pointer: number): Space => spaces[pointer]!,
    /** The shared memory of the block, which is as large as the kernel's accesses need. */
    tiles,
    thread: variable(compute('r', 'mov.u32', '%tid.x'), threads),
    block: variable(compute('r', 'mov.u32', '%ctaid.x'), blocks),
    /** The offsets 0 for those pointers that are wanted. */
    start: (isWanted: (pointer: number) => boolean = () => true): Offsets =>
      places.map((_, pointer) => (isWanted(pointer) ? fixed(0) : undefined)),
    /** The element that a load reads at these offsets. */
    accessOf: (
      offsets: Offsets,
      pointer: number,
      bounds: readonly PointerBound[] = [],
    ): Required<Access> => ({
      at: offsets[pointer]!,
      conditions: bounds.map(({ pointer: own, stride }) => ({
        index: plus(offsets[own]!, places[own]!.offset),
        count: places[own]!.buffer.size,
        stride,
      })),
    }),
    finish(): GpuKernel {
      const { low, high } = tiles.reach ?? { low: 0, high: -1 };
      if (low < 0) throw new Error('a kernel would reach before its shared memory');
      const ptx = [
        '.version 7.0',
        `.target sm_${isAmpere(card) ? 80 : 60}`,
        '.address_size 64',
        '.extern .shared .align 16 .b8 tiles[];',
        `.visible .entry ${kernelName}(.param .align 8 .b8 call[${16 * places.length}])`,
        `.maxntid ${threads}, 1, 1`,
        '{',
        ...writer.finish(),
        '}',
        '',
      ].join('\n');
      return { ptx, blocks, threads, sharedBytes: 4 * (high + 1), verify };
    },
  };
}

/** Also for a negative offset. */
export const misalignmentOf = (offset: number): number => offset & (widestVector - 1);
