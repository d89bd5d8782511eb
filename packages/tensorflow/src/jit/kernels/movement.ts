/** Kernels of TF.js that move elements, of any dtype. */
import {
  broadcastTo,
  concat,
  gather,
  mirrorPad,
  narrow,
  type Node,
  pad,
  reshape,
  reverse,
  scatterAdd,
  slice,
  stack,
  tile,
  transpose,
} from '@lockstep/compiler';
import { elementCount, type Tf } from '@lockstep/shared';
import type { StridedSliceAttrs, TensorInfo } from '@tensorflow/tfjs';
import { axesOf, type Call, forFloats, type Rule, type Rules } from './rule.ts';

type Padding = readonly (readonly [number, number])[];
type Blocks = Parameters<Tf['backend_util']['getReshaped']>;

/** A rule whose results have the dtype of its first input. */
function moving<Attributes>(
  move: (x: Node, attributes: Attributes) => Node | Node[] | undefined,
): Rule<Attributes> {
  return ({ inputs, dtypes, attributes }) => {
    const moved = move(Object.values(inputs)[0]!, attributes);
    return moved && [moved].flat().map((node) => ({ node, dtype: Object.values(dtypes)[0]! }));
  };
}

function joining(
  join: (parts: Node[], axis: number) => Node,
  addedAxes: number,
): Rule<{ axis: number }> {
  return ({ inputs, dtypes, attributes: { axis } }) => {
    const [dtype, ...others] = new Set(Object.values(dtypes));
    const parts = Object.values(inputs);
    if (others.length > 0) return undefined;
    return {
      node: join(parts, axis < 0 ? axis + parts[0]!.shape.length + addedAxes : axis),
      dtype: dtype!,
    };
  };
}

function split(x: Node, axis: number, sizes: readonly number[]): Node[] {
  let end = 0;
  return sizes.map((size) => narrow(x, axis, (end += size) - size, size));
}

/** Rearranges a tensor as if it had the shape `from`. */
const shuffle = (
  x: Node,
  from: readonly number[],
  order: readonly number[],
  to: readonly number[],
): Node => reshape(transpose(reshape(x, from), order), to);

function gatherRows({
  inputs: { x, indices },
  dtypes,
  attributes,
}: Call<{ axis: number; batchDims: number }>) {
  if (attributes.batchDims !== 0) return undefined;
  const [axis] = axesOf(x!, attributes.axis) as [number];
  const [outer, width] = [x!.shape.slice(0, axis), x!.shape.slice(axis + 1)].map(elementCount);
  const count = elementCount(indices!.shape);
  const rows = gather(
    reshape(x!, [outer!, x!.shape[axis]!, width!]),
    broadcastTo(reshape(indices!, [count]), [outer!, count]),
  );
  return {
    node: reshape(rows, x!.shape.toSpliced(axis, 1, ...indices!.shape)),
    dtype: dtypes['x']!,
  };
}

function sumSegments({
  inputs: { x, segmentIds },
  dtypes,
  attributes,
}: Call<{ numSegments: number }>) {
  if (dtypes['x'] !== 'float32') return undefined;
  const row = x!.shape.slice(segmentIds!.shape.length);
  const count = elementCount(segmentIds!.shape);
  const rows = reshape(x!, [1, count, elementCount(row)]);
  const sums = scatterAdd(rows, reshape(segmentIds!, [1, count]), attributes.numSegments);
  return reshape(sums, [attributes.numSegments, ...row]);
}

const infoOf = ({ shape }: Node): TensorInfo => ({
  dataId: {},
  shape: [...shape],
  dtype: 'float32',
});

