/**
 * Makes the objects that `copied-values.ts` describes. No constructor and no `build` of the script
 * runs: an object gets its class and its fields. Members and outer variables are made when they are
 * first read, so objects may refer to each other in cycles.
 */
import {
  elementCount,
  type LayersModel,
  LockstepError,
  type Tensor,
  type Tf,
} from '@lockstep/shared';
import type { Layer } from '../inference/layer.ts';
import {
  type Code,
  type CopiedValues,
  type Kinds,
  libraryRoots,
  type Properties,
  type Reference,
} from './copied-values.ts';
import type { Weight } from '../inference/layer-settings.ts';

type Class = new (...parameters: never[]) => object;
type Symbolic = LayersModel['outputs'][number];
type DataType = Symbolic['dtype'];
/** `remember` makes an object known before its contents are read, which may refer to it. */
type Remember = <Made>(made: Made) => Made;
type Makers = { [Kind in keyof Kinds]: (entry: Kinds[Kind], remember: Remember) => unknown };

/** Stands in for a value that could not be copied, and throws when code uses it. */
export function refusing(sentence: string): object {
  const refuse = (): never => {
    throw new LockstepError('recipe-invalid', sentence);
  };
  const traps = { get: refuse, set: refuse, has: refuse, ownKeys: refuse };
  // A function, since searches for layers and tensors look only into objects.
  return new Proxy(function () {}, { ...traps, apply: refuse, construct: refuse });
}

const classesByLibrary = new WeakMap<Tf, Readonly<Record<string, readonly [Class, unknown]>>>();

/** The classes that were registered before any code of a script could register its own. */
function builtInClasses(tf: Tf): Readonly<Record<string, readonly [Class, unknown]>> {
  if (!classesByLibrary.has(tf))
    classesByLibrary.set(tf, { ...tf.serialization.SerializationMap.getMap().classNameMap });
  return classesByLibrary.get(tf)!;
}

/**
 * Only the fingerprint computes with these initial values. Those of a vector are positive, since it
 * may be a variance.
 */
function initializerFor(tf: Tf, shape: readonly number[]) {
  return elementCount(shape) === Math.max(1, ...shape)
    ? tf.initializers.randomUniform({ minval: 0.5, maxval: 1 })
    : tf.initializers.glorotUniform({});
}

const asValue = (value: unknown): PropertyDescriptor => ({
  value,
  writable: true,
  enumerable: true,
  configurable: true,
});

interface Reader {
  readonly tf: Tf;
  // oxlint-disable-next-line typescript/no-unnecessary-type-parameters -- the entry decides the type.
  readonly read: <Value>(reference: Reference) => Value;
  readonly all: <Value>(references: readonly Reference[]) => Value[];
  readonly fill: <Target extends object>(target: Target, properties: Properties) => Target;
  readonly defineMember: (target: object, name: string, reference: Reference) => void;
}

const dataMakers = ({ tf, read, defineMember }: Reader) =>
  ({
    primitive: ({ text }) => (text === 'undefined' ? undefined : Number(text)),
    bigint: ({ text }) => BigInt(text),
    refused: ({ sentence }) => refusing(sentence),
    array({ elements }, remember) {
      const array = remember<unknown[]>([]);
      for (const [index, each] of elements.entries())
        if (Array.isArray(each)) defineMember(array, String(index), each);
        else array[index] = each;
      return array;
    },
    map({ pairs }, remember) {
      const map = remember(new Map());
      for (const [key, value] of pairs) map.set(read(key), read(value));
      return map;
    },
    set({ elements }, remember) {
      const set = remember(new Set());
      for (const each of elements) set.add(read(each));
      return set;
    },
    pattern: ({ source, flags: letters }) => new RegExp(source, letters),
    typedArray({ type, base64 }) {
      const { buffer } = Uint8Array.from(atob(base64), (character) => character.charCodeAt(0));
      return new (Reflect.get(globalThis, type) as typeof Float32Array)(buffer);
    },
    tensor({ values, shape, dtype }) {
      // `subarray` throws if the values are refused.
      const flat = values === undefined ? undefined : read<Float32Array>(values).subarray();
      if (flat) return tf.keep(tf.tensor(flat, shape as number[], dtype as DataType));
      const disposed = tf.scalar(0);
      disposed.dispose();
      return disposed;
    },
  }) satisfies Partial<Makers>;

