/** The interface of a GPU on which Lockstep runs kernels of its own. `cuda/gpu.ts` implements it. */
import type { Coordinates, Distribution, Rounded, Tensor, UpdateSettings } from '@lockstep/shared';

export interface GpuMemory {
  readonly freeMebibytes: number;
  readonly totalMebibytes: number;
}

export interface CopiedBytes {
  toDevice: number;
  fromDevice: number;
}

/** Returns memory of this many elements to upload from. It may be the same at each call. */
export type Staging = (length: number) => Float32Array;

/** Float32 elements in the GPU's memory. */
export interface DeviceFlat {
  readonly address: number;
  readonly length: number;
}

export function sliceOnDevice({ address }: DeviceFlat, start: number, end: number): DeviceFlat {
  return { address: address + 4 * start, length: end - start };
}

export type AllocatedFlat = DeviceFlat & { readonly tensor: Tensor };

export interface Scatter {
  readonly fill: (flat: DeviceFlat) => void;
  readonly dispose: () => void;
}

export interface Gather {
  /** Uploads only the ids. Call `wait` before the next. */
  readonly fill: (table: DeviceFlat, ids: Uint32Array) => void;
  readonly dispose: () => void;
}

/** Methods return before their work is done: `wait` before anything else uses their tensors. */
export interface Gpu {
  /**
   * The memory of a float32 tensor, as long as that lives. Waits until TensorFlow has done all that
   * it was asked.
   */
  flatOf: (tensor: Tensor) => DeviceFlat;
  /** Memory from the backend's allocator, which may hold all of the GPU's. */
  allocate: (length: number) => AllocatedFlat;
  /**
   * The pinned memory for one purpose. It lasts as long as the process, so the next replica and
   * the next run use it again.
   */
  staging: (purpose: string) => Staging;
  upload: (to: DeviceFlat, from: ArrayBufferView) => void;
  download: (into: Float32Array, from: DeviceFlat) => void;
  downloaded: () => Promise<void>;
  wait: () => void;
  pinForUploads: (view: ArrayBufferView) => void;
  unpinUnused: () => void;
  /** As `sumInto`, before it rounds. */
  add: (sum: DeviceFlat, left: DeviceFlat, right: DeviceFlat) => void;
  /** As `roundFlat`. */
  round: (into: DeviceFlat, flat: DeviceFlat, rounded: Rounded) => void;
  multiply: (flat: DeviceFlat, factor: number) => void;
  /** As `prepareUpdate`. */
  update: (settings: UpdateSettings, flats: readonly DeviceFlat[]) => void;
  moveState: (state: DeviceFlat, moments: DeviceFlat, shares: DeviceFlat) => void;
  /** Turns packed bytes into the numbers that a table of 256 has for them. */
  lookUp: (into: DeviceFlat, bytes: DeviceFlat, table: DeviceFlat) => void;
  /** As `drawRows`. */
  drawRows: (rows: DeviceFlat, distribution: Distribution, length: number, at: Coordinates) => void;
  /** `squaredNorm` of each flat. Waits for them. */
  squaredNorms: (flats: readonly DeviceFlat[]) => number[];
  /** Prepares to overwrite tensors, one after the other, with a flat's elements, in one launch. */
  scatterTo: (tensors: readonly Tensor[]) => Scatter;
  /** Prepares to fill a flat with `count` rows of a table, by their ids. `purpose`: see `staging`. */
  gatherInto: (rows: DeviceFlat, count: number, purpose: string) => Gather;
}
