/** Which kernels keep samples apart, and which add them up. A kernel without a rule proves nothing. */
import { isDeepStrictEqual } from 'node:util';
import { elementCount } from '@lockstep/shared';
import { type Flow, Obstacle } from './flow.ts';
import { type Counts, findAxis, type Operand, withRun } from './operands.ts';
import type { Step } from './trace.ts';

export const kernelSet = (names: string): ReadonlySet<string> => new Set(names.split(/\s+/));

const elementwise = kernelSet(`Abs Acos Acosh Add AddN Asin Asinh Atan Atan2 Atanh BitwiseAnd Cast
  Ceil ClipByValue Complex ComplexAbs Cos Cosh Elu EluGrad Equal Erf Exp Expm1 Floor FloorDiv
  FusedBatchNorm Gelu GeluGradient Greater GreaterEqual Imag IsFinite IsInf IsNan LeakyRelu
  LeakyReluGrad Less LessEqual Log Log1p LogicalAnd LogicalNot LogicalOr LogicalXor Maximum Minimum
  Mod Multiply Neg NotEqual Pow Prelu Real RealDiv Reciprocal Relu Relu6 ReluGrad Round Rsqrt Select
  Selu Sigmoid Sign Sin Sinh Softplus Sqrt Square SquaredDifference Step Sub Tan Tanh TanhGrad`);
/** Kernels that keep samples apart whenever their result still has one axis of samples. */
const shownByShape = kernelSet(`All Any ArgMax ArgMin BatchMatMul _FusedMatMul Concat Max Mean Min
  OneHot Pack Prod Sum Transpose Unpack`);
/** Kernels that combine elements along some axes, by default the last, which may keep their lengths. */
const alongAxes = kernelSet('Cumprod Cumsum FFT IFFT Reverse Softmax TopK');
/** Kernels that treat each index of the first axis by itself, in the inputs named `batched`. */
const rowByRow = kernelSet(`AvgPool AvgPool3D AvgPool3DGrad AvgPoolGrad BatchToSpaceND
  CausalAttention CausalAttentionGradient Conv2D Conv2DBackpropInput Conv3D Conv3DBackpropInputV2
  DepthToSpace DepthwiseConv2dNative
  DepthwiseConv2dNativeBackpropInput Dilation2D FlipLeftRight FusedConv2D FusedDepthwiseConv2D LRN
  MaxPool MaxPool3D MaxPool3DGrad MaxPoolGrad ResizeBilinear ResizeBilinearGrad ResizeNearestNeighbor
  ResizeNearestNeighborGrad RotateWithOffset SpaceToBatchND Transform`);
const batched = kernelSet('attentionWeights x dy image images input output transforms');
/** Kernels that add up what each sample gives, if their result has no axis of samples. */
const summing = kernelSet(`BatchMatMul Conv2DBackpropFilter Conv3DBackpropFilterV2
  DepthwiseConv2dNativeBackpropFilter Mean Sum UnsortedSegmentSum`);

/** One step in all traces, with the operands of its inputs. */
export interface Call {
  readonly counts: Counts;
  readonly steps: readonly [Step, ...Step[]];
  readonly operands: readonly Operand[];
}

/** Where the samples are in an output. `isTotal`: they have been added up. */
type Layout = Pick<Flow, 'stride' | 'pattern'> & { readonly axis: number; readonly isTotal?: true };

