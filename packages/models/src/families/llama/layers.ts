/**
 * The layers of a Llama that have weights, each with its backward pass written out. TensorFlow.js
 * would keep every intermediate result and its gradient until the end of a step, and could not
 * compute activations a second time instead.
 */
import type { Base, Tensor, Tf } from '@lockstep/shared';
import { loraNames } from './adapter.ts';

export type Tensors = Record<string, Tensor>;

export type FrozenWeights = Omit<Base, 'shapes'>;

export interface LayerContext {
  readonly tf: Tf;
  readonly frozen: FrozenWeights;
  /** The names of the model's weights, which tell whether a layer has a bias. */
  readonly names: ReadonlySet<string>;
  readonly normEpsilon: number;
  /** The offset that norms add to their weights. */
  readonly normOffset: number;
  /** LoRA's alpha / rank. */
  readonly loraScale: number;
}

/** One pass through some layers. A backward pass returns the gradient of its input. */
export interface Pass extends LayerContext {
  /**
   * The trained weights: LoRA's matrices, or tensors that replace frozen ones. Forward passes add
   * what their backward passes read.
   */
  readonly saved: Tensors;
  /** The gradients of the trained weights, which backward passes add. */
  readonly gradients: Tensors;
}

export function startPass(context: LayerContext, saved: Tensors): Pass {
  return { ...context, saved, gradients: {} };
}

/**
 * Runs a part of a pass, and frees what it has neither returned, nor saved, nor added to the
 * gradients. Graphs do that by themselves.
 */
export function inScope({ tf, saved, gradients }: Pass, run: () => Tensor): Tensor {
  return tf.tidy(() => [run(), ...Object.values(saved), ...Object.values(gradients)])[0]!;
}

const weightOf = ({ saved, frozen }: Pass, name: string): Tensor =>
  saved[name] ?? frozen.weight(name);
const join = (tf: Tf, parts: Tensor[], axis: number): Tensor =>
  parts.length === 1 ? parts[0]! : tf.concat(parts, axis);
const split = (tf: Tf, whole: Tensor, count: number, axis: number): Tensor[] =>
  count === 1 ? [whole] : tf.split(whole, count, axis);
const sum = (tf: Tf, terms: Tensor[]): Tensor => (terms.length === 1 ? terms[0]! : tf.addN(terms));

/** x W^T for the matrix with this name, or x W with `isBack`. */
export function product(
  { tf, saved, frozen }: Pass,
  x: Tensor,
  name: string,
  isBack = false,
): Tensor {
  if (name in saved) return tf.matMul(x, saved[name]!, false, !isBack);
  return isBack ? frozen.linearTransposed(x, name) : frozen.linear(x, name);
}

/**
 * The names of LoRA's tensors for those of these linear layers that are adapted. `thin`: x A^T,
 * scaled.
 */
function lorasOf({ saved }: Pass, modules: readonly string[]) {
  return modules.flatMap((module, index) => {
    const [a, b] = loraNames(module);
    return a in saved ? [{ index, a, b, thin: `${module} thin` }] : [];
  });
}

/**
 * Linear layers that read the same input. Their matrices A are multiplied as one: thin products are
 * slow.
 */
export function linear(pass: Pass, modules: readonly string[], x: Tensor): Tensor[] {
  const { tf, saved, names, loraScale } = pass;
  const outputs = modules.map((module) => {
    const y = product(pass, x, `${module}.weight`);
    return names.has(`${module}.bias`) ? tf.add(y, weightOf(pass, `${module}.bias`)) : y;
  });
  saved[`${modules[0]} input`] = x;
  const loras = lorasOf(pass, modules);
  if (loras.length === 0) return outputs;
  const matrices = loras.map(({ a }) => saved[a]!);
  const allA = join(tf, matrices, 0);
  saved[`${modules[0]} A`] = allA;
  const thins = split(tf, tf.mul(tf.matMul(x, allA, false, true), loraScale), loras.length, 1);
  for (const [position, { index, b, thin }] of loras.entries()) {
    saved[thin] = thins[position]!;
    outputs[index] = tf.add(outputs[index]!, tf.matMul(thins[position]!, saved[b]!, false, true));
  }
  return outputs;
}

