/**
 * Logits of texts that grow by one token at a time, in the worker and in browsers.
 *
 * A further token costs the work of one position, since `logits` of the recipe is cut where it
 * calls its network. The part before that call runs on the whole text. The network computes the new
 * position and remembers the others (`kv-cache.ts`), and the part after the call runs on
 * the new position alone. A trial shows whether a recipe can be cut. If not, or when a text
 * outgrows the context, so that all its tokens move, whole texts are computed.
 */
import type { Apply, Recipe, Tensor, Tf } from '@lockstep/shared';
import { remembering, type TextMemory } from './kv-cache.ts';
import { logitsOf, readAndDispose } from './recipe-logits.ts';
import type { NextLogits } from './write-texts.ts';

type Networks = Readonly<Record<string, Apply>>;

/**
 * Most positions of a text that are used to try whether `logits` can be computed one position at a
 * time.
 */
const tried = 16;

/**
 * Creates the function that computes the logits of the next token. `networksNow` is called for each
 * pass, inside `tf.tidy`.
 */
export function createGrowingTexts(tf: Tf, recipe: Recipe, networksNow: () => Networks) {
  const memory: TextMemory = { given: [], isComplete: true };
  /** Number of text positions whose attention inputs are in memory. */
  let seen = 0;
  let canBeCut: boolean | undefined;
  // TensorFlow sums in another order if a product has fewer than four rows: a text would depend on
  // how many others there are.
  const group = tf.getBackend() === 'tensorflow' ? 4 : 1;

  const wholeTexts = (tokens: Tensor, position: number): Tensor =>
    part(tf, logitsOf(tf, recipe, networksNow(), tokens), position, 1);

  /** Computes the logits at `position` from the new positions of a text alone, in whole groups. */
  const newPositions = (tokens: Tensor, position: number): Tensor => {
    const length = tokens.shape[1]!;
    // Once a text has moved, all positions are new.
    const start = seen > position ? 0 : Math.min(seen, Math.max(0, length - group));
    const last = start + Math.floor((position - start) / group) * group;
    const end = Math.min(last + group, length);
    const features = untilNetwork(tf, recipe, networksNow(), tokens, (network, inputs) => {
      const parts = inputs.map((input) => part(tf, input, start, end - start));
      return [remembering(memory, start, () => network(...parts))]
        .flat()
        .map((output) => part(tf, output, last - start, end - last));
    });
    seen = position + 1;
    return part(
      tf,
      fromNetwork(tf, recipe, networksNow(), part(tf, tokens, last, end - last), features),
      position - last,
      1,
    );
  };

  /**
   * Tests on the beginning of the texts whether computing new positions alone gives the same logits
   * as computing whole texts.
   */
  const tryCut = async (whole: Tensor, end: number): Promise<boolean> => {
    const position = Math.min(end, tried - 1);
    const tokens = part(tf, whole, 0, Math.min(whole.shape[1]!, tried));
    try {
      const wanted = await readAndDispose(tf.tidy(() => wholeTexts(tokens, position)));
      tf.tidy(() => void newPositions(tokens, position - 1));
      return (
        memory.isComplete &&
        isClose(await readAndDispose(tf.tidy(() => newPositions(tokens, position))), wanted)
      );
    } catch {
      // The recipe takes whole texts only.
      return false;
    } finally {
      tokens.dispose();
      seen = 0;
    }
  };

  const next: NextLogits = async (values, count, position) => {
    const tokens = tf.tensor2d(values, [count, values.length / count], 'int32');
    try {
      if (position > 0) canBeCut ??= await tryCut(tokens, position);
      return await readAndDispose(
        tf.tidy(() => (canBeCut === true ? newPositions : wholeTexts)(tokens, position)),
      );
    } finally {
      tokens.dispose();
    }
  };
  return {
    /**
     * Computes the logits of the next token. Each call must continue the texts of the last call by
     * one token, or go back to an earlier position.
     */
    next,
    dispose(): void {
      for (const tensor of memory.given) tensor.dispose();
    },
  };
}

/**
 * Runs the recipe's `logits` up to its call of a network, which `use` makes instead. Returns that
 * network's outputs, kept by `tf.keep`.
 */
function untilNetwork(
  tf: Tf,
  recipe: Recipe,
  networks: Networks,
  tokens: Tensor,
  use: (network: Apply, inputs: Tensor[]) => Tensor[],
): Tensor[] {
  const reached = new Error('the function calls no network');
  let found: Tensor[] | undefined;
  const stop =
    (network: Apply) =>
    (...inputs: Tensor[]): never => {
      found = use(network, inputs).map((tensor) => tf.keep(tensor));
      throw reached;
    };
  try {
    logitsOf(tf, recipe, replaced(networks, stop), tokens);
  } catch (error) {
    // A caller may have wrapped `reached` in an error of its own.
    if (found === undefined) throw error;
  }
  if (found === undefined) throw reached;
  return found;
}

/**
 * Runs the part of the recipe's `logits` after its call of a network, with these outputs of the
 * network, and disposes them.
 */
function fromNetwork(
  tf: Tf,
  recipe: Recipe,
  networks: Networks,
  tokens: Tensor,
  features: Tensor[],
): Tensor {
  let calls = 0;
  const standIn = () => (): Tensor | Tensor[] => {
    calls += 1;
    if (calls > 1) throw new Error('the function calls a network more than once');
    return features.length === 1 ? features[0]! : features;
  };
  try {
    return tf.clone(logitsOf(tf, recipe, replaced(networks, standIn), tokens));
  } finally {
    for (const tensor of features) tensor.dispose();
  }
}

/**
 * Returns an object of networks in which each is replaced by another function, but keeps its
 * weights.
 */
function replaced(
  networks: Networks,
  functionOf: (network: Apply) => (...inputs: Tensor[]) => Tensor | Tensor[],
): Networks {
  const get = (_: Networks, name: string): unknown => {
    const network = networks[name]!;
    return Object.defineProperties(functionOf(network), Object.getOwnPropertyDescriptors(network));
  };
  return new Proxy({}, { get });
}

/** Returns `count` positions of a tensor [texts, positions, ...], from `start` on. */
function part(tf: Tf, tensor: Tensor, start: number, count: number): Tensor {
  return tf.slice(tensor, [0, start], [-1, count]);
}

function isClose(found: Float32Array, wanted: Float32Array): boolean {
  let least = Infinity;
  let most = -Infinity;
  let difference = 0;
  for (let index = 0; index < wanted.length; index += 1) {
    least = Math.min(least, wanted[index]!);
    most = Math.max(most, wanted[index]!);
    difference = Math.max(difference, Math.abs(found[index]! - wanted[index]!));
  }
  return difference <= 1e-3 * (most - least);
}
