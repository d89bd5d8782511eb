/**
 * Makes an error inside a layer name that layer: while a network is built, in the forward pass, and
 * in the backward passes, which run long after the layer has returned.
 */
import { builtInClassOf, isAutomaticName, type Layer } from '@lockstep/models/core';
import { LockstepError, type Recipe, type Tensor, type Tf } from '@lockstep/shared';
import { findMissingIndex, listLookups, noteTable } from './table-lookups.ts';

type Shape = readonly (number | null)[];
type Apply = (this: Layer, inputs: unknown, ...rest: unknown[]) => unknown;

export interface TapeNode {
  readonly kernelName: string;
  readonly inputs: Readonly<Record<string, Tensor>>;
  gradient?: (dys: Tensor[]) => Record<string, () => Tensor>;
}

/** Errors and tape nodes that have their layer. The innermost layer sees them first. */
const attributed = new WeakSet<object>();
const patched = new WeakSet<object>();
/** The layers whose forward or backward pass is running, the innermost last. */
const running: Layer[] = [];
let onResult: ((layer: Layer, result: unknown) => void) | undefined;

export const currentLayer = (): Layer | undefined => running.at(-1);

/** Runs a function, and tells a watcher the result of each layer that it calls. */
export function watchLayers<Result>(watcher: typeof onResult, run: () => Result): Result {
  onResult = watcher;
  try {
    return run();
  } finally {
    onResult = undefined;
  }
}

export function nameLayersInErrors(tf: Tf): void {
  const prototype = tf.layers.Layer.prototype as unknown as { apply: Apply };
  if (patched.has(prototype)) return;
  patched.add(prototype);
  const { apply } = prototype;
  prototype.apply = function (inputs, ...rest) {
    const run = (): unknown => apply.call(this, inputs, ...rest);
    if (this instanceof tf.LayersModel) return run();
    const result = within(tf, this, inputs, run);
    onResult?.(this, result);
    return result;
  };
}

/** Has all that computes the gradient of a node run inside `around`. */
export function aroundGradient(
  node: TapeNode,
  around: <Result>(run: () => Result) => Result,
): void {
  const { gradient } = node;
  if (gradient === undefined) return;
  node.gradient = (dys) =>
    Object.fromEntries(
      Object.entries(around(() => gradient(dys))).map(([input, compute]) => [
        input,
        () => around(compute),
      ]),
    );
}

/** Calls `run`, and rewrites its errors and those of the gradients of its operations. */
function within<Result>(tf: Tf, layer: Layer, inputs: unknown, run: () => Result): Result {
  const { state } = tf.engine();
  const tape = (state.gradientDepth > 0 ? state.activeTape : []) as TapeNode[];
  const start = tape.length;
  running.push(layer);
  try {
    const result = run();
    for (const node of tape.slice(start)) {
      if (node.gradient === undefined || attributed.has(node)) continue;
      attributed.add(node);
      const { x, params = x } = node.inputs;
      if (['GatherV2', 'GatherNd'].includes(node.kernelName)) noteTable(layer, params!.shape);
      aroundGradient(node, (compute) => within(tf, layer, inputs, compute));
    }
    return result;
  } catch (thrown) {
    const error = typeof thrown === 'string' ? new Error(thrown) : thrown;
    if (mayBeOfLayer(error) && !attributed.has(error)) {
      attributed.add(error);
      error.message =
        explainMissingIndex(error.message, [layer]) ?? explain(layer, inputs, error.message);
    }
    throw error;
  } finally {
    running.pop();
  }
}

/** Not for Lockstep's own errors, nor for TensorFlow's other than 3, a wrong argument: a lost GPU. */
function mayBeOfLayer(error: unknown): error is Error {
  if (!(error instanceof Error) || error instanceof LockstepError) return false;
  return !/TF_Status: (?!3\b)/.test(error.message);
}

/** Whether an error has come out of a layer, and names it. */
export const isOfLayer = (error: unknown): boolean => attributed.has(error as object);