export function movementRules(tf: Tf): Rules {
  const { backend_util: utilities, slice_util: slices } = tf;
  return {
    Transpose: moving((x, { perm }: { perm: number[] }) => transpose(x, perm)),
    Reverse: moving((x, { dims }: { dims?: number | number[] }) => reverse(x, axesOf(x, dims))),
    FlipLeftRight: moving((x) => reverse(x, [2])),
    Tile: moving((x, { reps }: { reps: number[] }) => tile(x, reps)),
    Slice: moving((x, { begin, size }: Record<'begin' | 'size', number | number[]>) => {
      const [start, shape] = slices.parseSliceParams(infoOf(x), begin, size);
      return slice(x, start!, shape!);
    }),
    StridedSlice: moving((x, given: StridedSliceAttrs) => {
      const masks = [
        given.beginMask,
        given.endMask,
        given.ellipsisMask,
        given.newAxisMask,
        given.shrinkAxisMask,
      ] as const;
      const { begin, end, strides, finalShape } = slices.sliceInfo(
        [...x.shape],
        given.begin,
        given.end,
        given.strides,
        ...masks,
      );
      const shape = begin.map((first, axis) => Math.ceil((end[axis]! - first) / strides[axis]!));
      return reshape(slice(x, begin, shape, strides), finalShape);
    }),
    SplitV: moving(
      (x, { numOrSizeSplits, axis }: { numOrSizeSplits: number | number[]; axis: number }) => {
        const [along] = axesOf(x, axis) as [number];
        return split(
          x,
          along,
          utilities.prepareSplitSize(infoOf(x), structuredClone(numOrSizeSplits), along),
        );
      },
    ),
    Unpack: moving((x, { axis }: { axis: number }) => {
      const [along] = axesOf(x, axis) as [number];
      const parts = split(x, along, Array<number>(x.shape[along]!).fill(1));
      return parts.map((part) => reshape(part, x.shape.toSpliced(along, 1)));
    }),
    Concat: joining(concat, 0),
    Pack: joining(stack, 1),
    MirrorPad: moving((x, { paddings, mode }: { paddings: Padding; mode: string }) =>
      mirrorPad(x, paddings, mode === 'symmetric'),
    ),
    DepthToSpace: moving(
      (x, { blockSize: side, dataFormat }: { blockSize: number; dataFormat: string }) => {
        const [count, height, width, depth] = x.shape as [number, number, number, number];
        const channels = depth / side ** 2;
        if (dataFormat !== 'NHWC') return undefined;
        const to = [count, height * side, width * side, channels];
        return shuffle(x, [count, height, width, side, side, channels], [0, 1, 3, 2, 4, 5], to);
      },
    ),
    GatherV2: gatherRows,
    UnsortedSegmentSum: sumSegments,
    ...paddingRules(tf),
  };
}

/** The kernels that add zeros or crop. */
function paddingRules({ backend_util: utilities }: Tf): Rules {
  return forFloats({
    PadV2: ({ inputs: { x }, attributes }: Call<{ paddings: Padding; constantValue: number }>) =>
      pad(x!, attributes.paddings, attributes.constantValue),
    SpaceToBatchND({
      inputs: { x },
      attributes,
    }: Call<{ blockShape: number[]; paddings: Padding }>) {
      const { blockShape, paddings } = attributes;
      const padded = pad(x!, [[0, 0], ...paddings]);
      const sizes: Blocks = [[...padded.shape], blockShape, elementCount(blockShape), false];
      const from = utilities.getReshaped(...sizes);
      const order = utilities.getPermuted(from.length, blockShape.length, false);
      return shuffle(padded, from, order, utilities.getReshapedPermuted(...sizes));
    },
    BatchToSpaceND({
      inputs: { x },
      attributes: { blockShape, crops },
    }: Call<{ blockShape: number[]; crops: number[][] }>) {
      const sizes: Blocks = [[...x!.shape], blockShape, elementCount(blockShape)];
      const [from, to] = [utilities.getReshaped(...sizes), utilities.getReshapedPermuted(...sizes)];
      const whole = shuffle(x!, from, utilities.getPermuted(from.length, blockShape.length), to);
      const start = to.map((_, axis) => crops[axis - 1]?.[0] ?? 0);
      return slice(
        whole,
        start,
        to.map((size, axis) => size - start[axis]! - (crops[axis - 1]?.[1] ?? 0)),
      );
    },
  });
}
