/** A kernel is a nest as the processor runs it: counted loops around blocks of vector instructions. */
import type { Primitive } from '../graph/primitives.ts';
import type { Lookup, Loop } from './nest.ts';

/** The elements at `offset`, `offset + stride` and so on from a pointer: one for each of `count` lanes. */
export interface Access {
  readonly pointer: number;
  readonly offset: number;
  readonly stride: number;
  readonly count: number;
}

/** The pointer to a thread's own memory, its *frame*, which takes what the registers cannot hold. */
export const framePointer = -1;
/** The elements of a frame. */
export const frameSize = 8192;

/**
 * The ways to take one half of the lanes of two vectors a and b, from which transpositions are made.
 * Within each four lanes, `zipLanes` gives a0 b0 a1 b1 or a2 b2 a3 b3, and `zipPairs` a0 a1 b0 b1 or
 * a2 a3 b2 b3. `unzipFours` gives the even or the odd groups of four lanes, of a and then of b.
 */
export type Shuffle = 'zipLanes' | 'zipPairs' | 'unzipFours';

/** `to` and `from` are registers: any number of them at first, and the processor's after `registers.ts`. */
export type Instruction = { readonly from: readonly number[] } & (
  | { readonly op: 'word'; readonly to: number; readonly word: number }
  | { readonly op: 'load'; readonly to: number; readonly access: Access }
  | { readonly op: 'store'; readonly access: Access }
  /** Asks for a cache line. It may lie anywhere: a prefetch cannot fault. */
  | { readonly op: 'prefetch'; readonly access: Access }
  | { readonly op: Primitive; readonly to: number }
  | { readonly op: Shuffle; readonly to: number; readonly half: 0 | 1 }
  /** Adds the product of `from[0]` and the elements in memory to `to`, as `fma` does. */
  | { readonly op: 'fmaFromMemory'; readonly to: number; readonly access: Access }
);

export interface Block {
  readonly kind: 'block';
  readonly instructions: readonly Instruction[];
  /** The first so many registers hold the totals of a fold when the block begins. */
  readonly totals: number;
  /** Whether they have to hold them at its end too. */
  readonly keepsTotals: boolean;
}

/** After a loop or a lookup, the pointers are as they were before. */
export type Statement =
  | Block
  | ({ readonly kind: 'loop'; readonly body: Kernel } & Loop)
  | ({ readonly kind: 'lookup'; readonly body: Kernel } & Lookup)
  /** Statements that give the same result if they are run twice. arm64 makes use of that. */
  | { readonly kind: 'repeatable'; readonly body: Kernel };

export type Kernel = readonly Statement[];

/**
 * One pass over arrays, with denormals kept (`sweep.ts` of `@lockstep/shared`). The last pointer has
 * the constants, or the eight float64 sums to which `squares` adds the squares of its one array.
 */
export type Sweep = 'squares' | SweepBlock;
export interface SweepBlock {
  readonly arrays: number;
  readonly instructions: readonly (Instruction & { readonly guard?: number })[];
  readonly guards: readonly { readonly array: number; readonly below: number }[];
}

/** What a kernel writes at the pointer `report`, for the first index that is out of range. */
export const reportFields = ['height', 'index', 'isScatter'] as const;
