/**
 * Writes a script's model, with all that its layers and losses can reach, as the table of
 * `copied-values.ts`. What cannot be copied gets an entry that refuses its use, so code that workers
 * never run, such as a constructor, may use anything. The nearest values are written first, and the
 * farthest are refused when a limit is reached.
 */
import {
  type Accessors,
  type CopiedValues,
  type Entry,
  bindingOf,
  privateFieldsOf,
  isLayer,
  isOwnClass,
  type Layer,
  maximumRecipeBytes,
  type Members,
  outerVariables,
  type Properties,
  type Reference,
  type Weight,
  weightsInOrder,
} from '@lockstep/models/core';
import { type LayersModel, sizeText, type Tensor, type Tf } from '@lockstep/shared';
import { isDefinedIn, privateName, sourceOf } from './function-source.ts';
import { isOfNode, libraryPath } from './library-values.ts';
import { fieldsOfLayer, scratchFields } from './layer-fields.ts';

type Call = Layer['inboundNodes'][number];

/** Most functions that are copied: code that needs more has drawn in a whole library. */
const mostFunctions = 500;
/** Most characters for tensors, arrays and other data. The rest of a recipe is for code and layers. */
const mostDataCharacters = 0.9 * maximumRecipeBytes;

/** A value that waits for its entry. */
interface Reached {
  readonly value: unknown;
  /** Names it for people, as the subject of a sentence. */
  readonly what: string;
  /** The value through which it was first reached. */
  readonly holder: Reached | undefined;
}

const lower = (phrase: string): string =>
  phrase[0]!.toLowerCase() + phrase.slice(1).replace(/,$/, '');

const refused = (what: string, why: string, advice = ''): Entry => ({
  kind: 'refused',
  sentence: `${what} ${why}, so it cannot be sent to workers.${advice}`,
});
const takePlainValues = ' Take the numbers that are needed from it beforehand, and use those.';

export class ValueWriter implements CopiedValues {
  readonly entries: Entry[] = [];
  readonly flags: Record<string, string | number | boolean> = {};
  /** The source text of each function. */
  readonly code: string[] = [];
  /** The text of each value, by the phrase that names it. */
  readonly texts: Record<string, string> = {};
  private readonly tf: Tf;
  private readonly model: LayersModel;
  private readonly weights: ReadonlyMap<unknown, number>;
  private readonly weightsByVariable: ReadonlyMap<unknown, Weight>;
  private readonly reached: Reached[] = [];
  private readonly indices = new Map<unknown, number>();
  private current: Reached | undefined;
  private functions = 0;
  private charactersLeft = mostDataCharacters;

  constructor(tf: Tf, model: LayersModel) {
    const weights = weightsInOrder(model);
    this.tf = tf;
    this.model = model;
    this.weights = new Map(weights.map((weight, index) => [weight, index]));
    this.weightsByVariable = new Map(weights.map((weight) => [weight.val, weight]));
  }

  /** Writes values, each with its phrase, and all that they refer to. */
  write(roots: readonly (readonly [value: unknown, what: string])[]): Reference[] {
    const references = roots.map(([value, what]) => this.refer(value, what));
    while (this.entries.length < this.reached.length) {
      this.current = this.reached[this.entries.length]!;
      this.entries.push(this.entryOf(this.current));
    }
    // After the phrases of all members, which say more exactly what has changed.
    for (const [index, { what }] of this.reached.entries())
      this.note(`${what} `, JSON.stringify(this.entries[index]));
    return references;
  }

  private note(what: string, text: string): void {
    this.texts[what] = `${this.texts[what] ?? ''}${text};`;
  }

  private refer(value: unknown, what: string): Reference {
    const isPlain =
      value === null ||
      typeof value === 'boolean' ||
      (typeof value === 'string' && this.fits(value.length)) ||
      (Number.isFinite(value) && !Object.is(value, -0));
    if (isPlain || value === undefined) this.note(what, JSON.stringify(value));
    else if (!this.indices.has(value)) this.note(what, typeof value);
    if (isPlain) return value as Reference;
    if (!this.indices.has(value)) {
      this.indices.set(value, this.reached.length);
      this.reached.push({ value, what, holder: this.current });
    }
    return [this.indices.get(value)!];
  }

  private referToAll(values: Iterable<unknown>, what: string): Reference[] {
    return Array.from(values, (each) => this.refer(each, what));
  }

  private membersOf(pairs: Iterable<readonly [string, unknown]>, whatIs: (name: string) => string) {
    const references = Array.from(pairs, ([name, each]) => [name, this.refer(each, whatIs(name))]);
    return Object.fromEntries(references) as Members;
  }

  /** Takes room for data, if there is enough. Short data is among the settings, and needs none. */
  private fits(characters: number): boolean {
    if (characters < 256) return true;
    if (characters > this.charactersLeft) return false;
    this.charactersLeft -= characters;
    return true;
  }

