/** A compiled graph: machine code, and all else that a host needs to run it. It holds no real address yet. */
import type { Node } from '../graph/node.ts';

/**
 * The memories that a host provides for a plan, each at a multiple of 64 bytes. `yield` is a function
 * of C that lets other threads run, and `number` is at address 0.
 */
export type Region =
  | 'code'
  | 'constants'
  | 'table'
  | 'scratch'
  | 'barrier'
  | 'report'
  | 'yield'
  | 'number'
  | `${'input' | 'output'} ${number}`;

export interface Address {
  readonly region: Region;
  readonly bytes: number;
}

/** The lists of calls that the threads run. */
export interface Lists {
  /** The content of the region `table`. Each address takes 64 bits. */
  readonly table: readonly Address[];
  /**
   * For each thread, the bytes into the table at which its list begins. One thread may also run several
   * lists, in ascending order.
   */
  readonly starts: readonly number[];
  /** So much of the region `barrier` has to be zero. */
  readonly barrierBytes: number;
}

export interface ExternalCall extends Pick<Node, 'origin'> {
  readonly id: number;
  readonly result: Address;
  readonly operands: readonly Address[];
}

/** What a profile says about an op. */
export interface OpSummary {
  /** The result's loops and what is computed in them, as in `[32x128] dot(784) add relu`. */
  readonly name: string;
  readonly origin: string;
  /** For each loop, the results that are in registers together, as in `6x64v`. `v` marks the lanes. */
  readonly tile: string;
  /** Of its products. */
  readonly flops: number;
  /** What it reads and writes, if each element counts once. */
  readonly bytes: number;
}

export type Launch = (Lists | ExternalCall) & {
  /** The outputs that are complete after it. */
  readonly completes: readonly number[];
  /** In a plan that is profiled, of the launch's one nest. */
  readonly summary?: OpSummary;
};

export interface Plan {
  readonly code: Uint8Array;
  /** The position in `code` of the function that a thread calls with its frame. */
  readonly entry: number;
  /** Where in `code` each kernel lies, for profilers. */
  readonly kernels: readonly {
    readonly name: string;
    readonly position: number;
    readonly bytes: number;
  }[];
  /** They run one after the other. */
  readonly launches: readonly Launch[];
  /** So many of the first launches read no late input, and write no output. */
  readonly earlyLaunches: number;
  readonly constants: readonly { readonly words: Int32Array; readonly bytes: number }[];
  readonly constantBytes: number;
  readonly scratchBytes: number;
  /** The region `report` has so many cache lines, each of which may name an index that was out of range. */
  readonly reportCount: number;
  /** The bytes of each thread's frame. */
  readonly frameBytes: number;
  /** By index, the elements of each input that is read, and of each output. The proof of safety assumes these. */
  readonly inputSizes: ReadonlyMap<number, number>;
  readonly outputSizes: readonly number[];
}
