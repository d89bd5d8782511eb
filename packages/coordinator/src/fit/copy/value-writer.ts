/**
 * Writes a script's model, with all that its layers and losses can reach, as the table of
 * `copied-values.ts`. What cannot be copied gets an entry that refuses its use, so code that workers
 * never run, such as a constructor, may use anything. The nearest values are written first, and the
 * farthest are refused when a limit is reached.
 */
import {
  explainSyntax,
  type Accessors,
  type CopiedValues,
  type Entry,
  type Extras,
  type Identity,
  bindingOf,
  privateFieldsOf,
  isLayer,
  isOwnClass,
  type Layer,
  maximumRecipeBytes,
  type Members,
  noteOriginal,
  outerVariables,
  type Properties,
  type Reference,
  type Weight,
  weightsInOrder,
} from '@lockstep/models/core';
import { type LayersModel, sizeText, type Tensor, type Tf } from '@lockstep/shared';
import {
  assignedNames,
  expressionOf,
  importMetaVariable,
  isDefinedIn,
  lineageOf,
  parentVariable,
  privateName,
  sourceOf,
  textOf,
} from './function-source.ts';
import { fieldsOfLayer, isSpent, scratchFields } from './layer-fields.ts';
import { isLibraryCode } from './library-code.ts';
import { isOfLockstep, isOfNode, libraryPath } from './library-values.ts';
import { isWatcher } from '../script/weight-watch.ts';

type Call = Layer['inboundNodes'][number];

/** Most functions that are copied: code that needs more has drawn in a whole library. */
const mostFunctions = 500;

/** A part of what is copied, as a text that changes with it, and the phrase that names it for people. */
export interface Fact {
  readonly text: string;
  readonly what: string;
}

const ofEveryWeight = new Set(
  'dtype shape id originalName name trainable_ constraint val'.split(' '),
);

const ofEveryTensor = new Set(
  'kept isDisposedInternal shape dtype size strides dataId id rankType scopeId kerasMask trainable name'.split(
    ' ',
  ),
);

/** A placeholder that is written like a value, but makes its entry itself. */
class Substitute {
  readonly write: (what: string) => Entry;

  constructor(write: Substitute['write']) {
    this.write = write;
  }
}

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

const refused = (what: string, why: string, advice = ''): Entry & { readonly kind: 'refused' } => ({
  kind: 'refused',
  sentence: `${what} ${why}, so it cannot be sent to workers.${advice}`,
});
const setInCallback =
  ' Put what is needed into a variable, and set that in a callback, such as onEpochBegin.';
const takePlainValues = ' Take the numbers that are needed from it beforehand, and use those.';
const importMeta = new Substitute(() =>
  refused('import.meta', 'is a part of Node', takePlainValues),
);

export class ValueWriter implements CopiedValues {
  readonly entries: Entry[] = [];
  readonly flags: Record<string, string | number | boolean> = {};
  /** The source text of each function. */
  readonly code: string[] = [];
  readonly identities: Record<number, Identity> = {};
  readonly facts: Fact[] = [];
  /** The classes of TF.js that entries name. */
  readonly classes = new Map<string, unknown>();
  /** Whether a function is copied that is not one of TF.js. */
  hasScriptCode = false;
  /** Whether a copied function can call `tf.getBackend`. */
  asksForBackend = false;
  /** Whether data is left out for its size. */
  lacksData = false;
  /** The sentences of the refusals that a larger recipe would not have. */
  readonly leftOut = new Set<string>();
  private readonly tf: Tf;
  private readonly model: LayersModel;
  private readonly weights: ReadonlyMap<unknown, number>;
  private readonly weightsByVariable: ReadonlyMap<unknown, Weight>;
  private readonly reached: Reached[] = [];
  private readonly indices = new Map<unknown, number>();
  /**
   * Takes the place of the initializers of built layers, unless the recipe is written with more
   * room.
   */
  private readonly spent = new Substitute(() =>
    this.leaveOut(refused('The initializer of a built-in layer', 'has done its work')),
  );
  private current: Reached | undefined;
  private functions = 0;
  private readonly roomBytes: number;
  private charactersLeft: number;

