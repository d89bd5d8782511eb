/** The interface of backends: a device, TF.js on it, and its way of running a phase. */
import type { Bounds, Precision, Rounded, Tensor, Tf, UserMessage } from '@lockstep/shared';
import type { Gpu } from './accelerator/gpu.ts';
import type { CopiedBytes } from './accelerator/streams.ts';

export interface PhaseInputs {
  /** The parameters of every network by its name, in manifest order. */
  readonly weights: Readonly<Record<string, readonly Tensor[]>>;
  /** The phase's data and declared inputs by name, samples on the first axis. */
  readonly inputs: Readonly<Record<string, Tensor>>;
}

export interface PhaseOutputs {
  /**
   * The gradient of the phase's loss in one array: that of each updated network, one after the
   * other, in manifest order.
   */
  readonly gradient: Tensor;
  /** For a backend with `readInto`, the gradient may stay in parts: these follow `gradient`. */
  readonly rest?: Tensor[];
  readonly loss: Tensor;
  readonly metrics: Readonly<Record<string, Tensor>>;
}

/** A phase whose gradient is computed bucket by bucket. The caller disposes all tensors. */
export interface BackwardPass extends Pick<PhaseOutputs, 'loss' | 'metrics'> {
  /** The buckets, in the order in which they become complete. */
  readonly order: readonly Bounds[];
  readonly first: Tensor;
  /** Computes the bucket that follows. A GPU only begins to. */
  next(): Tensor;
  /**
   * Says that samples of this shard have counted, so that its comparison has shown something. Later
   * calls make none.
   */
  confirm(): void;
  /** Frees the activations. */
  close(): void;
}

/** Why a phase cannot be computed in buckets: a clause for people. */
export interface Uncut {
  readonly reason: string;
}

/** Computes one phase of a training step: loss, gradient and metrics. Called inside `tf.tidy`. */
export interface PhaseFunction {
  (inputs: PhaseInputs): PhaseOutputs;
  /**
   * Computes the phase up to the first bucket of its gradient. The inputs must stay as they are
   * until the result is closed. The first call compiles the pieces. Until one is confirmed, each
   * compares them with the whole: if they differ, all calls return the reason. Only for a backend that
   * `hasBuckets`.
   */
  inBuckets?(inputs: PhaseInputs): BackwardPass | Uncut;
  close?(): void;
}

/** Computes tensors from the weights of networks and other inputs. Called inside `tf.tidy`. */
export type TensorFunction = (inputs: PhaseInputs) => readonly Tensor[];

export interface Replayed {
  readonly run: TensorFunction;
  close(): void;
}

/**
 * Pixels are uploaded as a quarter of their float32: each byte in the elements of `packed` stands
 * for `table[byte]`.
 */
export interface PackedImages {
  readonly packed: Tensor;
  readonly table: Float32Array;
  readonly shape: readonly number[];
}

/** A tree of additions. Its leaves are gradients of shards, and earlier sums. */
export type Terms =
  | { readonly gradient: Tensor }
  | { readonly sum: Tensor }
  | { readonly left: Terms; readonly right: Terms };

/**
 * The results of calls on a device: tensors that stay there, and float32 tensors whose values the
 * host needs.
 */
export interface CallResults {
  readonly kept: readonly Tensor[];
  readonly read: readonly Tensor[];
}

/** Combined calls whose early stage is launched. To be closed in any case. */
export interface BegunCalls {
  /**
   * Launches the rest, on the late inputs as they are now, and waits for nothing. `read` is one
   * tensor with all values in a row. The caller disposes the results.
   */
  readonly launch: () => CallResults;
  readonly close: () => void;
}

export interface CombinedCalls {
  /**
   * Begins the calls for other inputs of the same shapes. Those that come late may still be
   * overwritten in place.
   */
  readonly begin: (inputs: readonly Tensor[]) => BegunCalls;
  /** Whether they are cut at the late inputs. They are not if that would change bits. */
  readonly isCut: boolean;
  /**
   * Makes the calls for other inputs of the same shapes. Returns new tensors for `kept`, and the
   * values of `read`.
   */
  readonly run: (inputs: readonly Tensor[]) => {
    readonly kept: Tensor[];
    readonly values: Float32Array[];
  };
  readonly close: () => void;
}

