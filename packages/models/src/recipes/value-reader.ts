/**
 * Makes the objects that `copied-values.ts` describes. No constructor and no `build` of the script
 * runs: an object gets its class and its fields. Members and outer variables are made when they are
 * first read, so objects may refer to each other in cycles.
 */
import {
  elementCount,
  invalidRecipe,
  type LayersModel,
  LockstepError,
  type Tensor,
  type Tf,
} from '@lockstep/shared';
import type { Layer } from '../inference/layer.ts';
import {
  type Code,
  type CopiedValues,
  type Extras,
  type Kinds,
  libraryRoots,
  type Properties,
  type Reference,
  trainingFields,
} from './copied-values.ts';
import { followPasses } from './copied-weight.ts';
import { nameCopy } from './script-places.ts';
import type { Weight } from '../inference/layer-settings.ts';

type Class = new (...parameters: never[]) => object;
type Symbolic = LayersModel['outputs'][number];
type DataType = Symbolic['dtype'];
/** `remember` makes an object known before its contents are read, which may refer to it. */
type Remember = <Made>(made: Made) => Made;
type Makers = { [Kind in keyof Kinds]: (entry: Kinds[Kind], remember: Remember) => unknown };

/** What a copy takes from the script itself, when it is made in the script's process. */
export interface Originals {
  /** The classes of TF.js by their names, under which the script may have registered its own. */
  readonly classes: ReadonlyMap<string, unknown>;
  /** The values of each of `weightsInOrder`. */
  readonly weights: readonly Tensor[];
}

const throwing = (sentence: string) => (): never => {
  throw invalidRecipe(sentence);
};

/** Stands in for a value that could not be copied, and throws when code uses it. */
export function refusing(sentence: string): object {
  const refuse = throwing(sentence);
  const traps = { get: refuse, set: refuse, has: refuse, ownKeys: refuse };
  // A function, since searches for layers and tensors look only into objects.
  return new Proxy(function () {}, { ...traps, apply: refuse, construct: refuse });
}

const classesByLibrary = new WeakMap<Tf, ReadonlyMap<string, unknown>>();

/**
 * The classes that were registered before any code of a script could register its own, and the
 * abstract ones that they extend.
 */
function builtInClasses(tf: Tf): ReadonlyMap<string, unknown> {
  if (!classesByLibrary.has(tf)) {
    const registered = Object.entries(tf.serialization.SerializationMap.getMap().classNameMap);
    const classes = new Map<string, unknown>();
    for (const [, [type]] of registered)
      for (let each = type as Function; each.name; each = Object.getPrototypeOf(each) as Function)
        classes.set(each.name, each);
    for (const [className, [type]] of registered) classes.set(className, type);
    classesByLibrary.set(tf, classes);
  }
  return classesByLibrary.get(tf)!;
}

let namesMade = 0;

/**
 * A name for TF.js's registries of variables and symbolic tensors, which all models of a process
 * share. The suffixes by which TF.js tells equal names apart can collide with other names.
 */
function uniqueName(name: string): string {
  namesMade += 1;
  return `${name}.copy${namesMade}`;
}

/**
 * The initializer of a copied weight. Only the fingerprint computes with its values. They are
 * positive for a vector, which may be a variance.
 */
function initializerFor(tf: Tf, shape: readonly number[]) {
  return elementCount(shape) === Math.max(1, ...shape)
    ? tf.initializers.randomUniform({ minval: 0.5, maxval: 1 })
    : tf.initializers.glorotUniform({});
}

interface Reader {
  readonly tf: Tf;
  // oxlint-disable-next-line typescript/no-unnecessary-type-parameters -- the entry decides the type.
  readonly read: <Value>(reference: Reference) => Value;
  readonly all: <Value>(references: readonly Reference[]) => Value[];
  readonly fill: <Target extends object>(target: Target, properties: Extras) => Target;
  readonly defineMember: (target: object, name: string, reference: Reference) => void;
  /** Makes the object in which a function finds its outer variables. */
  readonly scopeOf: (variables: Properties['members'], user: Code) => object;
  /** The tensors to dispose. */
  readonly tensors: Tensor[];
}