  /** `roomBytes`: the size of a recipe. A tenth of it is left for code and layers. */
  constructor(tf: Tf, model: LayersModel, roomBytes: number) {
    const weights = weightsInOrder(model);
    this.tf = tf;
    this.model = model;
    this.roomBytes = roomBytes;
    this.charactersLeft = 0.9 * roomBytes;
    this.weights = new Map(weights.map((weight, index) => [weight, index]));
    this.weightsByVariable = new Map(weights.map((weight) => [weight.val, weight]));
  }

  /**
   * Returns a placeholder for a plain model with the graph of the script's, without its class and
   * its fields.
   */
  graph(): unknown {
    return new Substitute(() => ({ ...this.graphEntry(this.model), members: {} }));
  }

  /**
   * Writes the roots and all that they reach into `entries`, and returns a reference to each root. Each
   * root comes with the phrase that names it in errors.
   *
   * Null, a boolean, a finite number other than -0, and a string that fits are their own reference.
   * Any other value is referred to as `[index]`, and gets the next free index when it is first met.
   * All roots are met first. Then the entries are written in the order of their indices, and each meets
   * its elements or members in their order, so the walk is breadth first. An array becomes
   * `{ kind: 'array', elements }`, and a plain object `{ kind: 'object', members }`. Undefined, NaN, the
   * infinities and -0 become `{ kind: 'primitive', text }`. What cannot be copied, such as a symbol, gets
   * an entry of the kind 'refused', and nothing throws. `copied-values.ts` has the other kinds.
   *
   * Invariant: one value has one entry, however often it is reached. So what is shared in the script is
   * shared in the copy, and a cycle ends.
   *
   * Example: with `a = { n: 1, self: a }`, the one root `[a, a, undefined, 'x']` gets the reference [0]:
   *
   *     0   { kind: 'array', elements: [[1], [1], [2], 'x'] }
   *     1   { kind: 'object', members: { n: 1, self: [1] } }
   *     2   { kind: 'primitive', text: 'undefined' }
   */
  write(roots: readonly (readonly [value: unknown, what: string])[]): Reference[] {
    const references = roots.map(([value, what]) => {
      const reference = this.refer(value, what);
      this.facts.push({ text: JSON.stringify(reference), what });
      return reference;
    });
    while (this.entries.length < this.reached.length) {
      this.current = this.reached[this.entries.length]!;
      this.entries.push(this.entryOf(this.current));
    }
    // After the facts of all members, whose phrases say more exactly what has changed.
    for (const [index, entry] of this.entries.entries()) {
      const text = entry.kind === 'refused' ? entry.kind : JSON.stringify(entry);
      this.facts.push({ text, what: this.reached[index]!.what });
    }
    return references;
  }

  /** Notes the names and the id of the value whose entry is being written. */
  private identify(identity: Identity): void {
    this.identities[this.entries.length] = identity;
  }

  private refer(value: unknown, what: string): Reference {
    const isPlain =
      value === null ||
      typeof value === 'boolean' ||
      (typeof value === 'string' && this.fits(value.length)) ||
      (Number.isFinite(value) && !Object.is(value, -0));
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
    const references = Array.from(pairs, ([name, each]) => {
      const what = whatIs(name);
      const reference = this.refer(each, what);
      this.facts.push({
        text: Array.isArray(reference) ? typeof each : JSON.stringify(each),
        what,
      });
      return [name, reference];
    });
    return Object.fromEntries(references) as Members;
  }

  /**
   * Reserves room in the recipe for data, and says whether it fits. Under 256 characters, it always
   * does.
   */
  private fits(characters: number): boolean {
    if (characters < 256) return true;
    if (characters > this.charactersLeft) return false;
    this.charactersLeft -= characters;
    return true;
  }

  private leaveOut(entry: Entry & { readonly kind: 'refused' }): Entry {
    this.leftOut.add(entry.sentence);
    return entry;
  }

  private tooLarge(what: string): Entry {
    this.lacksData = true;
    const why = `does not fit into the ${sizeText(this.roomBytes)} of a recipe`;
    return this.leaveOut(
      refused(what, why, ' Store large tensors as weights of a layer, with addWeight.'),
    );
  }

