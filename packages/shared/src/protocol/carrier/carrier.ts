/**
 * How the bytes of tensors travel beside a message: in frames (`inline.ts`), or in shared memory
 * that the message refers to (`carriers.ts`).
 *
 * Who writes a flat, and until when it stays as it is for the other side:
 *
 * | flat | shared memory | frames |
 * |---|---|---|
 * | weights | The coordinator's optimizer writes them in place. A worker reads them there until they change: a commit, when the round is over. | ZeroMQ reads them later, so they are a copy, or are left to it by a commit that comes too soon (`weightsToSend`). |
 * | samples of a WORK | In a buffer of the worker's own, until its next WORK. | A copy. |
 * | gradients | The coordinator adds them up in the worker's memory, until the worker gets its next WORK; before that, sums that still wait are copied (`detach`). | The receiver's own memory. |
 *
 * Whoever reads too late finds out: a slot of shared memory has a sequence number, a frame a
 * checksum.
 */
import type { Chunked } from '../../numbers/chunked.ts';
import type { FlatPool } from '../../numbers/tensor/flat-pool.ts';
import type { Rounded } from '../../numbers/wire-format.ts';
import type { Pieces } from '../transport/transport.ts';
import type { CarrierName, Payload } from './payload.ts';

/**
 * An array in the other process's memory, readable for as long as the table above says. Only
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
   * Returns the tensors of a received message: copied to `memory`, or, without it, perhaps only
   * lent. Undefined if they are not there (any longer), `damaged` if their bits are not those that
   * were sent. Frees the frames' memory.
   */
  unpack(
    payload: Payload,
    frames: readonly Pieces[],
    memory?: FlatMemory,
  ): Chunked<LentFlat[] | 'damaged' | undefined>;
}