function codeMakers({ tf, read, all, fill }: Reader, code: readonly Code[]) {
  const classes = builtInClasses(tf);
  return {
    library: ({ path }) =>
      path.reduce<unknown>((owner, name) => Reflect.get(owner as object, name), libraryRoots(tf)),
    builtInClass: ({ className }) =>
      classes[className]?.[0] ??
      refusing(
        `The class ${className} was compiled to ES5, so it cannot be sent to workers. Compile the script for ES2015 or later.`,
      ),
    object: (entry) =>
      fill(entry.type === undefined ? {} : Object.create(read<Class>(entry.type).prototype), entry),
    function(entry) {
      const variables = fill(Object.create(null) as object, { members: entry.variables });
      const copy = code[entry.code]!.call(read(entry.self ?? null), variables);
      fill((copy as Class).prototype, { members: entry.methods });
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

function modelMakers({ tf, read, all, fill }: Reader, weightNames: readonly string[]) {
  const blankLayer = (name: string, type: unknown = tf.layers.Layer): Layer =>
    Reflect.construct(tf.layers.Layer, [{ name }], type as Class) as Layer;

  return {
    weight({ index, shape, constraint }) {
      const [name = '', layerName = 'model'] = weightNames[index]!.split('/').toReversed();
      const { addWeight } = tf.layers.Layer.prototype as unknown as Record<string, () => Weight>;
      const initializer = initializerFor(tf, shape as number[]);
      const settings = [name, shape, 'float32', initializer, undefined, true, read(constraint)];
      return Reflect.apply(addWeight!, blankLayer(layerName), settings);
    },
    weightValue: ({ weight }) => read<Weight>(weight).val,
    constantWeight({ tensor }) {
      const values = read<Weight['val']>(tensor);
      return new tf.LayerVariable(values, values.dtype, 'constant', false);
    },
    layer: (entry) => fill(blankLayer(entry.name, read(entry.type)), entry),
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
            layer.name,
            index,
          ),
      );
      const shapes = [inputs, outputs].map((tensors) => tensors.map(({ shape }) => shape));
      const addNode = Reflect.get(layer, 'addInboundNode') as () => void;
      Reflect.apply(addNode, layer, [inputs, outputs, null, null, ...shapes, {}]);
      return outputs;
    },
    output: ({ call, index }) => read<Symbolic[]>(call)[index],
    inputLayer: ({ name, shape, dtype }) =>
      tf.layers.inputLayer({ name, batchInputShape: [...shape], dtype: dtype as DataType }),
    input: ({ layer }) => read<Layer>(layer).inboundNodes[0]!.outputTensors[0],
    model(entry) {
      const { name, type, isSequential } = entry;
      const ends = { inputs: all<Symbolic>(entry.inputs), outputs: all<Symbolic>(entry.outputs) };
      const model = isSequential ? tf.sequential({ name }) : tf.model({ name, ...ends });
      if (isSequential)
        Object.assign(model, ends, { layers: all(entry.layers) }).build(ends.inputs[0]!.shape);
      if (type !== undefined) Object.setPrototypeOf(model, read<Class>(type).prototype);
      return fill(model, entry);
    },
  } satisfies Partial<Makers>;
}

/** The flags that scripts have added. TensorFlow.js's own keep the values of the worker. */
const scriptFlags = new Set<string>();

function setFlags(tf: Tf, flags: CopiedValues['flags']): void {
  const environment = tf.env();
  for (const [name, value] of Object.entries(flags))
    if (!(name in Reflect.get(environment, 'flagRegistry')) || scriptFlags.has(name)) {
      scriptFlags.add(name);
      environment.registerFlag(name, () => value);
      environment.set(name, value);
    }
}

/** Returns the function that gives each copy, and the tensors to dispose. `weightNames`: for errors. */
export function readValues(
  tf: Tf,
  { entries, flags }: CopiedValues,
  code: readonly Code[],
  weightNames: readonly string[],
): { readonly read: (reference: Reference) => unknown; readonly tensors: Tensor[] } {
  const made = new Map<number, unknown>();
  const unread: (() => unknown)[] = [];

  // oxlint-disable-next-line typescript/no-unnecessary-type-parameters -- the entry decides the type.
  function read<Value>(reference: Reference): Value {
    if (typeof reference !== 'object' || reference === null) return reference as Value;
    const [index] = reference;
    if (made.has(index)) return made.get(index) as Value;
    const entry = entries[index]!;
    const remember: Remember = (value) => (made.set(index, value), value);
    try {
      const value = makers[entry.kind](entry as never, remember);
      // A worker exchanges the variable of a weight in each pass.
      return (entry.kind === 'weightValue' ? value : remember(value)) as Value;
    } catch (error) {
      // Such as a class that extends one which is refused.
      if (!(error instanceof LockstepError)) throw error;
      return remember(refusing(error.message)) as Value;
    }
  }

  function defineMember(target: object, name: string, reference: Reference): void {
    const set = (value: unknown): void => void Object.defineProperty(target, name, asValue(value));
    const isLive = Array.isArray(reference) && entries[reference[0]]!.kind === 'weightValue';
    const get = (): unknown => {
      const value = read(reference);
      if (!isLive) set(value);
      return value;
    };
    Object.defineProperty(target, name, { get, set, enumerable: true, configurable: true });
    unread.push(() => Reflect.get(target, name));
  }

  function fill<Target extends object>(target: Target, { members, accessors }: Properties): Target {
    for (const [name, reference] of Object.entries(members)) defineMember(target, name, reference);
    for (const [name, pair] of Object.entries(accessors ?? {})) {
      const [get, set] = pair.map((each) => read<() => unknown>(each));
      Object.defineProperty(target, name, { get: get!, set: set!, enumerable: true });
    }
    return target;
  }

  const all = <Value>(references: readonly Reference[]): Value[] =>
    references.map((each) => read<Value>(each));
  const reader = { tf, read, all, fill, defineMember };
  const makers: Makers = {
    ...dataMakers(reader),
    ...codeMakers(reader, code),
    ...modelMakers(reader, weightNames),
  };
  setFlags(tf, flags);
  // All is made now: a tensor that is first read within a step would be taken for a result of it.
  // The last entries come first, so that the graph of a deep model needs no deep recursion.
  for (let index = entries.length - 1; index >= 0; index -= 1) read([index]);
  for (const readMember of unread) readMember();
  const tensors = [...made.values()]
    .map((each) => (each instanceof tf.LayerVariable ? each.read() : each))
    .filter((each): each is Tensor => typeof each === 'object' && each instanceof tf.Tensor);
  return { read, tensors };
}