  private entryOf(reached: Reached): Entry {
    const { value, what } = reached;
    if (value instanceof Substitute) return value.write(what);
    if (typeof value === 'symbol') return refused(what, 'is a symbol');
    if (typeof value === 'string') return this.tooLarge(what);
    if (typeof value === 'bigint') return { kind: 'bigint', text: String(value) };
    if (value === undefined || typeof value === 'number')
      return { kind: 'primitive', text: value === 0 ? '-0' : String(value) };
    this.asksForBackend ||= value === this.tf.getBackend;
    const path = libraryPath(this.tf, value as object);
    if (path !== undefined) return { kind: 'library', path };
    if (isOfLockstep(value as object))
      return refused(what, 'is a part of Lockstep', takePlainValues);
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
        ? {
            kind: 'array',
            elements: this.referToAll(value, element),
            ...this.extrasOf(value, what),
          }
        : this.tooLarge(what);
    if (value instanceof Map || value instanceof Set) {
      if (!this.fits(8 * value.size)) return this.tooLarge(what);
      const extras = this.extrasOf(value, what);
      if (value instanceof Set)
        return { kind: 'set', elements: this.referToAll(value, element), ...extras };
      const pairs = Array.from(value, (pair) => this.referToAll(pair, element));
      return { kind: 'map', pairs: pairs as [Reference, Reference][], ...extras };
    }
    if (value instanceof RegExp)
      return { kind: 'pattern', source: value.source, flags: value.flags };
    if (ArrayBuffer.isView(value)) {
      if (!this.fits((4 * value.byteLength) / 3)) return this.tooLarge(what);
      const bytes = Buffer.from(value.buffer, value.byteOffset, value.byteLength);
      const type = Reflect.get(value, Symbol.toStringTag) as string;
      return { kind: 'typedArray', type, base64: bytes.toString('base64') };
    }
    if (!('dataId' in value && value instanceof this.tf.Tensor)) return undefined;
    const weight = this.weightsByVariable.get(value);
    if (value instanceof this.tf.Variable)
      this.identify({ name: value.name, trainable: value.trainable });
    const extras = this.addedProperties(value, lower(what), ofEveryTensor);
    if (weight !== undefined)
      return { kind: 'weightValue', weight: this.refer(weight, what), ...extras };
    const { shape, dtype, size, isDisposed } = value as Tensor;
    if (isDisposed) return { kind: 'tensor', shape: [], dtype: 'float32' };
    if (dtype === 'string') return refused(what, 'is a tensor of strings');
    if (dtype === 'complex64')
      return refused(
        what,
        'is a complex tensor',
        ' Keep its tf.real and tf.imag, and join them with tf.complex.',
      );
    if (size > this.charactersLeft) return this.tooLarge(what);
    // `subarray` gives the values an entry of their own, even if another tensor shares the array.
    return {
      kind: 'tensor',
      values: this.refer(value.dataSync().subarray(), what),
      shape,
      dtype,
      ...extras,
    };
  }

  /** Writes the subclass of an array, a map or a set, and the properties that a script has given it. */
  private extrasOf(value: object, what: string): Extras {
    const names = Object.keys(value).filter((name) => !/^\d+$/.test(name));
    const type = isOwnClass(value.constructor) ? value.constructor : undefined;
    if (type === undefined && names.length === 0) return {};
    return {
      ...(type && { type: this.refer(type, `The class of ${lower(what)}`) }),
      ...this.propertiesOf(value, lower(what), names),
    };
  }

  /** Writes the properties that a script has added to an object of TF.js, which has the `usual` ones. */
  private addedProperties(value: object, subject: string, usual: ReadonlySet<string>): Extras {
    const added = Object.keys(value).filter(
      (name) => !usual.has(name) && !isWatcher(Reflect.get(value, name)),
    );
    return added.length === 0 ? {} : this.propertiesOf(value, subject, added);
  }

  private weightEntry(weight: Weight, what: string): Entry {
    const { val, shape, id, name, originalName, trainable } = weight;
    this.identify({ id, name, originalName, trainable });
    const extras = this.addedProperties(weight, `the weight '${name}'`, ofEveryWeight);
    const index = this.weights.get(weight);
    if (index === undefined)
      return { kind: 'constantWeight', tensor: this.refer(val, what), ...extras };
    const constraint = this.refer(Reflect.get(weight, 'constraint'), 'The constraint of a weight');
    // The variable gets its name even if no code refers to it.
    this.refer(val, what);
    return { kind: 'weight', index, shape, constraint, ...extras };
  }

