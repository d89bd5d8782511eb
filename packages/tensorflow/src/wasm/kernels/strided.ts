/**
 * Slice, SplitV, Unpack, Tile, Transpose, Equal and Identity on wasm, up to a hundred times faster
 * than TF.js's kernels, which compute the source of each number separately, or copy a whole tensor
 * for each of its parts. Other types than float32 are left to TF.js.
 */
import { elementCount } from '@lockstep/shared';
import type {
  SliceAttrs,
  SplitVAttrs,
  TensorInfo,
  TileAttrs,
  TransposeAttrs,
  UnpackAttrs,
} from '@tensorflow/tfjs';
import type { Inputs, KernelHost, KernelTable } from './kernel-host.ts';

/** Most axes of a tensor for which TF.js has a fast kernel for transpositions. */
const fastRank = 3;

export const stridedKernels: KernelTable = {
  Slice(host, { x }: Inputs<'x'>, { begin, size }: SliceAttrs) {
    if (x.dtype !== 'float32') return undefined;
    const [first, shape] = host.tf.slice_util.parseSliceParams(x, begin, size);
    return slice(host, x, first!, shape!);
  },
  SplitV(host, { x }: Inputs<'x'>, { numOrSizeSplits, axis }: SplitVAttrs) {
    if (x.dtype !== 'float32') return undefined;
    const [at] = host.tf.util.parseAxisParam(axis, x.shape);
    return split(host, x, at!, host.tf.backend_util.prepareSplitSize(x, numOrSizeSplits, at));
  },
  Unpack(host, { value }: Inputs<'value'>, { axis }: UnpackAttrs) {
    if (value.dtype !== 'float32') return undefined;
    const [at] = host.tf.util.parseAxisParam(axis, value.shape);
    const shape = value.shape.toSpliced(at!, 1);
    return split(host, value, at!, Array<number>(value.shape[at!]!).fill(1)).map((part) => ({
      ...part,
      shape,
    }));
  },
  Tile(host, { x }: Inputs<'x'>, { reps }: TileAttrs) {
    if (x.dtype !== 'float32' || reps.length !== x.shape.length) return undefined;
    const shape = x.shape.flatMap((size, axis) => [reps[axis]!, size]);
    const strides = stridesOf(x.shape).flatMap((stride) => [0, stride]);
    return {
      ...copyStrided(host, x, shape, strides),
      shape: x.shape.map((size, axis) => size * reps[axis]!),
    };
  },
  Transpose(host, { x }: Inputs<'x'>, { perm }: TransposeAttrs) {
    // Dense layers "transpose" their kernels so in each call on sequences.
    if (perm.every((axis, index) => axis === index)) return host.share(x, x.shape);
    if (x.shape.length <= fastRank || x.dtype !== 'float32') return undefined;
    const strides = stridesOf(x.shape);
    return copyStrided(
      host,
      x,
      perm.map((axis) => x.shape[axis]!),
      perm.map((axis) => strides[axis]!),
    );
  },
  Equal(host, { a, b }: Inputs<'a' | 'b'>, attributes: object, replaced) {
    const shape = host.tf.backend_util.assertAndGetBroadcastShape(a.shape, b.shape);
    const isWhole = (side: TensorInfo): boolean => host.tf.util.arraysEqual(side.shape, shape);
    if ((isWhole(a) && isWhole(b)) || a.dtype !== 'float32' || b.dtype !== 'float32')
      return undefined;
    const whole = [a, b].map((side) =>
      isWhole(side) ? host.share(side, shape) : broadcast(host, side, shape),
    );
    const result = replaced({ a: whole[0]!, b: whole[1]! }, attributes);
    whole.forEach(host.free);
    return result;
  },
  // TF.js copies here. Its engine clones each tensor that a gradient needs, and tensors never
  // change in place.
  Identity: (host, { x }: Inputs<'x'>) => host.share(x, x.shape),
};

function slice(
  host: KernelHost,
  x: TensorInfo,
  begin: readonly number[],
  shape: readonly number[],
): TensorInfo {
  const strides = stridesOf(x.shape);
  const start = strides.reduce((sum, stride, axis) => sum + stride * begin[axis]!, 0);
  return copyStrided(host, x, shape, strides, start);
}

function split(
  host: KernelHost,
  x: TensorInfo,
  axis: number,
  sizes: readonly number[],
): TensorInfo[] {
  let start = 0;
  return sizes.map((size) => {
    const begin = x.shape.map((_, index) => (index === axis ? start : 0));
    start += size;
    return slice(host, x, begin, x.shape.with(axis, size));
  });
}

function broadcast(host: KernelHost, x: TensorInfo, shape: readonly number[]): TensorInfo {
  const aligned = [...Array<number>(shape.length - x.shape.length).fill(1), ...x.shape];
  const strides = stridesOf(aligned).map((stride, axis) => (aligned[axis] === 1 ? 0 : stride));
  return copyStrided(host, x, shape, strides);
}

/** How many elements lie between one index of an axis and the next, for each axis. */
export function stridesOf(shape: readonly number[]): number[] {
  return shape.map((_, axis) => elementCount(shape.slice(axis + 1)));
}

/**
 * Copies elements: [i, j, ...] of the result is number `start + i strides[0] + j strides[1] +
 * ...` of `x`. A stride of 0 repeats.
 */
export function copyStrided(
  host: KernelHost,
  x: TensorInfo,
  shape: readonly number[],
  strides: readonly number[],
  start = 0,
): TensorInfo {
  const result = host.allocate(shape);
  const from = host.address(x);
  const to = host.view(result);
  const axes = mergeAxes(shape, strides);
  const columns = axes.pop()!;
  const rows = axes.pop() ?? { size: 1, stride: 0 };
  const matrix = [rows.size, 4 * rows.stride, columns.size, 4 * columns.stride] as const;
  /**
   * Copies the elements along `axis` and all later axes. Returns the index in the new tensor after
   * the last one.
   */
  const write = (axis: number, source: number, target: number): number => {
    if (axis === axes.length) {
      host.kernels.copyMatrix(to.byteOffset + 4 * target, from + 4 * source, ...matrix);
      return target + rows.size * columns.size;
    }
    const { size, stride } = axes[axis]!;
    let end = target;
    for (let index = 0; index < size; index += 1)
      end = write(axis + 1, source + index * stride, end);
    return end;
  };
  if (to.length > 0) write(0, start, 0);
  return result;
}

/** Describes a strided copy with as few axes as possible, at least one. */
function mergeAxes(
  shape: readonly number[],
  strides: readonly number[],
): { readonly size: number; readonly stride: number }[] {
  const axes = [{ size: 1, stride: 1 }];
  for (const [axis, size] of [...shape.entries()].toReversed()) {
    const stride = strides[axis]!;
    const inner = axes[0]!;
    if (inner.size === 1) axes[0] = { size, stride };
    else if (stride === inner.stride * inner.size) inner.size *= size;
    else if (size !== 1) axes.unshift({ size, stride });
  }
  return axes;
}