const dataMakers = ({ tf, read, fill, defineMember, tensors }: Reader) =>
  ({
    primitive: ({ text }) => (text === 'undefined' ? undefined : Number(text)),
    bigint: ({ text }) => BigInt(text),
    refused: ({ sentence }) => refusing(sentence),
    array({ elements, ...extras }, remember) {
      const array = remember<unknown[]>([]);
      for (const [index, each] of elements.entries())
        if (Array.isArray(each)) defineMember(array, String(index), each);
        else array[index] = each;
      return fill(array, extras);
    },
    map({ pairs, ...extras }, remember) {
      const map = remember(new Map());
      for (const [key, value] of pairs) map.set(read(key), read(value));
      return fill(map, extras);
    },
    set({ elements, ...extras }, remember) {
      const set = remember(new Set());
      for (const each of elements) set.add(read(each));
      return fill(set, extras);
    },
    pattern: ({ source, flags: letters }) => new RegExp(source, letters),
    typedArray({ type, base64 }) {
      const text = atob(base64);
      const bytes = new Uint8Array(text.length);
      for (let index = 0; index < text.length; index += 1) bytes[index] = text.charCodeAt(index);
      return new (Reflect.get(globalThis, type) as typeof Float32Array)(bytes.buffer);
    },
    tensor({ values, shape, dtype, ...extras }) {
      // `subarray` throws if the values are refused.
      const flat = values === undefined ? undefined : read<Float32Array>(values).subarray();
      const made = flat ? tf.tensor(flat, shape as number[], dtype as DataType) : tf.scalar(0);
      if (flat) tensors.push(tf.keep(made));
      else made.dispose();
      return fill(made, extras);
    },
  }) satisfies Partial<Makers>;

/**
 * Evaluates a function's text. `with` finds each outer variable only when the code reads it. Strict
 * mode forbids `with`, so it begins within.
 */
function evaluate(code: Code, self: unknown, variables: object): object {
  const body = `with ($lockstep) return (() => { 'use strict'; return (\n${code}\n); })();\n//# sourceURL=${nameCopy(code)}`;
  // oxlint-disable-next-line typescript/no-implied-eval -- The text is part of the recipe's file.
  return new Function('$lockstep', body).call(self, variables) as object;
}

/** The last assignment to each outer variable, by its name and its value in the script. */
type Assignments = Map<string, { readonly value: unknown; readonly user: Code }>;

/**
 * Each function gets its own outer variables, since JavaScript does not tell which functions share one.
 * So a variable throws when it is read after another function has changed one that may be the same.
 */
function refusingStaleValues(
  values: Record<string, unknown>,
  variables: Properties['members'],
  user: Code,
  assignments: Assignments,
): object {
  const scope = Object.create(null) as object;
  for (const [name, reference] of Object.entries(variables)) {
    const key = `${name} ${JSON.stringify(reference)}`;
    const refuse = throwing(
      `One function sets the variable '${name}' for another, but on workers each function has its own outer variables. Keep the value in a field of a layer.`,
    );
    function get(): unknown {
      const last = assignments.get(key);
      if (last && last.user !== user && !Object.is(last.value, values[name])) refuse();
      return values[name];
    }
    function set(value: unknown): void {
      values[name] = value;
      assignments.set(key, { value, user });
    }
    Object.defineProperty(scope, name, { get, set, enumerable: true, configurable: true });
  }
  return scope;
}