  /** The entry of a weight, a layer, a model, or a part of a model's graph. */
  private modelPartEntry(value: object, what: string): Entry | undefined {
    const { tf } = this;
    if (value instanceof tf.LayerVariable)
      return this.weightEntry(value as unknown as Weight, what);
    if (value instanceof tf.Optimizer)
      return refused(what, 'is an optimizer, which changes in every step', setInCallback);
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
    const { id, name, constructor } = layer;
    this.identify({ id });
    if (isInputLayer(layer)) {
      const { shape, dtype } = layer.inboundNodes[0]!.outputTensors[0]!;
      return { kind: 'inputLayer', name, shape, dtype };
    }
    // A layer that another has built by applying it to a `tf.input` has shapes, but is in no graph.
    const [call, ...others] = layer.inboundNodes;
    const isBuiltByCall = others.length === 0 && call?.inboundLayers.some(isInputLayer) === true;
    if (isBuiltByCall && call.inboundLayers.every(isInputLayer)) this.refer(call, graph);
    const subject = `the layer '${name}'`;
    const properties = this.propertiesOf(layer, subject, fieldsOfLayer(tf, layer), (field, value) =>
      this.roomBytes === maximumRecipeBytes && isSpent(tf, layer, field, value)
        ? this.spent
        : value,
    );
    const type = (): Reference => this.refer(constructor, `The class of ${subject}`);
    if (!(layer instanceof tf.LayersModel))
      return { kind: 'layer', type: type(), name, ...properties };
    if (!(layer.outputs?.length > 0)) return refused(what, 'is a model without layers');
    return {
      ...this.graphEntry(layer),
      ...(isOwnClass(constructor) && { type: type() }),
      ...properties,
    };
  }

  private graphEntry(model: LayersModel) {
    return {
      kind: 'model',
      name: model.name,
      layers: this.referToAll(model.layers, graph),
      isSequential: model instanceof this.tf.Sequential,
      inputs: this.referToAll(model.inputs, graph),
      outputs: this.referToAll(model.outputs, graph),
    } as const;
  }

  private objectEntry(value: object, what: string): Entry {
    const prototype = Object.getPrototypeOf(value) as object | null;
    const isPlain = prototype === null || prototype === Object.prototype;
    // As `Object.create(defaults)` makes it. A native iterator has no constructor either, but a tag.
    const isDerived =
      !isPlain && !Object.hasOwn(prototype, 'constructor') && !(Symbol.toStringTag in prototype);
    const type = isPlain || isDerived ? undefined : prototype.constructor;
    const isBuiltIn = value instanceof this.tf.serialization.Serializable;
    if (!isBuiltIn && isOfNode(value)) return refused(what, 'is a part of Node', takePlainValues);
    if (type !== undefined && (type.prototype !== prototype || sourceOf(type) === undefined))
      return refused(what, `is an object of the class ${type.name}`, takePlainValues);
    const names = Object.getOwnPropertyNames(value);
    if (names.length > 256 && !this.fits(16 * names.length)) return this.tooLarge(what);
    return {
      kind: 'object',
      ...(isDerived && { parent: this.refer(prototype, `The prototype of ${lower(what)}`) }),
      ...(type && { type: this.refer(type, `The class of ${lower(what)}`) }),
      ...this.propertiesOf(value, lower(what), names),
    };
  }

  /** Writes the properties of these names, and all private fields. `replace` can change a value. */
  private propertiesOf(
    value: object,
    subject: string,
    names: readonly string[],
    replace = (_name: string, member: unknown): unknown => member,
  ): Properties {
    const whatIs = (name: string): string => `'${name}' of ${subject}`;
    const fields: [string, unknown][] = [];
    const accessors: [string, Reference[]][] = [];
    const hidden: string[] = [];
    const scratch = scratchFields.get(value) ?? {};
    for (const name of names) {
      const { get, set, value: member, enumerable } = Object.getOwnPropertyDescriptor(value, name)!;
      if (enumerable !== true) hidden.push(name);
      if (Object.hasOwn(scratch, name)) fields.push([name, scratch[name]]);
      else if (get === undefined && set === undefined) fields.push([name, replace(name, member)]);
      else accessors.push([name, this.referToAll([get, set], whatIs(name))]);
    }
    for (const [name, member] of hasPrivateFields(value) ? privateFieldsOf(value) : []) {
      fields.push([privateName(name), member]);
      hidden.push(privateName(name));
    }
    return {
      members: this.membersOf(fields, whatIs),
      ...(hidden.length > 0 && { hidden }),
      ...(accessors.length > 0 && {
        accessors: Object.fromEntries(accessors) as unknown as Accessors,
      }),
    };
  }

