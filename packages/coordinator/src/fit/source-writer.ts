/**
 * Writes values of a script as source text, from which workers make equal ones. A function or a
 * class brings along the outer variables that it uses, with the values that they have now.
 */
import { Script } from 'node:vm';
import { isOwnClass, outerVariables } from '@lockstep/models/core';
import { LockstepError, type Tensor, type Tf } from '@lockstep/shared';
import { refuse } from './script-tf.ts';

/**
 * The name of TensorFlow.js in the generated source. No script is expected to have a name with this
 * prefix.
 */
export const tfName = '$lockstep';
/** Most functions that travel: a loss that needs more has drawn in a whole library. */
const mostFunctions = 500;

const libraries = new WeakMap<Tf, ReadonlyMap<unknown, string>>();

/** The functions and namespaces that workers have too, each with its path. */
function libraryOf(tf: Tf): ReadonlyMap<unknown, string> {
  if (libraries.has(tf)) return libraries.get(tf)!;
  const paths = new Map<unknown, string>();
  const add = (value: unknown, path: string, depth: number): void => {
    if (Object(value) !== value || paths.has(value)) return;
    paths.set(value, path);
    if (depth > 0 && (typeof value === 'object' || value === Object))
      for (const name of Object.getOwnPropertyNames(value))
        add(Reflect.get(value as object, name), `${path}[${JSON.stringify(name)}]`, depth - 1);
  };
  add(tf, tfName, 2);
  add(Math, 'Math', 1);
  add(Object, 'Object', 1);
  libraries.set(tf, paths);
  return paths;
}

function compiles(expression: string): boolean {
  try {
    return Boolean(new Script(`(${expression})`));
  } catch {
    return false;
  }
}

/**
 * Whether an arrow function uses the `this` of the code around it. `new.target` is bound wherever
 * `this` is, and is a syntax error elsewhere.
 */
