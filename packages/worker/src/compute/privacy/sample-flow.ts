/**
 * Follows the samples of a batch through the kernels of a forward and a backward pass, to prove
 * that a tensor keeps them apart. Clipping all gradients in one pass is only private if it does.
 * The proof goes by kernels and shapes, not by values: a loss that mixes samples only now and then
 * would pass any test with made-up ones. A kernel without a rule here mixes.
 */
import { elementCount, type Tensor } from '@lockstep/shared';
import type { KernelCall, Watcher } from './watch-kernels.ts';

/**
 * - `apart`: the elements are `count` equal blocks, and each block is the same function of one
 *   sample.
 * - `uniform`: no sample has an effect, and all elements are equal. So it is `apart` too, if it has
 *   enough elements.
 * - `shared`: no sample has an effect, as on weights.
 * - `mixed`: anything else, with the kernel that first made it so.
 */
type Flow = 'apart' | 'uniform' | 'shared' | { readonly mixedBy: string };

const names = (list: string): ReadonlySet<string> => new Set(list.split(/\s+/));

/**
 * Kernels that compute each element from those at the same place of their inputs, which are
 * broadcast.
 */
const elementwise =
  names(`Abs Add AddN Atan2 Cast Ceil ClipByValue Cos Elu EluGrad Equal Erf Exp Expm1 Floor FloorDiv FusedBatchNorm Gelu
  GeluGradient Greater GreaterEqual Identity LeakyRelu LeakyReluGrad Less LessEqual Log Log1p LogicalAnd LogicalNot LogicalOr Maximum Minimum Mod
  Multiply Neg NotEqual Pow Prelu RealDiv Reciprocal Relu Relu6 ReluGrad Round Rsqrt Select Selu Sigmoid Sign Sin Softplus Sqrt Square
  SquaredDifference Step Sub Tanh TanhGrad`);
/** Kernels that keep the order of the elements. */
const reshaping = names('Reshape ExpandDims');
/** Kernels that work along the axes of their attribute `axis`. */
const alongAxes = names(
  'All Any ArgMax ArgMin Concat Cumsum Max Mean Min Pack Prod SplitV Sum Unpack',
);
/**
 * Kernels that treat each index of the first axis by itself, if that axis keeps its length. A
 * `filter` is the same for all.
 */
const alongOthers =
  names(`AvgPool AvgPoolGrad CausalAttention CausalAttentionGradient Conv2D Conv2DBackpropInput DepthToSpace
  DepthwiseConv2dNative DepthwiseConv2dNativeBackpropInput MaxPool MaxPoolGrad MirrorPad OneHot PadV2 ResizeBilinear ResizeBilinearGrad
  ResizeNearestNeighbor ResizeNearestNeighborGrad Slice Tile`);

export interface SampleFlow extends Watcher {
  /** Why the samples are not kept apart in a tensor, for people; undefined if they are. */
  obstacleIn(tensor: Tensor): string | undefined;
}

/**
 * Tracks through each kernel whether the samples of a batch stay apart. `samples`: the inputs with
 * `count` samples on their first axis. `others`: weights and the step, which no sample has an
 * effect on.
 */
export function followSamples(
  count: number,
  samples: readonly Tensor[],
  others: readonly Tensor[],
): SampleFlow {
  // Keyed by `dataId`, which a reshaped tensor may share with its source.
  const flows = new WeakMap<object, Flow>();
  for (const { dataId, size } of others) flows.set(dataId, size === 1 ? 'uniform' : 'shared');
  for (const { dataId } of samples) flows.set(dataId, 'apart');
  let isRead = false;
  /** A tensor that no kernel has made is a constant. */
  const flowOf = (tensor: Tensor): Flow =>
    flows.get(tensor.dataId) ??
    (tensor.dataSync().every((value: number, _, all) => value === all[0]) ? 'uniform' : 'shared');

  function resultOf(call: KernelCall): Flow {
    const { name, inputs } = call;
    if (['Fill', 'OnesLike', 'ZerosLike'].includes(name)) return 'uniform';
    const given = new Map(Object.values(inputs).map((tensor) => [tensor, flowOf(tensor)]));
    const all = [...given.values()];
    const mixed = all.find((flow) => typeof flow === 'object');
    if (mixed !== undefined) return mixed;
    const keepsValues = elementwise.has(name) || reshaping.has(name) || name === 'Tile';
    if (keepsValues && all.every((flow) => flow === 'uniform')) return 'uniform';
    if (
      all.some((flow) => flow !== 'shared') &&
      keepsApart(call, count, (tensor) => given.get(tensor)!)
    )
      return 'apart';
    return all.includes('apart') ? { mixedBy: name } : 'shared';
  }

  return {
    ran(call) {
      const flow = resultOf(call);
      for (const { dataId } of call.outputs) if (!flows.has(dataId)) flows.set(dataId, flow);
    },
    read: (dataId) => void (isRead ||= flows.has(dataId)),
    obstacleIn(tensor) {
      const flow = flows.get(tensor.dataId) ?? 'shared';
      if (isRead) return 'it reads the values of a tensor';
      if (typeof flow === 'object') return `its ${flow.mixedBy} may combine samples`;
      return flow === 'shared' || tensor.size % count !== 0
        ? 'it computes with weights independently of the samples'
        : undefined;
    },
  };
}

