/**
 * The equations of TF.js's recurrent cells, and their derivatives. A tensor of one time step has a
 * row for each sample. A tensor of all time steps has those rows one step after the other.
 */
import type { Tensor, Tf } from '@lockstep/shared';
import type { Activation } from './activations.ts';

export interface Cell {
  /** The activation of each block of columns in the weights. */
  readonly blocks: readonly Activation[];
  /** For each product with the recurrent kernel in a time step, how many of those blocks it takes. */
  readonly products: readonly number[];
  /**
   * Computes a time step. `projected` and `kernels` have an entry for each product. `saved` is for
   * the backward pass, and begins with the left factor of each product.
   */
  forward(
    projected: readonly Tensor[],
    kernels: readonly Tensor[],
    states: readonly Tensor[],
  ): { readonly states: Tensor[]; readonly saved: Tensor[] };
  /** Computes the local derivatives, from what `forward` has saved, for all time steps at once. */
  derivatives(saved: readonly Tensor[]): Tensor[];
  /** Computes the gradients of a time step's arguments from those of its new states. */
  backward(
    derivatives: readonly Tensor[],
    transposedKernels: readonly Tensor[],
    gradients: readonly Tensor[],
  ): { readonly states: Tensor[]; readonly projected: Tensor[] };
}

export type CreateCell = (tf: Tf, units: number, activation: Activation, gate: Activation) => Cell;

const blockOf = (tf: Tf, matrix: Tensor, index: number, units: number): Tensor =>
  tf.slice(matrix, [0, index * units], [-1, units]);

export const simpleCell: CreateCell = (tf, _, activation) => ({
  blocks: [activation],
  products: [1],
  forward([x], [kernel], [h]) {
    const next = activation.apply(tf.add(tf.matMul(h!, kernel!), x!));
    return { states: [next], saved: [h!, next] };
  },
  derivatives: ([, next]) => [activation.gradient(tf.onesLike(next!), next!)],
  backward([slope], [kernel], [dh]) {
    const dz = tf.mul(dh!, slope!);
    return { states: [tf.matMul(dz, kernel!)], projected: [dz] };
  },
});

export const lstmCell: CreateCell = (tf, units, activation, gate) => ({
  blocks: [gate, gate, activation, gate],
  products: [4],
  forward([x], [kernel], [h, c]) {
    const z = tf.add(tf.matMul(h!, kernel!), x!);
    // One operation on four blocks costs less than three on one block each.
    const gates = gate.apply(z);
    const [input, forget, output] = [0, 1, 3].map((index) => blockOf(tf, gates, index, units));
    const candidate = activation.apply(blockOf(tf, z, 2, units));
    const memory = tf.add(tf.mul(forget!, c!), tf.mul(input!, candidate));
    const activated = activation.apply(memory);
    return {
      states: [tf.mul(output!, activated), memory],
      saved: [h!, c!, input!, forget!, candidate, output!, activated],
    };
  },
  derivatives([, c, input, forget, candidate, output, activated]) {
    const ofBlocks = [
      gate.gradient(candidate!, input!),
      gate.gradient(c!, forget!),
      activation.gradient(input!, candidate!),
      gate.gradient(activated!, output!),
    ];
    return [tf.concat(ofBlocks, 1), activation.gradient(output!, activated!), forget!];
  },
  backward([ofBlocks, ofMemory, forget], [kernel], [dh, later]) {
    const dc = tf.add(tf.mul(dh!, ofMemory!), later!);
    const dz = tf.mul(tf.concat([dc, dc, dc, dh!], 1), ofBlocks!);
    return { states: [tf.matMul(dz, kernel!), tf.mul(dc, forget!)], projected: [dz] };
  },
});

/** TF.js applies the reset gate before the product (`resetAfter: false`), so a step has two. */
export const gruCell: CreateCell = (tf, units, activation, gate) => ({
  blocks: [gate, gate, activation],
  products: [2, 1],
  forward([xGates, xCandidate], [gateKernel, candidateKernel], [h]) {
    const gates = gate.apply(tf.add(tf.matMul(h!, gateKernel!), xGates!));
    const [update, reset] = [0, 1].map((index) => blockOf(tf, gates, index, units));
    const gated = tf.mul(reset!, h!);
    const candidate = activation.apply(tf.add(tf.matMul(gated, candidateKernel!), xCandidate!));
    return {
      states: [tf.add(tf.mul(update!, tf.sub(h!, candidate)), candidate)],
      saved: [h!, gated, update!, reset!, candidate],
    };
  },
  derivatives: ([h, , update, reset, candidate]) => [
    gate.gradient(tf.sub(h!, candidate!), update!),
    gate.gradient(h!, reset!),
    activation.gradient(tf.sub(1, update!), candidate!),
    update!,
    reset!,
  ],
  backward([ofUpdate, ofReset, ofCandidate, update, reset], [gateKernel, candidateKernel], [dh]) {
    const dCandidate = tf.mul(dh!, ofCandidate!);
    const dGated = tf.matMul(dCandidate, candidateKernel!);
    const dGates = tf.concat([tf.mul(dh!, ofUpdate!), tf.mul(dGated, ofReset!)], 1);
    const direct = tf.add(tf.mul(dh!, update!), tf.mul(dGated, reset!));
    return {
      states: [tf.add(tf.matMul(dGates, gateKernel!), direct)],
      projected: [dGates, dCandidate],
    };
  },
});