/** Whether code applies `typeof` to a variable, other than to see whether it exists. */
function asksForType(code: Code, name: string): boolean {
  const questions = /\btypeof[\s(]+([\w$]+)(?![\w$]|[\s)]*[!=]==?\s*['"]undefined)/g;
  return [...code.matchAll(questions)].some(([, asked]) => asked === name);
}

function codeMakers(
  { tf, read, all, fill, scopeOf }: Reader,
  code: readonly Code[],
  classes: ReadonlyMap<string, unknown>,
  backend: string | undefined,
) {
  const roots = libraryRoots(backend === undefined ? tf : { ...tf, getBackend: () => backend });
  return {
    library: ({ path }) =>
      path.reduce<unknown>((owner, name) => Reflect.get(owner as object, name), roots),
    builtInClass: ({ className }) =>
      classes.get(className) ??
      refusing(
        `The class ${className} was compiled to ES5, so it cannot be sent to workers. Compile the script for ES2015 or later.`,
      ),
    object: (entry) =>
      fill(entry.parent === undefined ? {} : Object.create(read(entry.parent)), entry),
    function(entry) {
      const text = code[entry.code]!;
      let copy: object;
      try {
        copy = evaluate(text, read(entry.self ?? null), scopeOf(entry.variables, text));
      } catch (error) {
        // Only the definition of a class runs code: its computed keys, and its static fields.
        if (error instanceof LockstepError) throw error;
        return refusing(
          `Workers cannot define '${/^[^{]*/
            .exec(text)![0]
            .replace(/ extends .*/s, '')
            .trim()}': ${(error as Error).message}. Write the names of its methods out, and set its static fields after its definition.`,
        );
      }
      fill((copy as Class).prototype, entry.prototype);
      return fill(copy, entry);
    },
    bound({ target, arguments: given }) {
      const [self, ...first] = all(given);
      return (...rest: unknown[]): unknown =>
        Reflect.apply(read<() => unknown>(target), self, [...first, ...rest]);
    },
    customGradient: ({ definition }) =>
      tf.customGrad((...inputs) => read<Parameters<Tf['customGrad']>[0]>(definition)(...inputs)),
  } satisfies Partial<Makers>;
}

const blankLayer = (tf: Tf, name: string, type: unknown = tf.layers.Layer): Layer =>
  Reflect.construct(tf.layers.Layer, [{ name }], type as Class) as Layer;

/** Makes weights and their variables. `isExposed`: whether code of the script can see the weights. */
function weightMakers(
  { tf, read, fill, tensors }: Reader,
  weightNames: readonly string[],
  isExposed: boolean,
  originals: Originals | undefined,
) {
  const variables = new Map<Weight, Weight['val']>();
  return {
    weight({ index, shape, constraint, ...extras }) {
      const path = weightNames[index]!.split('/');
      const { addWeight } = tf.layers.Layer.prototype as unknown as Record<string, () => Weight>;
      const initializer = originals
        ? { apply: () => originals.weights[index]!.clone() }
        : initializerFor(tf, shape as number[]);
      const name = uniqueName(path.at(-1)!);
      const settings = [name, shape, 'float32', initializer, undefined, true, read(constraint)];
      const holder = blankLayer(tf, path.at(-2) ?? 'model');
      const weight = Reflect.apply(addWeight!, holder, settings) as Weight;
      tensors.push(weight.val);
      variables.set(weight, followPasses(tf, weight, isExposed));
      return fill(Object.assign(weight, { originalName: weightNames[index] }), extras);
    },
    weightValue: ({ weight, ...extras }) =>
      fill(variables.get(read(weight)) ?? read(weight), extras),
    constantWeight({ tensor, ...extras }) {
      const val = read<Weight['val']>(tensor);
      const fields = { val, dtype: val.dtype, shape: val.shape, constraint: null };
      const names = { name: 'constant', originalName: 'constant', trainable_: false };
      return fill(Object.assign(Object.create(tf.LayerVariable.prototype), fields, names), extras);
    },
  } satisfies Partial<Makers>;
}

/** Has a model's copy throw when code reads what changes in training, or what only `compile` makes. */
function refuseTrainingFields(model: LayersModel): void {
  for (const name of trainingFields) {
    const get = throwing(
      `A layer or a loss reads '${name.replace(/_$/, '')}' of the model '${model.name}', which workers do not have. Put what it needs into a variable, and set that in a callback, such as onEpochBegin.`,
    );
    Object.defineProperty(model, name, { get, enumerable: false, configurable: true });
  }
}

function modelMakers({ tf, read, all, fill }: Reader) {
  return {
    layer: ({ type, ...entry }) => fill(blankLayer(tf, entry.name, read(type)), entry),
    call(entry) {
      const layer = read<Layer>(entry.layer);
      const inputs = all<Symbolic>(entry.inputs);
      const outputs = entry.outputs.map(
        ({ dtype, shape }, index) =>
          new tf.SymbolicTensor(
            dtype as DataType,
            [...shape],
            layer,
            inputs,
            {},
            uniqueName('output'),
            index,
          ),
      );
      const shapes = [inputs, outputs].map((tensors) => tensors.map(({ shape }) => shape));
      const addNode = Reflect.get(layer, 'addInboundNode') as () => void;
      Reflect.apply(addNode, layer, [inputs, outputs, null, null, ...shapes, {}]);
      return outputs;
    },
    output: ({ call, index }) => read<Symbolic[]>(call)[index],
    inputLayer({ name, shape, dtype }) {
      const settings = { batchInputShape: [...shape], dtype: dtype as DataType };
      return Object.assign(tf.layers.inputLayer({ name: uniqueName(name), ...settings }), { name });
    },
    input: ({ layer }) => read<Layer>(layer).inboundNodes[0]!.outputTensors[0],
    model(entry) {
      const { name, isSequential } = entry;
      const ends = { inputs: all<Symbolic>(entry.inputs), outputs: all<Symbolic>(entry.outputs) };
      const model = isSequential ? tf.sequential({ name }) : tf.model({ name, ...ends });
      if (isSequential)
        Object.assign(model, ends, { layers: all(entry.layers) }).build(ends.inputs[0]!.shape);
      refuseTrainingFields(model);
      return fill(model, entry);
    },
  } satisfies Partial<Makers>;
}

/** The flags that scripts have added. TensorFlow.js's own keep the values of the worker. */
const scriptFlags = new Set<string>();

/** Gives the flags of a script their values. Another model of the worker may have had others. */
export function setFlags(tf: Tf, flags: CopiedValues['flags']): void {
  const environment = tf.env();
  for (const [name, value] of Object.entries(flags))
    if (!(name in Reflect.get(environment, 'flagRegistry')) || scriptFlags.has(name)) {
      scriptFlags.add(name);
      environment.registerFlag(name, () => value);
      environment.set(name, value);
    }
}

/** Gives the layers, weights and variables of a copy the names and ids that the script's have. */
function identify(made: ReadonlyMap<number, unknown>, { identities = {} }: CopiedValues): void {
  for (const [index, identity] of Object.entries(identities)) {
    const value = made.get(Number(index));
    // A value that refuses its use is a function.
    if (typeof value === 'object') Object.assign(value!, identity);
  }
}

function defineValue(target: object, name: string, value: unknown, enumerable: boolean): void {
  Object.defineProperty(target, name, { value, enumerable, writable: true, configurable: true });
}

/**
 * Makes the objects of a table that `ValueWriter` has written. Returns `read`, which gives the value of
 * a reference, and the tensors to dispose. `weightNames` are for errors.
 *
 * A reference `[index]` stands for that entry, and any other for itself. An entry of the kind 'array'
 * has references as `elements`, and an 'object' has them as `members`. A 'primitive' is undefined or a
 * number, as text. A 'function' evaluates `code[entry.code]`, and finds its outer variables in
 * `variables`, as references too. Each function has its own bindings of those. So reading one throws
 * if another function has assigned a different value to a variable of that name and reference. A
 * 'refused' entry becomes a stand-in that can be passed around, and throws its `sentence` when it is
 * called or a member of it is used. An outer variable that holds one throws as soon as it is read, if
 * the code asks for its `typeof` other than to compare that with 'undefined'.
 *
 * Invariant: each entry is made once, before this returns, so equal references give the same object.
 * Members are getters until they are first read, which is how an object can contain itself.
 *
 * Example: with the code `['(x) => x * config.scale']` and these entries, `read([0])(2)` is 6,
 * `read([1]).self` is `read([1])`, and `read([1]).file.size` throws 'No files.'
 *
 *     0   { kind: 'function', code: 0, variables: { config: [1] }, ... }
 *     1   { kind: 'object', members: { scale: 3, self: [1], file: [2] } }
 *     2   { kind: 'refused', sentence: 'No files.' }
 */
export function readValues(
  tf: Tf,
  copied: CopiedValues,
  code: readonly Code[],
  weightNames: readonly string[],
  originals?: Originals,
): { readonly read: (reference: Reference) => unknown; readonly tensors: Tensor[] } {
  const { entries } = copied;
  const made = new Map<number, unknown>();
  const unread: (() => unknown)[] = [];
  const tensors: Tensor[] = [];

  // oxlint-disable-next-line typescript/no-unnecessary-type-parameters -- the entry decides the type.
  function read<Value>(reference: Reference): Value {
    if (typeof reference !== 'object' || reference === null) return reference as Value;
    const [index] = reference;
    if (made.has(index)) return made.get(index) as Value;
    const entry = entries[index]!;
    const remember: Remember = (value) => (made.set(index, value), value);
    try {
      return remember(makers[entry.kind](entry as never, remember)) as Value;
    } catch (error) {
      // An entry that needs a refused one, as a class needs its parent, is refused too.
      if (!(error instanceof LockstepError)) throw error;
      return remember(refusing(error.message)) as Value;
    }
  }

  function defineMember(target: object, name: string, reference: Reference, enumerable = true) {
    const set = (value: unknown): void => defineValue(target, name, value, enumerable);
    const get = (): unknown => {
      const value = read(reference);
      set(value);
      return value;
    };
    Object.defineProperty(target, name, { get, set, enumerable, configurable: true });
    unread.push(() => Reflect.get(target, name));
  }

  function fill<Target extends object>(target: Target, extras: Extras): Target {
    const { type, members = {}, accessors = {}, hidden = [] } = extras;
    if (type !== undefined) Object.setPrototypeOf(target, read<Class>(type).prototype);
    for (const [name, reference] of Object.entries(members))
      defineMember(target, name, reference, !hidden.includes(name));
    for (const [name, pair] of Object.entries(accessors)) {
      const [get, set] = pair.map((each) => read<() => unknown>(each));
      const enumerable = !hidden.includes(name);
      Object.defineProperty(target, name, { get: get!, set: set!, enumerable, configurable: true });
    }
    return target;
  }

  const assignments: Assignments = new Map();

  /**
   * A value that refuses its use is a function, whatever the script's is. It can be passed on and compared.
   * But a variable whose type the code asks for throws when it is read, once all classes are defined.
   */
  function scopeOf(variables: Properties['members'], user: Code): object {
    const values = fill(Object.create(null) as Record<string, unknown>, { members: variables });
    const scope = refusingStaleValues(values, variables, user, assignments);
    for (const [name, reference] of Object.entries(variables)) {
      const entry = Array.isArray(reference) ? entries[reference[0]]! : undefined;
      if (entry?.kind === 'refused' && asksForType(user, name))
        unread.push(() => Object.defineProperty(scope, name, { get: throwing(entry.sentence) }));
    }
    return scope;
  }

  const all = <Value>(references: readonly Reference[]): Value[] =>
    references.map((each) => read<Value>(each));
  const reader = { tf, read, all, fill, defineMember, scopeOf, tensors };
  const makers: Makers = {
    ...dataMakers(reader),
    ...codeMakers(reader, code, originals?.classes ?? builtInClasses(tf), copied.backend),
    ...weightMakers(reader, weightNames, copied.identities !== undefined, originals),
    ...modelMakers(reader),
  };
  setFlags(tf, copied.flags);
  // All is made now: a tensor that is first read within a step would be taken for a result of it.
  // The last entries come first, so that the graph of a deep model needs no deep recursion.
  for (let index = entries.length - 1; index >= 0; index -= 1) read([index]);
  for (const readMember of unread) readMember();
  identify(made, copied);
  return { read, tensors };
}
