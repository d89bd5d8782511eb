/** Kernels that make, choose and move elements. */
import { isDeepStrictEqual } from 'node:util';
import type { Value } from '../graph.ts';
import type { ElementType } from '../model-file.ts';
import type { Size } from '../sizes.ts';
import { asNumbers, axisOf, type Call, type Translations } from './call.ts';

/** A position beyond the end of any axis. */
const far = 2 ** 31;

const typeOf = ({ results }: Call): ElementType => results[0]!.dtype as ElementType;

const filled = (call: Call, value: Size): Value => call.graph.fill(value, typeOf(call), call.shape);

/** Takes `sizes` elements from `starts` on, along these axes. */
function slice(
  { graph, x }: Call,
  axes: readonly number[],
  starts: readonly Size[],
  sizes: readonly Size[],
): Value {
  if (axes.length === 0) return x;
  const from = graph.integers(starts);
  return graph.op('Slice', [
    x,
    from,
    graph.op('Add', [from, graph.integers(sizes)]),
    graph.integers(axes),
  ]);
}

type Paddings = readonly (readonly [before: Size, after: Size])[];
const padsOf = ({ graph }: Call, paddings: Paddings): Value =>
  graph.integers([...paddings.map(([before]) => before), ...paddings.map(([, after]) => after)]);

type Masks = Record<
  'beginMask' | 'endMask' | 'ellipsisMask' | 'newAxisMask' | 'shrinkAxisMask',
  number
>;

function stridedSlice({
  graph,
  x,
  attributes,
  shape,
  unsupported,
}: Call<Record<'begin' | 'end' | 'strides', number[]> & Masks>): Value {
  const { begin, end, beginMask, endMask, shrinkAxisMask } = attributes;
  if (attributes.ellipsisMask !== 0 || attributes.newAxisMask !== 0)
    unsupported('ellipsisMask or newAxisMask');
  const has = (mask: number, axis: number): boolean => (mask & (1 << axis)) !== 0;
  const ranges = begin.map((start, axis) => {
    if (has(shrinkAxisMask, axis)) return [start, start === -1 ? far : start + 1, 1];
    const stride = attributes.strides[axis] ?? 1;
    const [first, last] = stride > 0 ? [0, far] : [-1, -far];
    return [has(beginMask, axis) ? first : start, has(endMask, axis) ? last : end[axis]!, stride];
  });
  const [starts, ends, strides] = [0, 1, 2].map((part) =>
    graph.integers(ranges.map((range) => range[part]!)),
  );
  return graph.reshape(
    graph.op('Slice', [x, starts, ends, graph.integers([...begin.keys()]), strides]),
    shape,
  );
}

