/**
 * The variables from outside that a function uses. JavaScript has no way to ask for them, so this
 * asks V8's inspector, within the process. No port is opened.
 */
import { Session } from 'node:inspector';
import { runInThisContext } from 'node:vm';

type Variables = Readonly<Record<string, unknown>>;

/** An object as the inspector refers to it. */
interface Remote {
  readonly objectId: string;
}

/** The fields that are read of the answers to `Runtime.evaluate` and `Runtime.getProperties`. */
interface Answer {
  readonly result: Remote;
  readonly internalProperties: readonly { readonly name: string; readonly value: Remote }[];
}

/** Globals that have other values in a worker, although the script has not made them. */
const changingGlobals = ['process', 'globalThis', 'Date'];
/** The global through which the inspector and this module hand each other values. */
const handOver = Symbol.for('lockstep.inspected');
const handed = `globalThis[Symbol.for('${handOver.description}')]`;

/** Returns the present values of all variables in the scopes around a function, but globals. */
export function visibleVariables(inspected: object): Variables {
  const box: { readonly inspected: object; scopes?: { description: string; object: object }[] } = {
    inspected,
  };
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
    const { objectId } = ask('evaluate', {
      expression: `${handed}.inspected`,
    }).result;
    const { internalProperties } = ask('getProperties', { objectId, ownProperties: true });
    const scopes = internalProperties.find(({ name }) => name === '[[Scopes]]')!.value;
    const functionDeclaration = `function () { ${handed}.scopes = Array.from(this); }`;
    ask('callFunctionOn', { objectId: scopes.objectId, functionDeclaration });
  } finally {
    Reflect.deleteProperty(globalThis, handOver);
    session.disconnect();
  }
  const inner = box.scopes!.filter(({ description }) => description !== 'Global');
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