export function linearBack(pass: Pass, modules: readonly string[], dys: readonly Tensor[]): Tensor {
  const { tf, saved, gradients, loraScale } = pass;
  const x = saved[`${modules[0]} input`]!;
  const terms = modules.map((module, index) => {
    const dy = dys[index]!;
    const weight = `${module}.weight`;
    const bias = `${module}.bias`;
    if (weight in saved) gradients[weight] = tf.matMul(dy, x, true);
    if (bias in saved) gradients[bias] = tf.sum(dy, 0);
    return product(pass, dy, weight, true);
  });
  const loras = lorasOf(pass, modules);
  if (loras.length === 0) return sum(tf, terms);
  const dThins = loras.map(({ index, b }) => tf.matMul(dys[index]!, saved[b]!));
  const dThin = tf.mul(join(tf, dThins, 1), loraScale);
  const dAs = split(tf, tf.matMul(dThin, x, true), loras.length, 0);
  for (const [position, { index, a, b, thin }] of loras.entries()) {
    gradients[a] = dAs[position]!;
    gradients[b] = tf.matMul(dys[index]!, saved[thin]!, true);
  }
  return sum(tf, [...terms, tf.matMul(dThin, saved[`${modules[0]} A`]!)]);
}

function gainOf(pass: Pass, weight: string): Tensor {
  return pass.normOffset === 0
    ? weightOf(pass, weight)
    : pass.tf.add(weightOf(pass, weight), pass.normOffset);
}

/** RMSNorm (Zhang & Sennrich 2019) of each row. */
export function norm(pass: Pass, weight: string, x: Tensor): Tensor {
  const { tf, saved, normEpsilon } = pass;
  const factor = tf.rsqrt(tf.add(tf.mean(tf.mul(x, x), 1, true), normEpsilon));
  const unit = tf.mul(x, factor);
  Object.assign(saved, { [`${weight} factor`]: factor, [`${weight} unit`]: unit });
  return tf.mul(unit, gainOf(pass, weight));
}

export function normBack(pass: Pass, weight: string, dy: Tensor): Tensor {
  const { tf, saved, gradients } = pass;
  const factor = saved[`${weight} factor`]!;
  const unit = saved[`${weight} unit`]!;
  if (weight in saved) gradients[weight] = tf.sum(tf.mul(dy, unit), 0);
  const dUnit = tf.mul(dy, gainOf(pass, weight));
  return tf.mul(tf.sub(dUnit, tf.mul(unit, tf.mean(tf.mul(dUnit, unit), 1, true))), factor);
}

/** A function of one tensor whose gradient is written out. */
export interface Differentiable {
  forward(pass: Pass, x: Tensor): Tensor;
  backward(pass: Pass, dy: Tensor): Tensor;
}

export interface Operands {
  /** The weights that the function uses, and whose gradients it gives. */
  readonly trained: Tensors;
  /**
   * Other tensors that the backward pass reads, which TensorFlow.js disposes before it unless they
   * are saved.
   */
  readonly constants?: Tensors;
  /**
   * Gradient checkpointing: saves the input alone, and runs `forward` again in the backward pass.
   */
  readonly recompute?: boolean;
}

/** Runs a function as one operation of TensorFlow.js's tape. */
export function applyWithGradient(
  context: LayerContext,
  { forward, backward }: Differentiable,
  input: Tensor,
  operands: Operands,
): Tensor {
  const { tf } = context;
  const { trained, constants = {}, recompute = false } = operands;
  const operation = tf.customGrad((...inputs) => {
    const save = inputs.at(-1) as (tensors: Tensor[]) => void;
    const pass = startPass(context, { ...constants, ...trained });
    const value = forward(pass, input);
    const kept = recompute ? { ...constants, ...trained, input } : pass.saved;
    save(Object.values(kept));
    const gradFunc = (dy: Tensor, tensors: Tensor[]): Tensor[] =>
      tf.tidy(() => {
        const back = startPass(
          context,
          Object.fromEntries(Object.keys(kept).map((name, index) => [name, tensors[index]!])),
        );
        // The input, made to depend on the gradient: a graph would otherwise merge both forward
        // passes, and keep the activations.
        if (recompute)
          inScope(back, () =>
            forward(back, tf.where(tf.greater(dy, 0), back.saved['input']!, back.saved['input']!)),
          );
        return [backward(back, dy), ...Object.keys(trained).map((name) => back.gradients[name]!)];
      });
    return { value, gradFunc };
  });
  return operation(input, ...Object.values(trained));
}
