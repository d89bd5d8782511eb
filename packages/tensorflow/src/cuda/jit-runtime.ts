/** Puts together what `jit` needs on a GPU: the runtime of its plans, and the `Accelerator` of its rounds. */
import type { Rounded, Tensor, Tf } from '@lockstep/shared';
import type { Accelerator, Terms } from '../backend/backend.ts';
import type { DeviceFlat, Gpu, GpuMemory } from '../backend/gpu.ts';
import type { Heap } from '../jit/heap.ts';
import { inWordsOfWasm } from '../jit/program.ts';
import { nvidiaDriver, pinnedStaging } from './cuda-driver.ts';
import type { GpuRuntime, Reports } from './gpu-executable.ts';
import { createAllocator, type GpuTensors, openGpuTensors } from './gpu-memory.ts';
import { openGpu } from './gpu.ts';
import { createLauncher } from './launcher.ts';
import { createKernelLoader } from './modules.ts';
import { openStreams, type Streams } from './streams.ts';
import { createChooser } from './tuning.ts';

/** `device`: as in `createChooser`. Throws the driver's errors. */
export function openJitRuntime(tf: Tf, heap: Heap, memory: GpuMemory, device: string) {
  const driver = nvidiaDriver;
  const copied = { toDevice: 0, fromDevice: 0 };
  let warn = (_sentence: string): void => {};
  const plain = openStreams(driver, copied, (sentence) => warn(sentence));
  const reports = new Set<Reports>();
  const staging = pinnedStaging();
  const streams: Streams = {
    ...plain,
    wait() {
      const due = [...reports];
      reports.clear();
      const pinned = staging(due.reduce((sum, { length }) => sum + length, 0));
      let end = 0;
      const copies = due.map(({ address, length }) => {
        const words = new Int32Array(pinned.buffer, 4 * end, length);
        end += length;
        plain.download(words, address);
        return words;
      });
      plain.wait();
      due.forEach(({ check }, at) => check(copies[at]!));
    },
  };
  const allocator = createAllocator(driver, memory);
  const tensors = openGpuTensors(tf, heap, allocator, streams);
  const runtime: GpuRuntime = {
    streams,
    allocator,
    tensors,
    launcher: createLauncher(driver, streams),
    chooseKernels: createChooser(createKernelLoader(driver), device),
    scratch: {},
    reports,
  };
  // The handwritten kernels and their uploads overwrite tensors, which plans never do.
  const overwriting: Streams = {
    ...streams,
    launch: (...given) => (tensors.forgetCopies(), streams.launch(...given)),
    upload: (...given) => (tensors.forgetCopies(), streams.upload(...given)),
    wait: () => inWordsOfWasm(streams.wait),
  };
  const gpu = openGpu(
    overwriting,
    {
      flatOf: tensors.changingFlatOf,
      allocate(length) {
        const tensor = tf.keep(tensors.allocate([length]));
        return { ...tensors.flatOf(tensor), tensor };
      },
    },
    pinnedStaging,
  );
  const accelerator: Accelerator = {
    ...createTensorOperations(tf, tensors, gpu),
    openGpu: (given) => ((warn = given), gpu),
  };
  return { runtime, tensors, accelerator, copied };
}

function createTensorOperations(
  tf: Tf,
  tensors: GpuTensors,
  gpu: Gpu,
): Omit<Accelerator, 'openGpu'> {
  /** On the GPU, by the tables of the host. A recipe has one for each range of pixels. */
  const tables = new WeakMap<Float32Array, Tensor>();

  /** Adds into the first leaf, which it returns. A plan has flushed the tiny elements of its gradient. */
  function addUp(terms: Terms, rounded: Rounded): Tensor {
    if ('sum' in terms) return terms.sum;
    const sum = 'left' in terms ? addUp(terms.left, rounded) : terms.gradient;
    const flat: DeviceFlat = tensors.flatOf(sum);
    if ('left' in terms) gpu.add(flat, flat, tensors.flatOf(addUp(terms.right, rounded)));
    gpu.round(flat, flat, rounded);
    return sum;
  }

  return {
    upload(list) {
      for (const tensor of list) if (tensor.dtype !== 'bool') tensors.flatOf(tensor);
    },
    download(list) {
      // A bad index is reported here.
      gpu.wait();
      return list.map((tensor) => {
        const flat = tensor.dtype === 'float32' ? tensors.find(tensor) : undefined;
        return flat ? tensors.download(flat) : tensor.dataSync<'float32'>();
      });
    },
    lookUp(packed, { table, shape }) {
      if (!tables.has(table)) tables.set(table, tf.keep(tensors.tensorOver(table, [table.length])));
      const numbers = tensors.allocate(shape);
      gpu.lookUp(
        tensors.flatOf(numbers),
        tensors.flatOf(packed),
        tensors.flatOf(tables.get(table)!),
      );
      return numbers;
    },
    // The caller disposes the leaves, so the sum is another tensor with the first one's memory.
    sum: (terms, rounded) => tf.reshape(addUp(terms, rounded), [-1]),
  };
}