function usesOuterThis(expression: string): boolean {
  const replaced = expression.replace(/(?<![\w$#]|[^.]\.)this(?![\w$])/g, 'new.target');
  // A function that is no arrow makes `new.target` valid, unless `this` was the name of a property.
  return (
    replaced !== expression && !compiles(replaced) && compiles(`function () { (${replaced}); }`)
  );
}

const expressions = new WeakMap<object, string | undefined>();

/** A function's source as an expression; undefined if it has none, as a bound or native one. */
function expressionOf(value: object): string | undefined {
  const source = Function.prototype.toString.call(value);
  // The source of a method is an expression only within an object.
  if (!expressions.has(value))
    expressions.set(value, [source, `Object.values({ ${source} })[0]`].find(compiles));
  return expressions.get(value);
}

function arrayText(values: ArrayBufferView): string {
  const bytes = Buffer.from(values.buffer, values.byteOffset, values.byteLength).toString('base64');
  return `new ${values.constructor.name}(Uint8Array.from(Buffer.from('${bytes}', 'base64')).buffer)`;
}

export class SourceWriter {
  /** The text of each outer variable, by a phrase that names it for people. */
  readonly variables: Record<string, string> = {};
  private readonly tf: Tf;
  private readonly weights: ReadonlySet<unknown>;
  private readonly definitions: string[] = [];
  private readonly names = new Map<object, string>();
  private readonly underWay = new Set<object>();
  private functions = 0;

  /** Creates a writer that refuses these weights of the model, whose copies would not be trained. */
  constructor(tf: Tf, weights: ReadonlySet<unknown>) {
    this.tf = tf;
    this.weights = weights;
  }

  /** The definitions of all that has been written. */
  statements(): string {
    return [assigner, ...this.definitions].join('\n');
  }

  /**
   * Returns an expression for a value, which is valid after `statements`. `what` names the value
   * for people, as the subject of a sentence.
   */
  write(value: unknown, what: string): string {
    const { tf, names, definitions, underWay } = this;
    const cannot = (why: string): never =>
      refuse(
        `${what} ${why}, so it cannot be sent to workers. Losses, metrics and layers can use numbers, strings, arrays, plain objects, tensors, functions and TensorFlow.js.`,
      );
    if (typeof value === 'string') return JSON.stringify(value);
    if (typeof value === 'symbol' || typeof value === 'bigint')
      return cannot(`is a ${typeof value}`);
    if (Object(value) !== value) return String(value);
    const object = value as object;
    const known = libraryOf(tf).get(object) ?? names.get(object);
    if (known !== undefined) return known;
    // Compilers and tfjs-node copy the namespace.
    if ((object as Partial<Tf>).tidy === tf.tidy || (object as Partial<Tf>).layers === tf.layers)
      return tfName;
    if (underWay.has(object)) return cannot('refers to itself');
    underWay.add(object);
    try {
      const text =
        typeof object === 'function'
          ? this.writeFunction(object, what, cannot)
          : this.writeObject(object, what, cannot);
      names.set(object, `${tfName}${definitions.length}`);
      definitions.push(`const ${names.get(object)} = ${text};`);
      return names.get(object)!;
    } finally {
      underWay.delete(object);
    }
  }

  private writeObject(value: object, what: string, cannot: (why: string) => never): string {
    if (this.weights.has(value)) return cannot('is a weight of the model');
    if ('dataId' in value && value instanceof this.tf.Tensor) {
      const { shape, dtype, isDisposed } = value as Tensor;
      if (isDisposed || dtype === 'string')
        return cannot('is a tensor that is disposed or holds strings');
      return `${tfName}.keep(${tfName}.tensor(${arrayText(value.dataSync())}, [${shape.join()}], '${dtype}'))`;
    }
    if (ArrayBuffer.isView(value)) return arrayText(value);
    if (Array.isArray(value))
      return `[${Array.from(value, (each) => this.write(each, `An element of ${lower(what)}`)).join(', ')}]`;
    const prototype: unknown = Object.getPrototypeOf(value);
    if (prototype !== null && prototype !== Object.prototype)
      return cannot(`is an object of the class ${value.constructor.name}`);
    return this.writeMembers(value, what);
  }

  /** A member that cannot travel is refused only if a worker uses it. */
  private writeMembers(value: object, what: string): string {
    const members = Object.entries(value).map(([name, member]) => {
      try {
        return `[${JSON.stringify(name)}]: ${this.write(member, `'${name}' of ${lower(what)}`)}`;
      } catch (error) {
        if (!(error instanceof LockstepError)) throw error;
        return `get ${JSON.stringify(name)}() { throw new Error(${JSON.stringify(error.message)}); }`;
      }
    });
    return `{ ${members.join(', ')} }`;
  }

  private writeFunction(
    value: object & { name?: string; prototype?: object },
    what: string,
    cannot: (why: string) => never,
  ): string {
    const { definitions, variables } = this;
    const expression =
      expressionOf(value) ??
      refuse(
        `${what} is a bound or native function, or uses import.meta, so it cannot be sent to workers. In place of a bound method, write a function that uses plain values, as after const { scale } = this.`,
      );
    if (usesOuterThis(expression))
      refuse(
        `${what} uses 'this' of the code around it, which cannot be sent to workers. Take the values out before the function, as in const { scale } = this, and use those.`,
      );
    const methods = value.prototype ?? {};
    if (!isOwnClass(value) && Object.keys(methods).length > 0)
      return cannot('is a class that was compiled to ES5');
    if ((this.functions += 1) > mostFunctions) return cannot('needs too many other functions');
    const user = value.name ? `'${value.name}'` : lower(what);
    const outer = Object.entries(outerVariables(value, expression));
    const given = outer.map(([name, each]) => {
      const variable = `The variable '${name}', which ${user} uses,`;
      if (each === value) return 'undefined';
      const before = definitions.length;
      const text = this.write(each, variable);
      variables[variable] =
        `${variables[variable] ?? ''}${text}${definitions.slice(before).join()}`;
      return text;
    });
    const itself = outer.flatMap(([name, each]) => (each === value ? `${name} = ` : [])).join('');
    const made = `((${outer.map(([name]) => name).join(', ')}) => (${itself}(${expression})))(${given.join(', ')})`;
    if (Object.keys({ ...value, ...methods }).length === 0) return made;
    // Properties that were assigned after the definition, such as `Layer.className = 'Layer'`.
    return `${tfName}With(${made}, ${this.writeMembers(value, user)}, ${this.writeMembers(methods, user)})`;
  }
}

const assigner = `const ${tfName}With = (made, statics, methods) => {
  Object.defineProperties(made.prototype ?? {}, Object.getOwnPropertyDescriptors(methods));
  return Object.defineProperties(made, Object.getOwnPropertyDescriptors(statics));
};`;

const lower = (phrase: string): string =>
  phrase[0]!.toLowerCase() + phrase.slice(1).replace(/,$/, '');
