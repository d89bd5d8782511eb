/**
 * The GPU's memory for the inputs of a round, which the next step uses again. Lockstep's own
 * kernels and copies fill it, and TensorFlow is not called for that: finding the address of a new
 * tensor waits for the GPU, and so does each of TensorFlow's uploads.
 */
import { elementCount, type Tensor, type Tf } from '@lockstep/shared';
import { type DeviceFlat, type Gather, type Gpu, sliceOnDevice } from '@lockstep/tensorflow';
import type { FieldBytes } from '../inputs/tensors.ts';

export type InputMemory = ReturnType<typeof createInputMemory>;

interface Memory {
  readonly flat: DeviceFlat;
  readonly tensor: Tensor;
  /** Pinned memory of the host, to upload from. */
  readonly staging: ReturnType<Gpu['staging']>;
  /** The kernel that fills this memory from a table of samples. Set on first use. */
  gather?: Gather;
  /** The kernel that copies this memory into tensors. Set on first use. */
  scatter?: ReturnType<Gpu['scatterTo']> & { readonly tensors: readonly Tensor[] };
}

interface Table {
  /** In the host's memory. */
  readonly rows: Uint8Array;
  readonly flat: ReturnType<Gpu['allocate']>;
}

/** A tensor that it returns is valid from `wait` until the next call with the same `key`. */
export function createInputMemory(tf: Tf) {
  let gpu: Gpu | undefined;
  const memories = new Map<string, Memory>();
  function memoryFor(key: string, shape: readonly number[]): Memory {
    const name = `${key} ${shape.join()}`;
    if (!memories.has(name)) {
      const flat = gpu!.allocate(elementCount(shape));
      const tensor = tf.keep(tf.reshape(flat.tensor, [...shape]));
      flat.tensor.dispose();
      memories.set(name, {
        tensor,
        flat: gpu!.flatOf(tensor),
        staging: gpu!.staging(`input ${name}`),
      });
    }
    return memories.get(name)!;
  }

  /** All samples of each input, by its name. */
  const tables = new Map<string, Table>();
  function tableFor(input: string, rows: Uint8Array): DeviceFlat {
    if (tables.get(input)?.rows !== rows) {
      tables.get(input)?.flat.tensor.dispose();
      tables.delete(input);
      const flat = gpu!.allocate(rows.length / 4);
      tables.set(input, { rows, flat });
      gpu!.upload(flat, rows);
    }
    return tables.get(input)!.flat;
  }

  return {
    /**
     * From now on this GPU, whose kernels have been checked, is used. Until then the host makes the
     * same inputs.
     */
    use: (checked: Gpu): void => void (gpu = checked),
    /** The GPU, once it is in use. */
    gpu: (): Gpu | undefined => gpu,
    /** Returns a tensor that `fill` has the GPU write. */
    filled(
      key: string,
      shape: readonly number[],
      fill: (gpu: Gpu, flat: DeviceFlat) => void,
    ): Tensor {
      const { flat, tensor } = memoryFor(key, shape);
      fill(gpu!, flat);
      return tensor;
    },
    /**
     * Returns these samples' bytes as a tensor, four bytes to an element. If a table's rows are a
     * multiple of four bytes, the table is uploaded once, and afterwards only the ids.
     */
    packed(key: string, field: FieldBytes): Tensor {
      const { input, inTable } = field;
      if (inTable === undefined || input.rowBytes % 4 !== 0) {
        const { bytes } = field;
        const { flat, tensor, staging } = memoryFor(key, [Math.ceil(bytes.length / 4)]);
        gpu!.upload(flat, pack(bytes, staging(flat.length)));
        return tensor;
      }
      const { rows, ids } = inTable;
      const memory = memoryFor(key, [(ids.length * input.rowBytes) / 4]);
      memory.gather ??= gpu!.gatherInto(memory.flat, ids.length, `ids of ${key} ${ids.length}`);
      memory.gather.fill(tableFor(input.name, rows), ids);
      return memory.tensor;
    },
    /** Overwrites tensors, in one launch, with the elements of these arrays. */
    scatter: (key: string, tensors: readonly Tensor[], arrays: readonly Float32Array[]): void =>
      scatterThrough(gpu!, memoryFor(key, [lengthOf(arrays)]), tensors, arrays),
    wait(): void {
      if (memories.size > 0) gpu!.wait();
    },
    close(): void {
      for (const { tensor, gather, scatter } of memories.values()) {
        tensor.dispose();
        gather?.dispose();
        scatter?.dispose();
      }
      for (const { flat } of tables.values()) flat.tensor.dispose();
    },
  };
}

const lengthOf = (arrays: readonly Float32Array[]): number =>
  arrays.reduce((sum, { length }) => sum + length, 0);

function scatterThrough(
  gpu: Gpu,
  memory: Memory,
  tensors: readonly Tensor[],
  arrays: readonly Float32Array[],
): void {
  const { flat, scatter } = memory;
  if (scatter?.tensors !== tensors) {
    memory.scatter = { ...gpu.scatterTo(tensors), tensors };
    scatter?.dispose();
  }
  let end = 0;
  for (const array of arrays) gpu.upload(sliceOnDevice(flat, end, (end += array.length)), array);
  memory.scatter!.fill(flat);
}

/** Copies bytes into the elements of an array, which it returns. */
export function pack(
  bytes: Uint8Array,
  into: Float32Array = new Float32Array(Math.ceil(bytes.length / 4)),
): Float32Array {
  new Uint8Array(into.buffer, into.byteOffset, into.byteLength).set(bytes);
  return into;
}
