/**
 * Gives a recipe's files the same random numbers in each process, while they are loaded and while they
 * build a network. So a constant such as `tf.randomNormal([2, 64])` is the same on all workers, and after
 * a resume. TF.js seeds its functions with `Math.random`, so only that is replaced.
 */
import { sequence, type Recipe, type Tensor, type Tf, uniform } from '@lockstep/shared';
import { followConstants, followWeight } from './constant-sources.ts';

/** Each file and each network has its own stream, by its index. */
const streams = { file: 0, recipeFunction: 1, network: 2 } as const;

/** How a layer has made a variable. */
export interface Origin {
  readonly layer: { readonly trainable: boolean };
  /** The `dataId` of its first values. */
  readonly initial: object;
}

interface State {
  /** The prototypes of layers whose weights are noted. */
  readonly patched: WeakSet<object>;
  /** The former `Math.random`, while it is replaced. */
  replaced?: (() => number) | undefined;
  /** Present while a weight is made. */
  weight?: { isDrawn: boolean } | undefined;
  /** How many numbers were drawn for constants since a tensor was made. */
  draws: number;
  readonly begin: typeof begin;
  readonly end: () => void;
}

type AddWeight = (this: Origin['layer'], ...settings: unknown[]) => { readonly val: Tensor };

/** The keys are in the global registry, since a worker may have this module in several bundles. */
const originKey = Symbol.for('lockstep.origin');
const drawnKey = Symbol.for('lockstep.drawnWeight');
const stateName = 'lockstep.fixedRandom';
const state = ((globalThis as Record<symbol, State>)[Symbol.for(stateName)] ??= {
  patched: new WeakSet(),
  draws: 0,
  begin,
  end: endFixedRandom,
});

export const originOf = (variable: Tensor): Origin | undefined =>
  Reflect.get(variable, originKey) as Origin | undefined;

/** Whether a tensor has the values that an initializer without a seed has drawn for a weight. */
export const isDrawnWeight = ({ dataId }: Tensor): boolean => drawnKey in dataId;

/** Notes from now on how weights and constants are made while random numbers are fixed. */
export function noteWeights(tf: Tf): void {
  const prototype = tf.layers.Layer.prototype as unknown as { addWeight: AddWeight };
  if (state.patched.has(prototype)) return;
  state.patched.add(prototype);
  followConstants(tf, {
    isActive: () => state.replaced !== undefined && state.weight === undefined,
    takeDraws() {
      const { draws } = state;
      state.draws = 0;
      return draws;
    },
  });
  const { addWeight } = prototype;
  prototype.addWeight = function (...settings) {
    if (state.replaced === undefined) return addWeight.apply(this, settings);
    const making = { isDrawn: false };
    state.weight = making;
    try {
      const weight = addWeight.apply(this, settings);
      const initial = weight.val.dataId;
      if (making.isDrawn) Reflect.set(initial, drawnKey, true);
      followWeight(weight.val);
      // Not enumerable, since `tf.tidy` searches objects for tensors.
      Object.defineProperty(weight.val, originKey, { value: { layer: this, initial } });
      return weight;
    } finally {
      state.weight = undefined;
    }
  };
  Reflect.set(prototype.addWeight, Symbol.for('lockstep.repair'), true);
}

function begin(kind: keyof typeof streams, index: number): void {
  // Workers skip the initializers of networks, which must not shift the numbers of constants.
  const [ofConstants, ofWeights] = [0, 1].map((part) => sequence(0, streams[kind], index, part));
  // oxlint-disable-next-line no-restricted-properties -- It is replaced, and never called.
  state.replaced ??= Math.random;
  state.draws = 0;
  const former = state.replaced;
  function random(): number {
    // A module may have kept this function.
    if (state.replaced === undefined) return former();
    if (state.weight === undefined) {
      state.draws += 1;
      return uniform(ofConstants!);
    }
    state.weight.isDrawn = true;
    return uniform(ofWeights!);
  }
  Object.assign(Math, { random });
}

export function endFixedRandom(): void {
  if (state.replaced !== undefined) Object.assign(Math, { random: state.replaced });
  state.replaced = undefined;
}

/**
 * The statement with which an ES module fixes its random numbers, until `endFixedRandom`. Importing it
 * takes a while, in which the rest of the program must keep its own.
 */
export const fixingRandom = (fileIndex: number): string =>
  `globalThis[Symbol.for('${stateName}')].begin('file',${fileIndex});`;

/** Undefined if a user's own code imports the module, and no bundle of Lockstep's. */
const stateInPage = `globalThis[Symbol.for('${stateName}')]`;

/** A module of an exported page with the random numbers that its file has had in training. */
export const withFixedRandomInPage = (fileIndex: number, text: string): string =>
  `${stateInPage}?.begin('file',${fileIndex});${text.replace(/^#!/, '//')}\n;${stateInPage}?.end();\n`;

/** Runs code with fixed random numbers, until its promise settles if it returns one. */
export function withFixedRandom<Result>(
  kind: keyof typeof streams,
  index: number,
  run: () => Result,
): Result {
  begin(kind, index);
  let result: Result | undefined;
  try {
    result = run();
    return result;
  } finally {
    if (result instanceof Promise) result.then(endFixedRandom, endFixedRandom);
    else endFixedRandom();
  }
}

/** Has each network draw the same constants, such as random Fourier features, whenever it is built. */
export function withFixedConstants(recipe: Recipe): Recipe {
  const networks = Object.entries(recipe.networks).map(([name, build], index) => {
    const fixed: typeof build = (tf) => {
      // A function that imports TensorFlow.js may be called without it.
      if (tf !== undefined) noteWeights(tf);
      return withFixedRandom('network', index, () => build(tf));
    };
    return [name, fixed];
  });
  return { ...recipe, networks: Object.fromEntries(networks) as Recipe['networks'] };
}