export function layoutOf(call: Call, output: number): Layout | Obstacle {
  const { counts, steps, operands } = call;
  const { name, outputs } = steps[0];
  const { shape } = outputs[output]!;
  const refuse = (problem: string): Obstacle => new Obstacle(`its ${name} ${problem}`);
  const axisOf = (index: number): number | undefined =>
    findAxis(
      counts,
      steps.map((step) => step.outputs[index]!),
    );
  const axis = axisOf(output);
  if (axis === undefined) {
    const differing = shape.filter((size, at) => size !== steps[1]!.outputs[output]!.shape[at]);
    return refuse(
      differing.length > 1 ? 'pairs each sample with every other' : 'takes a part of the batch',
    );
  }
  // The length of one piece moves all that follow it.
  if (name === 'SplitV' && outputs.some((_, index) => axisOf(index) !== operands[0]!.axis))
    return refuse('takes a part of the batch');

  const given = operands.filter(({ kind }) => kind === 'apart');
  const ownRun = given.find((each) => each.run !== undefined && !each.pattern)?.run;
  const apart = given.map((each) => withRun(counts[0], each, ownRun));
  const inOrder = layoutInOrder(call, apart, axis);
  if (inOrder !== undefined) return inOrder;
  const isSpread = ({ run = 1, ...each }: Operand): boolean =>
    !Number.isInteger(run) || each.shape[each.axis]! % (run * counts[0]) !== 0;
  if (apart.some(isSpread)) return new Obstacle('a reshape spreads the samples over two axes');

  const fixedRun = apart.find((each) => each.run !== undefined)?.run;
  const repeats = name === 'Concat' || (name === 'Tile' && apart.length > 0);
  const run = fixedRun ?? (repeats || axis < 0 ? 1 : shape[axis]! / counts[0]);
  const period = run * counts[0];
  const isAligned = (each: Operand): boolean => {
    if ((each.run ?? run) !== run || each.shape[each.axis]! % period !== 0) return false;
    // The only sample of a shard would be broadcast along any axis, without an error.
    const isBroadcast =
      elementwise.has(name) || (name.endsWith('MatMul') && each.axis < each.shape.length - 2);
    return !isBroadcast || (axis >= 0 && each.shape.length - each.axis === shape.length - axis);
  };
  if (!apart.every(isAligned)) return refuse('joins different samples');

  if (axis >= 0) {
    if (shape[axis]! % period !== 0 || !keepsApart(call, axis, run))
      return refuse('may combine samples');
    const keepsAnyStride = elementwise.has(name) || (name === 'Tile' && apart.length > 0);
    if (fixedRun === undefined && keepsAnyStride)
      return { axis, pattern: findPattern(operands, shape, axis) };
    return { axis, stride: run * elementCount(shape.slice(axis + 1)) };
  }
  if (apart.length === 0)
    return beginsAlike(call, -1, 1) ? { axis } : refuse('depends on the batch size');
  const isTotal = summing.has(name) && apart.length === operands.length;
  return isTotal ? { axis, isTotal } : refuse('combines samples');
}

/** The layout after a kernel that sees only the order of its operands' elements, whatever their shape is. */
function layoutInOrder(
  { steps: [{ name, outputs }], operands }: Call,
  [first, ...others]: readonly Operand[],
  axis: number,
): Layout | undefined {
  const isBroadcast = ({ kind, shape }: Operand) => kind !== 'apart' && elementCount(shape) > 1;
  if (first === undefined || operands.some(isBroadcast)) return undefined;
  if ((name === 'Mean' || name === 'Sum') && elementCount(outputs[0]!.shape) === 1)
    return { axis, isTotal: true };
  if (!elementwise.has(name)) return undefined;
  const { stride, pattern, shape } = first;
  if (others.length === 0) return { axis, stride, pattern };
  const isAlike = (each: Operand): boolean =>
    each.stride === stride && each.axis === first.axis && isDeepStrictEqual(each.shape, shape);
  return stride !== undefined && others.every(isAlike) ? { axis, stride } : undefined;
}

/** The pattern of an output whose operands are all equal along `axis`, from the axes along which they differ. */
function findPattern(
  operands: readonly Operand[],
  shape: readonly number[],
  axis: number,
): Flow['pattern'] {
  const uneven = operands.filter(({ kind, pattern, values }) =>
    kind === 'apart' ? pattern !== undefined : values?.length !== 1,
  );
  const differs = (at: number): boolean =>
    at !== axis && uneven.some((each) => (each.shape.at(at - shape.length) ?? 1) > 1);
  const axes = [...shape.keys()].filter(differs);
  if (axes.length === 0) return undefined;
  const lastBefore = axes.findLast((at) => at < axis) ?? -1;
  const firstAfter = axes.find((at) => at > axis) ?? shape.length;
  return [elementCount(shape.slice(0, lastBefore + 1)), elementCount(shape.slice(firstAfter))];
}

