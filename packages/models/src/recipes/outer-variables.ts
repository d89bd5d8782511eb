/**
 * The variables from outside that a function uses, and the private fields of an object. JavaScript
 * has no way to ask for them, so this asks V8's inspector, within the process. No port is opened.
 */
import { type Debugger, Session } from 'node:inspector';
import { runInThisContext } from 'node:vm';

type Variables = Readonly<Record<string, unknown>>;

/** A value as the inspector refers to it. */
interface Remote {
  readonly objectId?: string;
  readonly value?: unknown;
  readonly unserializableValue?: string;
}

/** The fields that are read of the answers to `Runtime.evaluate` and `Runtime.getProperties`. */
interface Answer {
  readonly result: Remote;
  readonly internalProperties?: readonly { readonly name: string; readonly value?: Remote }[];
  readonly privateProperties?: Answer['internalProperties'];
}

/** Globals that have other values in a worker, although the script has not made them. */
const changingGlobals = ['process', 'globalThis', 'Date'];
/** The global through which the inspector and this module hand each other values. */
const handOver = Symbol.for('lockstep.inspected');
const handed = `globalThis[Symbol.for('${handOver.description}')]`;

/** Reads those of an object's hidden properties that are wanted, such as `[[Scopes]]` or `#size`. */
function hiddenProperties(inspected: object, isWanted: (name: string) => boolean) {
  const box: { readonly inspected: object; found?: unknown[] } = { inspected };
  const session = new Session();
  session.connect();
  // Within one thread, the inspector answers before `post` returns.
  const ask = (method: string, parameters: object): Answer => {
    let answer: unknown;
    session.post(`Runtime.${method}`, parameters, (error, result) => (answer = error ?? result));
    if (answer instanceof Error) throw answer;
    return answer as Answer;
  };
  Reflect.set(globalThis, handOver, box);
  try {
    const { objectId } = ask('evaluate', { expression: `${handed}.inspected` }).result;
    const answer = ask('getProperties', { objectId, ownProperties: true });
    const wanted = [
      ...(answer.internalProperties ?? []),
      ...(answer.privateProperties ?? []),
    ].filter(({ name, value }) => value !== undefined && isWanted(name));
    const functionDeclaration = `function (...found) { ${handed}.found = found; }`;
    ask('callFunctionOn', {
      objectId,
      functionDeclaration,
      arguments: wanted.map(({ value }) => value),
    });
    return wanted.map(({ name }, index) => [name, box.found![index]] as const);
  } finally {
    Reflect.deleteProperty(globalThis, handOver);
    session.disconnect();
  }
}

/**
 * Returns the private fields of an object, by names such as `#size`. A name that several of
 * its classes have gets a `$` for each class above the one that declares it.
 */
export function privateFieldsOf(inspected: object): ReadonlyMap<string, unknown> {
  const fields = new Map<string, unknown>();
  // The fields of a parent class come first.
  for (const [name, value] of hiddenProperties(inspected, (each) => each.startsWith('#'))) {
    let unique = name;
    while (fields.has(unique)) unique += '$';
    fields.set(unique, value);
  }
  return fields;
}

/** Returns the function that `bind` was called on, and its arguments. Undefined if it was not. */
export function bindingOf(inspected: object): { target: unknown; given: unknown[] } | undefined {
  const names = ['[[TargetFunction]]', '[[BoundThis]]', '[[BoundArgs]]'];
  const found = new Map(hiddenProperties(inspected, (name) => names.includes(name)));
  const [target, self, rest] = names.map((name) => found.get(name));
  return target === undefined ? undefined : { target, given: [self, ...(rest as unknown[])] };
}

/** The file that defines a function, as Node has evaluated it, and a line and column within the function. */
export interface Definition {
  readonly url: string;
  readonly source: string;
  readonly lineNumber: number;
  readonly columnNumber: number;
}

/** Slow, since the debugger goes through all files that the process has loaded. */
export function definitionOf(inspected: object): Definition | undefined {
  const found = hiddenProperties(inspected, (name) => name === '[[FunctionLocation]]')[0]?.[1];
  if (found === undefined) return undefined;
  const { scriptId, lineNumber, columnNumber = 0 } = found as Debugger.Location;
  const file = { url: '', source: '' };
  const session = new Session();
  session.connect();
  session.on('Debugger.scriptParsed', ({ params }) => {
    if (params.scriptId === scriptId) file.url = params.url;
  });
  session.post('Debugger.enable');
  session.post('Debugger.getScriptSource', { scriptId }, (error, answer) => {
    if (error === null) file.source = answer.scriptSource;
  });
  session.disconnect();
  return { ...file, lineNumber, columnNumber };
}

/** Returns the present values of all variables in the scopes around a function, but globals. */
export function visibleVariables(inspected: object): Variables {
  const scopes = hiddenProperties(inspected, (name) => name === '[[Scopes]]')[0]![1];
  const inner = Array.from(scopes as ArrayLike<{ description: string; object: object }>).filter(
    ({ description }) => description !== 'Global',
  );
  return Object.assign({}, ...inner.map(({ object }) => object).toReversed()) as Variables;
}

const usedNames = new WeakMap<object, readonly string[]>();

/**
 * Finds which of these names an expression uses without declaring them. V8 keeps just those in the
 * scope of a function around the expression, which is compiled here and never called.
 */
function freeNames(expression: string, names: readonly string[]): string[] {
  const declared = names.filter(
    (name) => /^[\p{ID_Start}$_][\p{ID_Continue}$]*$/u.test(name) && expression.includes(name),
  );
  if (declared.length === 0) return [];
  const around = runInThisContext(
    `(() => { var ${declared.join()}; return () => (${expression}); })()`,
  ) as object;
  return Object.keys(visibleVariables(around)).filter((name) => declared.includes(name));
}

/** Returns the present values of the outer variables of a function whose source is `expression`. */
export function outerVariables(inspected: object, expression: string): Variables {
  if (usedNames.get(inspected)?.length === 0) return {};
  const visible = visibleVariables(inspected);
  const names =
    usedNames.get(inspected) ??
    freeNames(expression, [
      ...Object.keys(visible),
      ...Object.keys(globalThis),
      ...changingGlobals,
    ]);
  usedNames.set(inspected, names);
  return Object.fromEntries(
    names.map((name) => [
      name,
      Object.hasOwn(visible, name) ? visible[name] : Reflect.get(globalThis, name),
    ]),
  );
}
