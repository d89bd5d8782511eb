/**
 * The form in which `fit` sends a script's model to workers: a table of objects that refer to each
 * other by their index, as in Python's pickle. `value-writer.ts` of the coordinator writes it, and
 * `value-reader.ts` makes equal objects of it.
 *
 * One rule holds for the copy: what the script's code reads on a worker either equals the script's
 * value, or throws an error that names it. `compare-copy.ts` of the coordinator checks the result.
 */
import type { Tf } from '@lockstep/shared';

/** A value that JSON can hold, or the index of an entry in a list of its own. */
export type Reference = string | number | boolean | null | readonly [index: number];
export type Members = Readonly<Record<string, Reference>>;
export type Accessors = Readonly<Record<string, readonly [get: Reference, set: Reference]>>;
type Shape = readonly (number | null)[];

export interface Properties {
  readonly members: Members;
  readonly accessors?: Accessors;
  /** The names of the members and accessors that are not enumerable. */
  readonly hidden?: readonly string[];
}

/** What an array, a map or a set has beside its elements: a subclass, and properties. */
export interface Extras extends Partial<Properties> {
  readonly type?: Reference;
}

/** What each kind of entry holds. */
export interface Kinds {
  /** Undefined, and the numbers that JSON lacks. */
  readonly primitive: { readonly text: string };
  readonly bigint: { readonly text: string };
  /** A value that workers have too, by its path from `libraryRoots`. */
  readonly library: { readonly path: readonly string[] };
  readonly builtInClass: { readonly className: string };
  /** A value that cannot be copied. That is an error only if a worker uses it. */
  readonly refused: { readonly sentence: string };
  readonly array: Extras & { readonly elements: readonly Reference[] };
  readonly map: Extras & { readonly pairs: readonly (readonly [Reference, Reference])[] };
  readonly set: Extras & { readonly elements: readonly Reference[] };
  readonly pattern: { readonly source: string; readonly flags: string };
  readonly typedArray: { readonly type: string; readonly base64: string };
  /** Without `values`, the tensor is disposed. */
  readonly tensor: Partial<Properties> & {
    readonly values?: Reference;
    readonly shape: Shape;
    readonly dtype: string;
  };
  /** `type`: its class. `parent`: a prototype that is not that of a class. */
  readonly object: Properties & { readonly type?: Reference; readonly parent?: Reference };
  readonly function: Properties & {
    /** The index of its source text. */
    readonly code: number;
    readonly variables: Members;
    /** The `this` of an arrow function. */
    readonly self?: Reference;
    /** What was assigned to its prototype after its definition. */
    readonly prototype: Properties;
  };
  readonly bound: { readonly target: Reference; readonly arguments: readonly Reference[] };
  readonly customGradient: { readonly definition: Reference };
  /** One of `weightsInOrder`, whose values come with each step. */
  readonly weight: Partial<Properties> & {
    readonly index: number;
    readonly shape: Shape;
    readonly constraint: Reference;
  };
  /** The variable within such a weight. */
  readonly weightValue: Partial<Properties> & { readonly weight: Reference };
  /** Any other weight, with its present values. */
  readonly constantWeight: Partial<Properties> & { readonly tensor: Reference };
  readonly layer: Properties & { readonly type: Reference; readonly name: string };
  /** A layer's call in a model's graph, which gives a list of symbolic tensors. */
  readonly call: {
    readonly layer: Reference;
    readonly inputs: readonly Reference[];
    readonly outputs: readonly { readonly shape: Shape; readonly dtype: string }[];
  };
  readonly output: { readonly call: Reference; readonly index: number };
  readonly inputLayer: { readonly name: string; readonly shape: Shape; readonly dtype: string };
  readonly input: { readonly layer: Reference };
  readonly model: Properties & {
    /** A subclass of the script's. */
    readonly type?: Reference;
    readonly name: string;
    readonly layers: readonly Reference[];
    readonly isSequential: boolean;
    readonly inputs: readonly Reference[];
    readonly outputs: readonly Reference[];
  };
}

export type Entry = { [Kind in keyof Kinds]: { readonly kind: Kind } & Kinds[Kind] }[keyof Kinds];

/** The source text of a function or a class. */
export type Code = string;

/** What tells a layer, a weight or a variable from the others of the script's process. */
export interface Identity {
  readonly id?: number;
  readonly name?: string;
  readonly originalName?: string;
  readonly trainable?: boolean;
}

export interface CopiedValues {
  readonly entries: readonly Entry[];
  /** The flags of `tf.env()` that the code names. */
  readonly flags: Readonly<Record<string, string | number | boolean>>;
  /** What `tf.getBackend()` answers in the script, if the code can ask. */
  readonly backend?: string;
  /**
   * By the index of an entry. Absent if no code of the script is copied: nothing then reads them, and
   * models that differ only in them share their compiled code.
   */
  readonly identities?: Readonly<Record<number, Identity>>;
}

/** The fields that `compile` and training give to a model. A copy throws when they are read. */
export const trainingFields: readonly string[] = [
  'isTraining stopTraining_ history optimizer_ isOptimizerOwned testFunction trainFunction',
  'loss lossFunctions feedLossFns feedOutputShapes metrics metricsNames metricsTensors',
  'collectedTrainableWeights',
].flatMap((line) => line.split(' '));

const globals = [
  'Math Object Array Number String Boolean JSON Error Map Set console',
  'Float32Array Float64Array Int32Array Uint8Array',
].flatMap((line) => line.split(' '));

/** The values from which the paths of `library` entries start. */
export function libraryRoots(tf: Tf): Readonly<Record<string, unknown>> {
  const standard = globals.map((name) => [name, Reflect.get(globalThis, name)]);
  return { tf, engine: tf.engine(), environment: tf.env(), ...Object.fromEntries(standard) };
}