/** Whether a kernel whose output has the samples along `axis` keeps them apart. */
function keepsApart(call: Call, axis: number, run: number): boolean {
  const { counts, steps, operands } = call;
  const { name, attributes, inputs, outputs } = steps[0];
  const [x, other] = operands as [Operand, Operand];
  const period = run * counts[0];
  // Each sample must get whole copies of a shared tensor.
  if (name === 'Tile') return x.axis < 0 ? Number.isInteger(run / x.shape[axis]!) : x.axis === axis;
  if (operands.every(({ kind }) => kind !== 'apart')) return false;
  if (elementwise.has(name) || shownByShape.has(name)) return true;
  if (name === 'OwnRows') return axis === 0 && operands.every((each) => each.axis === 0);
  if (name === 'GatherV2') {
    const batchAxes = (attributes['batchDims'] as number | undefined) ?? 0;
    return x.axis < 0 || other.axis < 0 || (x.axis < batchAxes && x.axis === other.axis);
  }
  if (name === 'GatherNd') return x.axis < 0 && other.axis < other.shape.length - 1;
  if (axis !== x.axis) return false;
  if (rowByRow.has(name))
    return Object.keys(inputs).every(
      (input, index) => operands[index]!.axis === (batched.has(input) ? 0 : -1),
    );
  if (alongAxes.has(name)) {
    const along = attributes['axis'] ?? attributes['dim'] ?? attributes['dims'];
    const axes = [along ?? (name === 'Reverse' ? axis : -1)].flat() as number[];
    return axes.every((each) => (each + x.shape.length) % x.shape.length !== axis);
  }
  switch (name) {
    case 'SplitV':
      return outputs.every(({ shape }) => shape[axis]! % period === 0);
    case 'Slice':
    case 'PadV2':
      return beginsAlike(call, axis, period);
    case 'MirrorPad':
      return beginsAlike(call, axis, Infinity) && outputs[0]!.shape[axis] === x.shape[axis];
    case 'StridedSlice': {
      const stride = (attributes['strides'] as number[] | undefined)?.[0] ?? 1;
      const movesAxes = Boolean(attributes['ellipsisMask']) || Boolean(attributes['newAxisMask']);
      return axis === 0 && stride === 1 && !movesAxes && beginsAlike(call, 0, Infinity);
    }
    case 'UnsortedSegmentSum':
      return axis > 0 && other.axis < 0;
    default:
      return false;
  }
}

/**
 * Whether a slice or a padding begins at the same place in all traces, and along `axis` after a whole
 * number of periods, in each of which every sample occurs once.
 */
function beginsAlike({ counts, steps }: Call, axis: number, period: number): boolean {
  const offsets = steps.map(({ attributes }, trace) => {
    const given = [attributes['begin'] ?? attributes['paddings'] ?? []].flat();
    return (given as (number | number[])[]).map((each, at) => {
      const offset = [each].flat()[0]!;
      return at === axis ? (offset * counts[0]) / counts[trace]! : offset;
    });
  });
  const areEqual = offsets.every((each) => isDeepStrictEqual(each, offsets[0]));
  return areEqual && (offsets[0]![axis] ?? 0) % period === 0;
}

/** Whether a step broadcasts [n] against [n, 1] in every trace. */
export function broadcastsToPairs(counts: Counts, steps: readonly Step[]): boolean {
  return steps.every(({ name, inputs }, trace) => {
    if (!elementwise.has(name)) return false;
    const shapes = Object.values(inputs).map(({ shape }) => shape.join());
    return shapes.includes(`${counts[trace]}`) && shapes.includes(`${counts[trace]},1`);
  });
}