  private functionEntry(value: Function, { what, holder }: Reached): Entry {
    const { tf } = this;
    const methods = (value.prototype ?? {}) as object;
    if (!isOwnClass(value) && methods instanceof tf.serialization.Serializable)
      return this.builtInClassEntry(value);
    if (isOfNode(value)) return refused(what, 'is a part of Node', takePlainValues);
    const source = sourceOf(value);
    if (source === undefined) {
      const mistake = explainSyntax(textOf(value));
      if (mistake !== undefined)
        return refused(
          what,
          'is not valid on its own in strict mode',
          ` The parser says: ${mistake}. Write that in another way.`,
        );
      const bound = bindingOf(value);
      if (bound === undefined) return refused(what, 'is a native function');
      const given = this.referToAll(bound.given, `An argument of ${lower(what)}`);
      return { kind: 'bound', target: this.refer(bound.target, what), arguments: given };
    }
    this.functions += 1;
    if (this.functions > mostFunctions)
      return refused(what, `is beyond the ${mostFunctions} functions that are copied`);
    const expression = expressionOf(value);
    if (!isLibraryCode(value)) {
      this.hasScriptCode = true;
      noteOriginal(expression, value);
    }
    const variables: Readonly<Record<string, unknown>> = {
      ...outerVariables(value, source.expression),
      ...(source.hasParent && { [parentVariable]: Object.getPrototypeOf(value) }),
      ...(source.expression.includes(importMetaVariable) && { [importMetaVariable]: importMeta }),
    };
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
    // `what` may have a relative clause already, and an error with two would be hard to read.
    const unnamed = what.includes(', which') ? 'a function without a name' : lower(what);
    const user = value.name ? `'${value.name}'` : unnamed;
    return {
      kind: 'function',
      code: this.addCode(expression),
      variables: this.membersOf(Object.entries(variables), (name) =>
        name === parentVariable
          ? `The class that ${user} extends`
          : `The variable '${name}', which ${user} uses,`,
      ),
      ...(source.usesOuterThis && { self: this.refer(owner!.value, what) }),
      prototype: this.propertiesOf(methods, user, assignedNames(value, methods)),
      // Properties that were assigned after the definition, such as `Layer.className = 'Layer'`.
      ...this.propertiesOf(value, user, assignedNames(value, value)),
    };
  }

  private builtInClassEntry(type: Function): Entry {
    // An abstract class has no `className`, or that of its parent.
    const className = Object.hasOwn(type, 'className')
      ? (Reflect.get(type, 'className') as string)
      : type.name;
    if (!isLibraryCode(type))
      return refused(
        `The class ${className}`,
        'was compiled to ES5',
        ' Compile the script for ES2015 or later.',
      );
    this.classes.set(className, type);
    return { kind: 'builtInClass', className };
  }

  private addCode(expression: string): number {
    if (this.code.includes(expression)) return this.code.indexOf(expression);
    this.asksForBackend ||= expression.includes('getBackend');
    const environment = this.tf.env();
    for (const [, name = ''] of expression.matchAll(/['"`](\w+)['"`]/g))
      if (Object.hasOwn(Reflect.get(environment, 'flagRegistry'), name))
        this.flags[name] = environment.get(name);
    return this.code.push(expression) - 1;
  }
}

const graph = 'The graph of the model';

const isInputLayer = (layer: Layer): boolean =>
  !isOwnClass(layer.constructor) && layer.getClassName() === 'InputLayer';

/** Whether an object's class, or one that it extends, has private names. */
function hasPrivateFields(value: object): boolean {
  const type: unknown = typeof value === 'function' ? value : value.constructor;
  return isOwnClass(type) && lineageOf(type).some(({ privateNames }) => privateNames.size > 0);
}
