/**
 * How the bytes of tensors travel beside a message: in frames (`inline.ts`), or in shared memory
 * that the message refers to (`carriers.ts`). These rules say who writes an array, and how long the
 * other side may read it.
 *
 * In shared memory:
 * - Weights: the coordinator's optimizer updates them in place. Workers read them there until the
 *   commit that ends the round.
 * - Samples: each worker has its own buffer, which is valid until its next WORK.
 * - Gradients: the coordinator sums them in the worker's memory, until that worker's next WORK.
 *   Partial sums that are still needed then are copied first (`detach`).
 *
 * In frames:
 * - Weights: ZeroMQ reads them after `send` has returned. So they are either copied, or a commit
 *   that comes too soon leaves the old array to ZeroMQ (`weightsToSend`).
 * - Samples are copied.
 * - Gradients arrive in the receiver's own memory.
 *
 * A stale read is detected: a slot of shared memory has a sequence number, and a frame has a
 * checksum.
 */
import type { Chunked } from '../../numbers/chunked.ts';
import type { FlatPool } from '../../numbers/tensor/flat-pool.ts';
import type { Rounded } from '../../numbers/wire-format.ts';
import type { Pieces } from '../transport/transport.ts';
import type { CarrierName, Payload } from './payload.ts';

/**
 * An array in the other process's memory, readable for as long as the rules above say. Only
 * gradients may be written there.
 */
export type LentFlat = Readonly<Float32Array>;

/**
 * An array to send. `key` says what it is: the weights of a network, the i-th array of a worker's
 * result.
 */
export interface KeyedFlat {
  readonly key: string;
  /**
   * Version of the array. In shared memory, arrays of one key and version are written once,
   * whatever the number of receivers.
   */
  readonly version: number;
  /**
   * Length of the longest array that this key will have: so much shared memory is set aside.
   * Default: the length of this one.
   */
  readonly room?: number;
  /** The elements at the array's beginning that messages carry in a short format. Default: none. */
  readonly rounded?: Rounded;
  /**
   * Whether this view of the array never changes: then its rounded elements are packed once for all
   * receivers.
   */
  readonly isConstant?: boolean;
  /**
   * Gives the memory into which an array with rounded elements is packed, and which ZeroMQ reads
   * later. Default: new memory.
   */
  readonly allocate?: (length: number) => Float32Array;
  /** The array itself, not a copy. With a `snapshot` it may change after `pack`. */
  readonly live: LentFlat;
  /**
   * Returns the array in memory that does not change until ZeroMQ has sent it. Default: `live`,
   * which must not change until then.
   */
  readonly snapshot?: () => Chunked<Float32Array>;
}

export interface Packed {
  /** The description of the tensors in the message's header. */
  readonly payload: Payload;
  readonly frames: readonly Uint8Array[];
}

/** Memory that received arrays are copied to. `give` takes back an array that is not needed. */
export type FlatMemory = Pick<FlatPool, 'take' | 'give'>;

export interface Carrier {
  readonly name: CarrierName;
  pack(flats: readonly KeyedFlat[]): Chunked<Packed>;
  /**
   * Returns the tensors of a received message, and frees its frames. They are copied to `memory` if
   * that is given, and may otherwise be views of the sender's memory. Returns undefined if they are
   * missing or overwritten, and `damaged` if they are corrupt.
   */
  unpack(
    payload: Payload,
    frames: readonly Pieces[],
    memory?: FlatMemory,
  ): Chunked<LentFlat[] | 'damaged' | undefined>;
}