  private entryOf(reached: Reached): Entry {
    const { value, what } = reached;
    if (typeof value === 'symbol') return refused(what, 'is a symbol');
    if (typeof value === 'string') return tooLarge(what);
    if (typeof value === 'bigint') return { kind: 'bigint', text: String(value) };
    if (value === undefined || typeof value === 'number')
      return { kind: 'primitive', text: value === 0 ? '-0' : String(value) };
    const path = libraryPath(this.tf, value as object);
    if (path !== undefined) return { kind: 'library', path };
    if (typeof value === 'function') return this.functionEntry(value, reached);
    return (
      this.dataEntry(value as object, what) ??
      this.modelPartEntry(value as object, what) ??
      this.objectEntry(value as object, what)
    );
  }

  private dataEntry(value: object, what: string): Entry | undefined {
    const element = `An element of ${lower(what)}`;
    if (Array.isArray(value))
      return this.fits(4 * value.length)
        ? { kind: 'array', elements: this.referToAll(value, element) }
        : tooLarge(what);
    if (value instanceof Map || value instanceof Set) {
      if (!this.fits(8 * value.size)) return tooLarge(what);
      if (value instanceof Set) return { kind: 'set', elements: this.referToAll(value, element) };
      const pairs = Array.from(value, (pair) => this.referToAll(pair, element));
      return { kind: 'map', pairs: pairs as [Reference, Reference][] };
    }
    if (value instanceof RegExp)
      return { kind: 'pattern', source: value.source, flags: value.flags };
    if (ArrayBuffer.isView(value)) {
      if (!this.fits((4 * value.byteLength) / 3)) return tooLarge(what);
      const bytes = Buffer.from(value.buffer, value.byteOffset, value.byteLength);
      const type = Reflect.get(value, Symbol.toStringTag) as string;
      return { kind: 'typedArray', type, base64: bytes.toString('base64') };
    }
    if (!('dataId' in value && value instanceof this.tf.Tensor)) return undefined;
    const weight = this.weightsByVariable.get(value);
    if (weight !== undefined) return { kind: 'weightValue', weight: this.refer(weight, what) };
    const { shape, dtype, size, isDisposed } = value as Tensor;
    if (isDisposed) return { kind: 'tensor', shape: [], dtype: 'float32' };
    if (dtype === 'string') return refused(what, 'is a tensor of strings');
    if (size > this.charactersLeft) return tooLarge(what);
    // A view of its own, since tensors may share their values.
    return { kind: 'tensor', values: this.refer(value.dataSync().subarray(), what), shape, dtype };
  }

  /** The entry of a weight, a layer, a model, or a part of a model's graph. */
  private modelPartEntry(value: object, what: string): Entry | undefined {
    const { tf } = this;
    if (value instanceof tf.LayerVariable) {
      const { val, shape } = value as unknown as Weight;
      const index = this.weights.get(value);
      if (index === undefined) return { kind: 'constantWeight', tensor: this.refer(val, what) };
      const constraint = this.refer(Reflect.get(value, 'constraint'), `The constraint of a weight`);
      return { kind: 'weight', index, shape, constraint };
    }
    if (value instanceof tf.SymbolicTensor) {
      const { sourceLayer, nodeIndex, tensorIndex } = value;
      return isInputLayer(sourceLayer)
        ? { kind: 'input', layer: this.refer(sourceLayer, graph) }
        : {
            kind: 'output',
            call: this.refer(sourceLayer.inboundNodes[nodeIndex], graph),
            index: tensorIndex,
          };
    }
    if (value.constructor === this.model.inboundNodes[0]!.constructor) {
      const { outboundLayer, inputTensors, outputTensors } = value as Call;
      return {
        kind: 'call',
        layer: this.refer(outboundLayer, graph),
        inputs: this.referToAll(inputTensors, graph),
        outputs: outputTensors.map(({ shape, dtype }) => ({ shape, dtype })),
      };
    }
    return isLayer(value) && value instanceof tf.layers.Layer
      ? this.layerEntry(value, what)
      : undefined;
  }

  private layerEntry(layer: Layer, what: string): Entry {
    const { tf } = this;
    const { name, constructor } = layer;
    if (isInputLayer(layer)) {
      const { shape, dtype } = layer.inboundNodes[0]!.outputTensors[0]!;
      return { kind: 'inputLayer', name, shape, dtype };
    }
    const subject = `the layer '${name}'`;
    const properties = this.propertiesOf(layer, subject, fieldsOfLayer(tf, layer, this.model));
    const type = (): Reference => this.refer(constructor, `The class of ${subject}`);
    if (!(layer instanceof tf.LayersModel))
      return { kind: 'layer', type: type(), name, ...properties };
    if (!(layer.outputs?.length > 0)) return refused(what, 'is a model without layers');
    return {
      kind: 'model',
      ...(isOwnClass(constructor) && { type: type() }),
      name,
      layers: this.referToAll(layer.layers, graph),
      isSequential: layer instanceof tf.Sequential,
      inputs: this.referToAll(layer.inputs, graph),
      outputs: this.referToAll(layer.outputs, graph),
      ...properties,
    };
  }

