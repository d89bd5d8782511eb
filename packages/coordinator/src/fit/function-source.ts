/** The source text of a script's functions and classes, in a form that workers can evaluate. */
import { Script } from 'node:vm';

export interface Source {
  readonly expression: string;
  /** Whether it is an arrow function that uses the `this` of the code around it. */
  readonly usesOuterThis: boolean;
  readonly hasPrivateNames: boolean;
}

const textOf = (code: unknown): string => Function.prototype.toString.call(code);

/** Only a constructor can give an object a private field, so copies have an ordinary one. */
export const privateName = (name: string): string => `$private_${name.slice(1)}`;

function withoutPrivateNames(text: string): string {
  const used = new Set(text.match(/(?<=[\w$)\]?]\.)#[\w$]+/g));
  return text.replaceAll(/#[\w$]+/g, (name) => (used.has(name) ? privateName(name) : name));
}

function compiles(expression: string): boolean {
  try {
    return Boolean(new Script(`'use strict'; (${expression})`));
  } catch {
    return false;
  }
}

/** `new.target` is bound wherever `this` is, and is a syntax error elsewhere. */
function usesOuterThis(expression: string): boolean {
  const replaced = expression.replace(/(?<![\w$#]|[^.]\.)this(?![\w$])/g, 'new.target');
  // A function that is no arrow makes `new.target` valid, unless `this` was the name of a property.
  return (
    replaced !== expression && !compiles(replaced) && compiles(`function () { (${replaced}); }`)
  );
}

function parse(given: string): Source | undefined {
  const text = withoutPrivateNames(given);
  // The source of a method or an accessor is an expression only within an object.
  const within = `Object.values(Object.getOwnPropertyDescriptors({ ${text} })).map((it) => it.value ?? it.get ?? it.set)[0]`;
  const expression = [text, within].find(compiles);
  if (expression === undefined) return undefined;
  return { expression, usesOuterThis: usesOuterThis(expression), hasPrivateNames: text !== given };
}

const sources = new Map<string, Source | undefined>();

/** The same object for functions of the same text. Undefined for a bound or a native one. */
export function sourceOf(code: object): Source | undefined {
  const text = textOf(code);
  if (!sources.has(text)) sources.set(text, parse(text));
  return sources.get(text);
}

/**
 * Whether an arrow function is written within the class of an object. JavaScript does not tell the
 * `this` of such a function, so it is taken to be the nearest such object that holds it.
 */
export function isDefinedIn(arrow: object, value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return false;
  const text = textOf(arrow);
  let type: unknown = value.constructor;
  for (; typeof type === 'function'; type = Object.getPrototypeOf(type))
    if (textOf(type).includes(text)) return true;
  return false;
}
