/** Turns a recording into the compiler's nodes. Pure. */
import {
  broadcastTo,
  constant,
  external,
  filled,
  input,
  type Node,
  noteOrigin,
  reshape,
  withoutReshape,
} from '@lockstep/compiler';
import { elementCount } from '@lockstep/shared';
import type { Operation, Recording, Use, Values } from '../recording/recording.ts';
import { findCountingConvolutions } from './counting.ts';
import type { TranslateKernel } from './kernels/index.ts';
import type { Typed } from './kernels/rule.ts';
import type { TracedCall } from './trace.ts';
import type { Uncovered } from './uncovered.ts';

export interface Translation {
  readonly inputCount: number;
  /** The results of the recorded calls, in their order. */
  readonly program: readonly Node[];
  /** An empty one must not become part of a graph. */
  readonly outputs: readonly Typed[];
  /** By the id of an external node. */
  readonly uncovered: readonly Uncovered[];
}

/** Kernels whose result is zero if the gradient that they are given is. */
const linear =
  /^(Multiply|Neg|Sum|Transpose|Slice|Reverse|Cast|BatchMatMul|(Conv[23]D|DepthwiseConv2dNative)(Backprop\w+)?|(Avg|Max)Pool(3D)?Grad)$/;

/** A large constant whose elements are all equal is recorded as one of them. */
const constantOf = (values: Values, shape: readonly number[]): Node =>
  values.length < elementCount(shape)
    ? filled(values[0]!, shape)
    : constant(values instanceof Uint8Array ? Float32Array.from(values) : values, shape);

/** A call as in `Conv2D [32,28,28,1] [3,3,1,64] -> [32,14,14,64]`. */
function describeCall({ name, inputs, call }: Operation<TracedCall>): string {
  const shapes = inputs.slice(0, 2).map((use) => `[${use!.shape.join()}]`);
  return `${name} ${shapes.join(' ')} -> [${call.results[0]!.shape.join()}]`;
}

export function translate(
  recording: Recording<TracedCall>,
  translateKernel: TranslateKernel,
  counting = findCountingConvolutions(recording),
): Translation {
  const nodes = new Map<number, Node>();
  const uncovered: Uncovered[] = [];
  /**
   * The slots that stand for no gradient. Below a ReLU, a gradient penalty has none, and TF.js would
   * take zeros through a whole backward pass.
   */
  const absent = new Set<number>();
  /** A ReLU's result has the sign of its input, which the backward pass then need not keep. */
  const activated = new Map<Node, Node>();

  function typed({ slot, shape, dtype }: Use): Typed {
    const isMade = slot >= recording.inputCount && !shape.includes(0);
    return { node: isMade ? reshape(nodes.get(slot)!, shape) : input(slot, shape), dtype };
  }

  /** An output is a use too, which the translator has to see: it may have put off a sum. */
  function finish(output: Typed): Typed {
    const call = { names: ['x'], attributes: { dtype: output.dtype } };
    return translateKernel('Cast', call, [output])?.[0] ?? output;
  }

  function resultsOf(step: Operation<TracedCall>): (Node | undefined)[] {
    const { name, call, inputs: uses, results } = step;
    const inputs = uses.map((use) => typed(use!));
    const [x] = inputs as [Typed];
    const { shape } = call.results[0]!;
    const missing = uses.findIndex((use) => absent.has(use!.slot));
    if (!shape.includes(0) && (name === 'ZerosLike' || (missing !== -1 && linear.test(name)))) {
      absent.add(results[0]!);
      return [filled(0, shape)];
    }
    if (!shape.includes(0) && name === 'Add' && missing !== -1) {
      if (uses.every((use) => absent.has(use!.slot))) absent.add(results[0]!);
      return [broadcastTo(inputs[1 - missing]!.node, shape)];
    }
    const sign = name === 'Step' ? activated.get(withoutReshape(x.node)) : undefined;
    const found = translateKernel(
      name,
      counting.has(step) ? { ...call, attributes: { ...call.attributes, isCount: true } } : call,
      sign ? [{ ...x, node: reshape(sign, shape) }] : inputs,
    );
    const keepsSign =
      name === 'Relu' ||
      (name === 'LeakyRelu' && (call.attributes as { alpha: number }).alpha >= 0);
    if (found !== undefined && keepsSign) activated.set(withoutReshape(x.node), found[0]!.node);
    if (found !== undefined) return found.map(({ node }) => node);
    const operands = inputs.flatMap(({ node }) => (node.shape.includes(0) ? [] : node));
    return call.results.map((result, index) => {
      const id =
        uncovered.push({
          name,
          call,
          inputs: uses as readonly Use[],
          result: { ...result, index },
        }) - 1;
      return result.shape.includes(0) ? undefined : external(id, operands, result.shape);
    });
  }

  for (const step of recording.steps) {
    if ('call' in step)
      resultsOf(step).forEach((node, index) => {
        if (node === undefined) return;
        noteOrigin(node, describeCall(step));
        nodes.set(step.results[index]!, node);
      });
    else if (step.values.length > 0) nodes.set(step.slot, constantOf(step.values, step.shape));
  }
  return {
    inputCount: recording.inputCount,
    program: [...nodes.values()],
    outputs: recording.outputs.map(typed).map(finish),
    uncovered,
  };
}