function keepsApart(call: KernelCall, count: number, flowOf: (tensor: Tensor) => Flow): boolean {
  const { name, inputs, attributes } = call;
  const samples = describeSamples(count, flowOf);
  if (reshaping.has(name)) return true;
  if (elementwise.has(name)) return elementwiseKeepsApart(call, samples);
  if (alongAxes.has(name) || name === 'Softmax' || name === 'Reverse')
    return alongAxesKeepsApart(call, samples);
  if (alongOthers.has(name)) return batchedKeepsApart(call, samples);
  switch (name) {
    case 'Transpose':
      return (attributes['perm'] as number[]).every(
        (from, axis) => from === axis || samples.isInner(Object.values(inputs)[0]!.shape, axis),
      );
    case 'BatchMatMul':
    case '_FusedMatMul':
      return productKeepsApart(call, samples);
    case 'GatherV2':
      return gatherKeepsApart(call, samples);
    case 'CropAndResize':
      return cropKeepsApart(call, samples);
    default:
      return false;
  }
}

type Samples = ReturnType<typeof describeSamples>;

/** Returns the questions that the rules below ask about tensors with `count` samples. */
function describeSamples(count: number, flowOf: (tensor: Tensor) => Flow) {
  /** Whether an axis lies within each sample's block: the axes before it decide the sample. */
  const isInner = (sizes: readonly number[], axis: number): boolean =>
    elementCount(sizes.slice(0, axis)) % count === 0;
  const isShared = (tensor: Tensor): boolean => flowOf(tensor) === 'shared';
  const isConstant = (tensor: Tensor): boolean => flowOf(tensor) !== 'apart';
  return { count, flowOf, isInner, isShared, isConstant };
}

function elementwiseKeepsApart(
  { inputs, outputs }: KernelCall,
  { flowOf, isInner, isShared }: Samples,
): boolean {
  const { shape } = outputs[0]!;
  return (
    isInner(shape, shape.length) &&
    Object.values(inputs).every((tensor) => {
      const own = [...Array<number>(shape.length - tensor.rank).fill(1), ...tensor.shape];
      // Samples may be repeated within their blocks, and what they share may differ within them.
      const matters = (axis: number): boolean =>
        isShared(tensor) ? own[axis] !== 1 : own[axis] !== shape[axis];
      return (
        flowOf(tensor) === 'uniform' ||
        shape.every((_, axis) => !matters(axis) || isInner(shape, axis))
      );
    })
  );
}

function alongAxesKeepsApart(
  { name, inputs, attributes, outputs }: KernelCall,
  { isInner, isShared }: Samples,
): boolean {
  const tensors = Object.values(inputs);
  const first = tensors[0]!;
  const { shape } = outputs[0]!;
  const along =
    attributes['axis'] ?? attributes['reductionIndices'] ?? attributes['dim'] ?? attributes['dims'];
  const axes = along === undefined || along === null ? [0] : ([along].flat() as number[]);
  const rank = name === 'Pack' ? shape.length : first.rank;
  return (
    !tensors.some(isShared) &&
    axes.every((axis) => isInner(first.shape, axis < 0 ? axis + rank : axis))
  );
}

function batchedKeepsApart(
  { inputs, outputs }: KernelCall,
  { isInner, isShared, isConstant }: Samples,
): boolean {
  const { shape } = outputs[0]!;
  const { filter, ...others } = inputs;
  const isWhole = (tensor: Tensor): boolean => !isShared(tensor) && tensor.shape[0] === shape[0];
  return (
    (filter === undefined || isConstant(filter)) &&
    isInner(shape, 1) &&
    Object.values(others).every(isWhole)
  );
}

function productKeepsApart(
  { inputs, attributes, outputs }: KernelCall,
  { count, isInner, isShared, isConstant }: Samples,
): boolean {
  const { shape } = outputs[0]!;
  const { a, b, ...added } = inputs as Readonly<Record<'a' | 'b', Tensor>>;
  if (!Object.values<Tensor>(added).every((tensor) => tensor.rank <= 1 && isConstant(tensor)))
    return false;
  const matrices = elementCount(shape.slice(0, -2));
  const matricesOf = (factor: Tensor): number => elementCount(factor.shape.slice(0, -2));
  const isOwn = (factor: Tensor): boolean => !isShared(factor) && matricesOf(factor) === matrices;
  const isCommon = (factor: Tensor): boolean => isConstant(factor) && matricesOf(factor) === 1;
  if (matrices % count === 0)
    return [a, b].some(isOwn) && [a, b].every((factor) => isOwn(factor) || isCommon(factor));
  return (
    isOwn(a) && isCommon(b) && attributes['transposeA'] !== true && isInner(shape, shape.length - 1)
  );
}

function gatherKeepsApart(
  { inputs, attributes }: KernelCall,
  { isInner, isShared, isConstant }: Samples,
): boolean {
  const { x, indices } = inputs as Readonly<Record<'x' | 'indices', Tensor>>;
  const { axis, batchDims = 0 } = attributes as {
    readonly axis: number;
    readonly batchDims?: number;
  };
  if (batchDims !== 0 || axis < 0) return false;
  if (isConstant(x))
    return axis === 0 && !isShared(indices) && isInner(indices.shape, indices.rank);
  return isConstant(indices) && isInner(x.shape, axis);
}

function cropKeepsApart({ inputs }: KernelCall, { count, isShared }: Samples): boolean {
  const { image, boxes, boxInd } = inputs as Readonly<Record<'image' | 'boxes' | 'boxInd', Tensor>>;
  const isOwnImage =
    isShared(boxInd) && boxInd.dataSync().every((index: number, box: number) => index === box);
  return (
    isOwnImage && [image, boxes].every((tensor) => !isShared(tensor) && tensor.shape[0] === count)
  );
}
