/**
 * Finds the convolutions that count, such as the one with which a partial convolution counts the known
 * pixels of a mask. Their zeros and whole numbers have to be exact, which Winograd's algorithm does not
 * give. A convolution counts if its filter is a constant, or if the forward pass compares its result,
 * rounds it, clips it to a mask, or divides by it. Pure.
 */
import type { Operation, Recording } from '../recording/recording.ts';
import type { TracedCall } from './trace.ts';

const convolutions = /^(Fused)?Conv[23]D(BackpropInput(V2)?)?$/;
/** Kernels whose result jumps, so that the last bits of an input may change all of it. */
const jumping = /^((Not)?Equal|(Greater|Less)(Equal)?|Sign|Step|Floor(Div)?|Ceil|Round|Mod)$/;
/** Kernels that are steep at a zero of their last input. */
const steep = /^(RealDiv|Reciprocal|Sqrt|Rsqrt|Log)$/;
/** After these kernels, no zero or whole number of an input is left. */
const blending = /Conv|MatMul|^(Sigmoid|Tanh|Exp|Softmax|Softplus|ArgMax|ArgMin)$/;

interface Attributes {
  readonly dtype?: string;
  readonly clipValueMax?: number;
  readonly axis?: number | readonly number[];
}

/**
 * Whether an operation's result jumps. `constants` has the first number of each constant, by its
 * slot.
 */
function jumps(
  { name, call, inputs }: Operation<TracedCall>,
  constants: ReadonlyMap<number, number>,
): boolean {
  const { dtype, clipValueMax }: Attributes = call.attributes;
  if (name === 'Cast') return dtype !== 'float32';
  // A limit of 1 makes a mask, and one of 6 is an activation.
  const limits =
    name === 'Minimum' ? inputs.map((use) => constants.get(use!.slot)) : [clipValueMax];
  return jumping.test(name) || limits.some((limit = Infinity) => limit <= 1);
}

const isSquare = ({ name, inputs: [left, right] }: Operation<TracedCall>): boolean =>
  name.startsWith('Square') || (name === 'Multiply' && left!.slot === right!.slot);

/** Returns the steps that average the result of a ReLU over all pixels, as a ResNet does at its end. */
export function findFeaturePooling({ steps }: Recording<TracedCall>): ReadonlySet<object> {
  const operations = steps.filter((step) => 'call' in step);
  const activations = new Set(
    operations.flatMap(({ name, results }) => (name === 'Relu' ? results : [])),
  );
  return new Set(
    operations.filter(({ name, call, inputs: [x] }) => {
      const { axis }: Attributes = call.attributes;
      const isOverPixels = name === 'Mean' && x!.shape.length === 4 && String(axis) === '1,2';
      return isOverPixels && activations.has(x!.slot);
    }),
  );
}

/** Single zeros in the input of a step in `pooling` do not matter to a root or a division after it. */
export function findCountingConvolutions(
  { steps }: Recording<TracedCall>,
  pooling: ReadonlySet<object> = new Set(),
): ReadonlySet<object> {
  const constants = new Map<number, number>();
  for (const step of steps) if (!('call' in step)) constants.set(step.slot, step.values[0]!);
  // The walk goes backwards, from a kernel that jumps or is steep to all that feeds it.
  /** The slots whose values reach a kernel that jumps. */
  const compared = new Set<number>();
  /** The slots whose values reach a kernel that is steep. */
  const divisors = new Set<number>();
  const counting = new Set<object>();
  for (const step of steps.toReversed()) {
    if (!('call' in step) || step.call.isBackward) continue;
    const { name, call, inputs, results } = step;
    const slots = inputs.map((use) => use!.slot);
    const isCompared = results.some((slot) => compared.has(slot));
    const isDivisor = results.some((slot) => divisors.has(slot));
    if (convolutions.test(name)) {
      const isConstant = constants.has(slots[call.names.indexOf('filter')]!);
      if (isCompared || isDivisor || isConstant) counting.add(step);
    }
    if (blending.test(name)) continue;
    if (isCompared || jumps(step, constants)) for (const slot of slots) compared.add(slot);
    // Normalization divides by a root of a mean of squares, for which single zeros do not matter.
    if (isDivisor && !isSquare(step) && !pooling.has(step))
      for (const slot of slots) divisors.add(slot);
    if (steep.test(name)) divisors.add(slots.at(-1)!);
  }
  return counting;
}
