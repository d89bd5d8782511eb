/**
 * Large constants whose elements are all equal, such as the ones in the gradient of a mean. While a
 * function is traced, they have one number and no memory, like PyTorch's expanded scalars.
 */
import { elementCount, type Tensor, type Tf } from '@lockstep/shared';
import type { TensorInfo } from '@tensorflow/tfjs';
import type { Heap } from './heap.ts';
import type { KernelArguments } from '../recording/intercept-kernels.ts';

/** A smaller constant is made and copied in less time than it takes to tell it from others. */
const smallestUniform = 4096;

/** The kernels with which the gradients of sums and means scale their ones. */
const scalings: Readonly<Record<string, (a: number, b: number) => number>> = {
  Multiply: (a, b) => a * b,
  RealDiv: (a, b) => a / b,
};

const isLarge = ({ shape, dtype }: Pick<TensorInfo, 'shape' | 'dtype'>): boolean =>
  dtype === 'float32' && elementCount(shape) >= smallestUniform;

/** The number that all elements are, bit for bit. Undefined if they differ, or are NaN. */
function commonValue(values: Float32Array): number | undefined {
  const words = new Int32Array(values.buffer, values.byteOffset, values.length);
  for (let index = 1; index < words.length; index += 1)
    if (words[index] !== words[0]) return undefined;
  return Number.isNaN(values[0]) ? undefined : values[0];
}

export function createUniforms(tf: Tf, heap: Heap) {
  const { backend } = heap;
  const made = new Set<TensorInfo>();

  function make(shape: readonly number[], value: number | undefined): TensorInfo | undefined {
    const fits = isLarge({ shape: shape as number[], dtype: 'float32' });
    if (!fits || value === undefined || Number.isNaN(value)) return undefined;
    const info = heap.repeat(Math.fround(value), shape);
    made.add(info);
    return info;
  }

  const valueOf = (info: TensorInfo): number | undefined =>
    info.dtype === 'float32'
      ? (heap.repeatedOf(info) ?? commonValue(heap.arrayOf(info) ?? heap.floatsOf(info)))
      : undefined;

  function scale(name: string, a: TensorInfo, b: TensorInfo): TensorInfo | undefined {
    if (!isLarge(a) && !isLarge(b)) return undefined;
    const [left, right] = [valueOf(a), valueOf(b)];
    if (left === undefined || right === undefined) return undefined;
    const shape = tf.backend_util.assertAndGetBroadcastShape(a.shape, b.shape);
    return make(shape, scalings[name]!(left, right));
  }

  /** TF.js's gradients of `sum` and `mean`, except that their ones are never written down. */
  function replaceGradients(): () => void {
    const stock = ['Sum', 'Mean'].map((name) => {
      const config = tf.getGradient(name);
      return { config, gradFunc: config.gradFunc };
    });
    for (const { config, gradFunc } of stock)
      config.gradFunc = (dy, saved, attributes) => {
        const [x] = saved as [Tensor];
        if (!isLarge(x)) return gradFunc(dy, saved, attributes);
        const axes = tf.util.parseAxisParam(attributes['axis'] as number[], x.shape);
        const kept = x.shape.map((size, axis) => (axes.includes(axis) ? 1 : size));
        const ones = (): Tensor => tf.engine().makeTensorFromTensorInfo(make(x.shape, 1)!);
        const spread = (): Tensor => tf.mul(tf.reshape(dy as Tensor, kept), ones());
        const count = x.size / elementCount(kept);
        return { x: config.kernelName === 'Sum' ? spread : () => tf.div(spread(), count) };
      };
    return () => stock.forEach(({ config, gradFunc }) => (config.gradFunc = gradFunc));
  }

  return {
    /** The one number of a constant that is large and uniform. */
    valueOf: (info: TensorInfo): number | undefined => (isLarge(info) ? valueOf(info) : undefined),
    /** Answers a call of a kernel on constants, if its result is large and uniform. */
    compute(name: string, { inputs, attrs }: KernelArguments): TensorInfo | undefined {
      const { x, a, b } = inputs;
      if (name in scalings) return scale(name, a!, b!);
      // The tape copies what it saves, and gradients cast it.
      const isCopy = name === 'Identity' || (name === 'Cast' && attrs!['dtype'] === 'float32');
      if (isCopy) return make(x!.shape, heap.repeatedOf(x!));
      if (name === 'Tile' && x!.dtype === 'float32' && elementCount(x!.shape) === 1) {
        const shape = x!.shape.map((_, axis) => (attrs!['reps'] as number[])[axis]!);
        return make(shape, valueOf(x!));
      }
      if (name === 'OnesLike' || name === 'ZerosLike')
        return isLarge(x!) ? make(x!.shape, Number(name === 'OnesLike')) : undefined;
      if (name !== 'Fill' || attrs!['dtype'] !== 'float32') return undefined;
      return make(attrs!['shape'] as number[], attrs!['value'] as number);
    },
    /**
     * Has `tf.ones`, `tf.zeros` and gradients make such constants, until the returned function is
     * called. `isInKernel`: whether a kernel is running, which needs memory for what it makes.
     */
    begin(isInKernel: () => boolean): () => void {
      const restoreGradients = replaceGradients();
      const write = backend.write.bind(backend);
      // An own property hides the class's method; deleting it restores the method.
      const hooked: Partial<typeof backend> = backend;
      hooked.write = (values, shape, dtype) => {
        const mayRepeat =
          values instanceof Float32Array && isLarge({ shape, dtype }) && !isInKernel();
        const info = mayRepeat ? make(shape, commonValue(values)) : undefined;
        return info?.dataId ?? write(values, shape, dtype);
      };
      return () => {
        delete hooked.write;
        restoreGradients();
      };
    },
    /** Gives memory to those that outlive a recording. */
    loadKept(): void {
      for (const info of made) if (backend.refCount(info.dataId) > 0) heap.load(info);
      made.clear();
    },
  };
}
