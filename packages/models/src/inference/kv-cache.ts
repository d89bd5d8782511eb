/**
 * Keeps the inputs of attention at earlier positions of texts that grow, so that a further token
 * costs the work of one position (`growing-texts.ts`). The other layers listed
 * here compute each position by itself. A network with any other layer needs whole texts.
 */
import type { Tensor, Tf } from '@lockstep/shared';
import { builtInClassOf } from './built-in-class.ts';
import type { Layer } from './layer.ts';

export interface TextMemory {
  /**
   * Inputs of attention at all positions so far: a tensor [texts, positions, ...] for each call.
   * The memory's owner disposes them.
   */
  readonly given: Tensor[];
  /**
   * Whether the memory suffices for earlier positions of a text: false once another layer than
   * attention was called that may use them.
   */
  isComplete: boolean;
}

/**
 * Classes of layers with which a text can be computed position by position: they use no other
 * position, or remember it.
 */
const byPosition: ReadonlySet<string> = new Set(
  (
    'InputLayer Sequential Model Functional CausalAttention Embedding Dense Activation ReLU LeakyReLU ELU Add Average Maximum Minimum Multiply ' +
    'Dropout AlphaDropout GaussianDropout GaussianNoise'
  ).split(' '),
);

let current: { readonly memory: TextMemory; readonly start: number; calls: number } | undefined;

/**
 * Runs a network on the positions of texts from `start` on. Attention reads the earlier positions
 * from memory, and adds the new ones.
 */
export function remembering<T>(memory: TextMemory, start: number, pass: () => T): T {
  current = { memory, start, calls: 0 };
  try {
    return pass();
  } finally {
    current = undefined;
  }
}

/**
 * Adds attention's input at the last positions, and returns that at all positions. Undefined
 * outside of `remembering`.
 */
export function remembered(
  tf: Tf,
  input: Tensor,
): { readonly all: Tensor; readonly start: number } | undefined {
  if (current === undefined) return undefined;
  const { memory, calls, start } = current;
  const before = memory.given[calls];
  const all = tf.keep(
    start === 0 ? input.clone() : tf.concat([tf.slice(before!, [0, 0], [-1, start]), input], 1),
  );
  before?.dispose();
  memory.given[calls] = all;
  current.calls += 1;
  return { all, start };
}

/**
 * Makes a layer that may use other positions mark the memory as incomplete. Call it after all else
 * that changes the layer.
 */
export function watchPositions(layer: Layer): void {
  // Samples and positions are the first two axes.
  const isNormal =
    builtInClassOf(layer) === 'LayerNormalization' &&
    (layer as unknown as { axis: number[] }).axis.every((axis) => axis > 1);
  if (isNormal || byPosition.has(builtInClassOf(layer) ?? '')) return;
  const call = layer.call.bind(layer);
  layer.call = (inputs, kwargs) => {
    if (current !== undefined) current.memory.isComplete = false;
    return call(inputs, kwargs);
  };
}