  private objectEntry(value: object, what: string): Entry {
    const prototype = Object.getPrototypeOf(value) as object | null;
    const isPlain = prototype === null || prototype === Object.prototype;
    const type = isPlain ? undefined : prototype.constructor;
    const isBuiltIn = value instanceof this.tf.serialization.Serializable;
    if (!isBuiltIn && isOfNode(value)) return refused(what, 'is a part of Node', takePlainValues);
    if (type !== undefined && (type.prototype !== prototype || sourceOf(type) === undefined))
      return refused(what, `is an object of the class ${type.name}`, takePlainValues);
    const names = Object.keys(value);
    if (names.length > 256 && !this.fits(16 * names.length)) return tooLarge(what);
    return {
      kind: 'object',
      ...(type && { type: this.refer(type, `The class of ${lower(what)}`) }),
      ...this.propertiesOf(value, lower(what), names),
    };
  }

  /** Writes the properties of these names, and all private fields. */
  private propertiesOf(value: object, subject: string, names: readonly string[]): Properties {
    const whatIs = (name: string): string => `'${name}' of ${subject}`;
    const fields: [string, unknown][] = [];
    const accessors: [string, Reference[]][] = [];
    const scratch = scratchFields.get(value) ?? {};
    for (const name of names) {
      const { get, set, value: member } = Object.getOwnPropertyDescriptor(value, name)!;
      if (Object.hasOwn(scratch, name)) fields.push([name, scratch[name]]);
      else if (get === undefined && set === undefined) fields.push([name, member]);
      else accessors.push([name, this.referToAll([get, set], whatIs(name))]);
    }
    if (hasPrivateFields(value))
      for (const [name, member] of privateFieldsOf(value)) fields.push([privateName(name), member]);
    return {
      members: this.membersOf(fields, whatIs),
      ...(accessors.length > 0 && {
        accessors: Object.fromEntries(accessors) as unknown as Accessors,
      }),
    };
  }

  private functionEntry(value: Function, { what, holder }: Reached): Entry {
    const { tf } = this;
    const methods = (value.prototype ?? {}) as object;
    if (!isOwnClass(value) && methods instanceof tf.serialization.Serializable)
      return { kind: 'builtInClass', className: Reflect.get(value, 'className') ?? value.name };
    if (isOfNode(value)) return refused(what, 'is a part of Node', takePlainValues);
    const source = sourceOf(value);
    if (source === undefined) {
      const bound = bindingOf(value);
      if (bound === undefined) return refused(what, 'is a native function, or uses import.meta');
      const given = this.referToAll(bound.given, `An argument of ${lower(what)}`);
      return { kind: 'bound', target: this.refer(bound.target, what), arguments: given };
    }
    if ((this.functions += 1) > mostFunctions)
      return refused(what, `is beyond the ${mostFunctions} functions that are copied`);
    const variables = outerVariables(value, source.expression);
    // Workers have repaired `customGrad`, so they call their own.
    if (source === sourceOf(tf.customGrad(Function.prototype as never)))
      return { kind: 'customGradient', definition: this.refer(variables['f'], what) };
    let owner = holder;
    if (source.usesOuterThis) {
      while (owner !== undefined && !isDefinedIn(value, owner.value)) owner = owner.holder;
      if (owner === undefined)
        return refused(
          what,
          "uses 'this' of the code around it",
          ' Take the values out before the function, as in const { scale } = this, and use those.',
        );
    }
    // A clause within a clause would be hard to read.
    const unnamed = what.includes(', which') ? 'a function without a name' : lower(what);
    const user = value.name ? `'${value.name}'` : unnamed;
    return {
      kind: 'function',
      code: this.addCode(source.expression),
      variables: this.membersOf(
        Object.entries(variables),
        (name) => `The variable '${name}', which ${user} uses,`,
      ),
      ...(source.usesOuterThis && { self: this.refer(owner!.value, what) }),
      methods: this.membersOf(Object.entries(methods), (name) => `'${name}' of ${user}`),
      // Properties that were assigned after the definition, such as `Layer.className = 'Layer'`.
      ...this.propertiesOf(value, user, Object.keys(value)),
    };
  }

  private addCode(expression: string): number {
    if (this.code.includes(expression)) return this.code.indexOf(expression);
    const environment = this.tf.env();
    for (const [, name = ''] of expression.matchAll(/['"`](\w+)['"`]/g))
      if (Object.hasOwn(Reflect.get(environment, 'flagRegistry'), name))
        this.flags[name] = environment.get(name);
    return this.code.push(expression) - 1;
  }
}

const graph = 'The graph of the model';

const tooLarge = (what: string): Entry =>
  refused(
    what,
    `does not fit into the ${sizeText(maximumRecipeBytes)} of a recipe`,
    ' Store large tensors as weights of a layer, with addWeight.',
  );

const isInputLayer = (layer: Layer): boolean =>
  !isOwnClass(layer.constructor) && layer.getClassName() === 'InputLayer';

/** Whether an object's class, or one that it extends, has private names. */
function hasPrivateFields(value: object): boolean {
  let type: unknown = typeof value === 'function' ? value : value.constructor;
  for (; isOwnClass(type); type = Object.getPrototypeOf(type))
    if (sourceOf(type as object)?.hasPrivateNames === true) return true;
  return false;
}