export const shapes: Translations = {
  Fill: (call: Call<{ value: Size }>) => filled(call, call.attributes.value),
  ZerosLike: (call: Call) => filled(call, 0),
  OnesLike: (call: Call) => filled(call, 1),
  Range(call: Call<Record<'start' | 'stop' | 'step', Size>>) {
    const {
      graph,
      attributes: { start, stop, step },
    } = call;
    const first = graph.scalar(start, typeOf(call));
    // TF.js counts down by itself. The number of elements is TF.js's too, so that rounding cannot
    // add one.
    const isDown =
      step === 1 && typeof start === 'number' && typeof stop === 'number' && stop < start;
    const positions = graph.op('Range', [0, graph.scalar(call.shape[0]!, 'int32'), 1]);
    return graph.op('Add', [
      first,
      graph.op('Mul', [
        graph.cast(positions, first.type),
        graph.scalar(isDown ? -1 : step, first.type),
      ]),
    ]);
  },
  // ONNX's OneHot counts a negative index from the end. TF.js gives it no class, and recipes use
  // that for missing values.
  OneHot(call: Call<Record<'depth' | 'onValue' | 'offValue', Size>>) {
    const {
      graph,
      x,
      attributes: { depth, onValue, offValue },
    } = call;
    const classes = graph.op('Range', [0, graph.scalar(depth, 'int32'), 1]);
    const isOn = graph.op('Equal', [graph.op('Unsqueeze', [x, graph.integers([-1])]), classes]);
    return graph.op('Where', [
      isOn,
      graph.scalar(onValue, typeOf(call)),
      graph.scalar(offValue, typeOf(call)),
    ]);
  },
  Concat(call: Call<{ axis: number }>) {
    const parts = call.all
      .filter(({ shape }) => !shape.includes(0))
      .map((each) => call.graph.cast(each, typeOf(call)));
    return call.graph.op('Concat', parts, { axis: call.attributes.axis });
  },
  Pack({ graph, all, attributes: { axis } }: Call<{ axis: number }>) {
    return graph.op(
      'Concat',
      all.map((each) => graph.op('Unsqueeze', [each, graph.integers([axis])])),
      { axis },
    );
  },
  Unpack: ({ graph, x, results, attributes: { axis } }: Call<{ axis: number }>) =>
    results.map((_, index) => graph.op('Gather', [x, graph.scalar(index, 'int64')], { axis })),
  SplitV({ graph, x, results, attributes }: Call<{ axis: number }>) {
    const axis = axisOf(attributes.axis, x);
    const sizes = graph.integers(results.map(({ shape }) => shape[axis]!));
    return graph.node(
      { operator: 'Split', attributes: { axis } },
      [x, sizes],
      results.map(() => x.type),
    );
  },
  Slice(call: Call<{ begin: Size | readonly Size[] }>) {
    const axes = [...call.shape.keys()].filter(
      (axis) => !isDeepStrictEqual(call.shape[axis], call.x.shape[axis]),
    );
    const begin = [call.attributes.begin].flat();
    return slice(
      call,
      axes,
      axes.map((axis) => begin[axis] ?? 0),
      axes.map((axis) => call.shape[axis]!),
    );
  },
  StridedSlice: stridedSlice,
  Reverse({
    graph,
    x,
    attributes: { dims },
  }: Call<{ dims: number | readonly number[] | undefined }>) {
    const axes = [dims ?? [...x.shape.keys()]].flat();
    const [starts, ends, strides] = [-1, -far, -1].map((value) =>
      graph.integers(axes.map(() => value)),
    );
    return axes.length === 0
      ? x
      : graph.op('Slice', [x, starts, ends, graph.integers(axes), strides]);
  },
  Transpose: ({ graph, x, attributes: { perm } }: Call<{ perm: readonly number[] }>) =>
    graph.op('Transpose', [x], { perm }),
  Tile: ({ graph, x, attributes }: Call<{ reps: readonly Size[] }>) =>
    graph.op('Tile', [x, graph.integers(attributes.reps)]),
  PadV2(call: Call<{ paddings: Paddings; constantValue: Size }>) {
    const { graph, attributes } = call;
    const x = asNumbers(call, call.x);
    return graph.op('Pad', [
      x,
      padsOf(call, attributes.paddings),
      graph.scalar(attributes.constantValue, x.type),
    ]);
  },
  MirrorPad(call: Call<{ paddings: Paddings; mode: 'reflect' | 'symmetric' }>) {
    const { paddings, mode } = call.attributes;
    if (mode !== 'reflect') call.unsupported(`the mode '${mode}'`);
    return call.graph.op('Pad', [asNumbers(call, call.x), padsOf(call, paddings)], { mode });
  },
  GatherV2({
    graph,
    x,
    inputs: { indices },
    attributes: { axis, batchDims },
    unsupported,
  }: Call<{ axis: number; batchDims: number }>) {
    return batchDims === 0 ? graph.op('Gather', [x, indices], { axis }) : unsupported('batchDims');
  },
  GatherNd: ({ graph, inputs: { params, indices } }: Call) =>
    graph.op('GatherND', [params, graph.cast(indices!, 'int64')]),
};