const subjects = new WeakMap<Layer, string>();

/**
 * Notes what to call the layers of a network that TF.js has named. It numbers them by process, so only
 * the layers of a script have the names that the user sees. Others are called as their weights are, or
 * else by their place.
 */
export function nameLayers(layers: readonly Layer[], recipe: Recipe, network: string): void {
  const within = Object.keys(recipe.networks).length > 1 ? ` of '${network}'` : '';
  const counts = new Map<string, number>();
  for (const layer of layers) {
    const className = layer.getClassName();
    counts.set(className, (counts.get(className) ?? 0) + 1);
    if (!isAutomaticName(layer.name, className)) continue;
    const owner = layer.weights[0]?.originalName.split('/')[0] ?? '';
    const name = recipe.isFromScript ? layer.name : isAutomaticName(owner, className) && owner;
    const subject = name
      ? `layer '${name}' (${className})`
      : `${className} layer number ${counts.get(className)}`;
    subjects.set(layer, subject + within);
  }
}

export function nameOf(layer: Layer): string {
  const className = layer.getClassName();
  if (!isAutomaticName(layer.name, className)) return `layer '${layer.name}' (${className})`;
  // Its network may still be being built.
  return subjects.get(layer) ?? `an unnamed ${className} layer`;
}

/**
 * Says which of these layers has got an index outside its table, or which lookup outside of layers
 * in a function of `networks`. Undefined for other errors.
 */
export function explainMissingIndex(
  message: string,
  all: readonly Layer[],
  networks?: object,
): string | undefined {
  const { index, size, layers = [] } = findMissingIndex(message, all) ?? {};
  const lookups = size === undefined || networks === undefined ? [] : listLookups(networks, size);
  if (layers.length + lookups.length === 0) return undefined;
  const subject = [...new Set([...layers.map(nameOf), ...lookups])].slice(0, 3).join(' or ');
  const isEmbedding =
    lookups.length === 0 && layers.every((layer) => builtInClassOf(layer) === 'Embedding');
  const remedy =
    isEmbedding && index! > 0 ? `, or raise its inputDim to at least ${index! + 1}` : '';
  return `${subject} has got the index ${index}, and takes only 0 to ${size! - 1}. Correct the data${remedy}`;
}

function explain(layer: Layer, inputs: unknown, message: string): string {
  const shapes = [inputs].flat().map((input) => (input as { shape?: Shape } | undefined)?.shape);
  if (!shapes.every((shape) => shape !== undefined)) return message;
  const subject = nameOf(layer);
  const { targetShape } = layer as { targetShape?: Shape };
  const mismatch = targetShape && explainReshape(shapes[0]!, targetShape);
  if (mismatch !== undefined) return `${subject} ${mismatch}`;
  return `${message.replace(/\.$/, '')}. This is in ${subject}, whose input is ${shapes.map(shown).join(' and ')}`;
}

const shown = (shape: Shape): string =>
  `[${shape.map((size, axis) => (axis === 0 ? 'n' : (size ?? '?'))).join(', ')}]`;

/** Says why the samples of an input do not fit a target shape. Undefined if they may. */
function explainReshape(input: Shape, target: Shape): string | undefined {
  if (input.slice(1).includes(null)) return undefined;
  const product = (sizes: Shape): number => sizes.reduce<number>((all, size) => all * size!, 1);
  const known = target.filter((size) => size !== null && size >= 0);
  const [given, wanted] = [product(input.slice(1)), product(known)];
  const isOpen = known.length < target.length;
  if (isOpen ? given % wanted === 0 : given === wanted) return undefined;
  return `cannot reshape ${shown(input)} to ${shown([null, ...target.map((size) => size ?? -1)])}: a sample has ${given} numbers, and the targetShape needs ${isOpen ? 'a multiple of ' : ''}${wanted}. Change the targetShape, or the size of the layer before it`;
}