/** Which inputs of combined calls are `weights`, and which of those come `late`. */
export interface LateInputs {
  readonly weights: readonly Tensor[];
  readonly late: readonly Tensor[];
}

export type Combine = (
  inputs: readonly Tensor[],
  makeCalls: () => Promise<CallResults>,
  lateInputs?: LateInputs,
) => Promise<CombinedCalls>;

/**
 * The interface of a device with memory of its own, made so that the host waits for it seldom.
 * Tensors stay there until they are downloaded.
 */
export interface Accelerator {
  /**
   * Makes a function one graph for each set of input shapes. One that cannot be recorded runs
   * eagerly.
   */
  readonly compile: (eager: TensorFunction) => Replayed;
  /**
   * Copies those of these float32 tensors to the device that are not there yet, in one transfer.
   */
  upload(tensors: readonly Tensor[]): void;
  /** Reads float32 tensors in one transfer. The caller frees the arrays. */
  download(tensors: readonly Tensor[]): Float32Array[];
  /** Turns images into numbers, all in one call. */
  lookUp(images: readonly PackedImages[]): Tensor[];
  /**
   * Adds, in one call, with the bits of `sumInto`. A shard's gradient is first treated as by
   * `flushTiny`, then as by `roundFlat`.
   */
  sum(terms: Terms, rounded: Rounded): Tensor;
  /**
   * Runs `makeCalls` once, and returns one graph that does the same. It may call phases, `lookUp`
   * and `sum`, on `inputs`, which are on the device, and on earlier results. Throws
   * `numerics-mismatch` if the graph gives other bits. Absent with XLA, which would compile each
   * phase again. With `lateInputs`, what needs none of them becomes a stage of its own.
   */
  readonly combine: Combine | undefined;
  /** Loads Lockstep's own kernels, once. Throws the driver's error if it does not take them. */
  readonly openGpu?: ((warn: (sentence: string) => void) => Gpu) | undefined;
}

export interface Backend {
  readonly name: string;
  /** The device's name for people: 'wasm (SIMD)', 'NVIDIA H100 (GPU 0)'. */
  readonly device: string;
  readonly tf: Tf;
  /** A sentence for the log that tells people about the device. */
  readonly remark?: string;
  /** A warning that the run's settings do not suit the device. */
  readonly warning?: UserMessage;
  /**
   * The number of bytes that phases have copied so far. Absent if they compute in the host's
   * memory.
   */
  readonly copied?: Readonly<CopiedBytes> | undefined;
  /** Absent if the backend computes in the host's memory, and for eager runs. */
  readonly accelerator?: Accelerator | undefined;
  /**
   * Copies the elements of float32 tensors into an array, one after the other. Present where that
   * saves a copy: TensorFlow on a CPU.
   */
  readonly readInto?: ((flat: Float32Array, tensors: readonly Tensor[]) => void) | undefined;
  /** Whether compiled phases have `inBuckets`: on TensorFlow, without XLA. */
  readonly hasBuckets?: boolean;
  /**
   * Returns the phase in the form that runs fastest here: an eager backend returns it unchanged.
   */
  compile(eager: PhaseFunction): PhaseFunction;
  /**
   * Makes a function faster that is called often with the same shapes; the bits stay. Absent for
   * eager runs, and if unsupported.
   */
  replay?: ((eager: TensorFunction) => Replayed) | undefined;
  /**
   * Makes a whole evaluation one graph for each set of input shapes; the bits stay. Present where
   * that costs too much for `replay`, whose shapes may change with every call: TensorFlow on a CPU.
   */
  compileEvaluation?: ((eager: TensorFunction) => Replayed) | undefined;
  /**
   * This backend with phases compiled by XLA (`--execution xla`). Absent if it has no XLA. Throws
   * `backend-unavailable`.
   */
  withXla?(arithmetic?: number): Backend;
  /**
   * This backend with products and convolutions in `--precision`, for the whole process. Absent if
   * they are always float32.
   */
  withPrecision?(precision: Precision): Backend;
  /**
   * Part of the fingerprint: workers with different modes never compute for one run, even if their
   * bits agree.
   */
  readonly mode?: string;
}
