/**
 * A sweep is one pass over arrays of one length, given as a formula for one element of each. Machine
 * code (`machine-code.ts`), WebAssembly (`sweep-wasm.ts`) and a GPU's kernel are generated from it. Each
 * operation is one of IEEE 754, rounded to float32, and denormals are kept.
 *
 * The moments of a weight whose gradient stays zero, as in an idle row of an embedding, decay to
 * denormals and stay there. Intel's processors take a hundred times as long to multiply or divide
 * those. So *guards* look for tiny numbers, and what may depend on one is then computed in float64,
 * where it is a normal number. Rounded to float32, it has the same bits (`tensor/sum.ts` says why).
 */

/** The most arrays of a sweep. With its constants, they have to fit the processor's registers. */
export const maximumArrays = 9;

type Operation = 'add' | 'subtract' | 'multiply' | 'divide' | 'sqrt' | 'ifLess';

type Computed<Operand> = {
  readonly from: readonly Operand[];
  /**
   * The last of the guards that watch what this is computed from, or `ordinary`. It only decides
   * how fast the result is there.
   */
  readonly guard: number;
} & (
  | { readonly op: 'load' | 'store' | 'constant'; readonly index: number }
  | { readonly op: Operation }
);

/** A number in a formula. */
export interface Value {
  readonly step: Computed<Value>;
  /** Whether it is a constant that is known to be 1, by which nothing is multiplied or divided. */
  readonly isOne?: boolean;
}

/** Looks for numbers in an array whose size is below a bound, but not zero. */
export interface Guard {
  readonly array: number;
  readonly below: number;
}

export interface Sweep {
  /** Sweeps with the same name are the same. */
  readonly name: string;
  readonly arrays: number;
  /** `from` names earlier steps. All stores come last, so an array may be given twice. */
  readonly steps: readonly Computed<number>[];
  /**
   * If guard n is the first that finds a tiny number, the products, quotients and roots whose
   * `guard` is n or more are computed in float64.
   */
  readonly guards: readonly Guard[];
}

/** The `guard` of numbers that are not expected to be tiny, such as weights and constants. */
const ordinary = -1;

const lastGuard = (values: readonly Value[]): number =>
  Math.max(...values.map(({ step }) => step.guard));

const compute = (op: Operation, from: readonly Value[], guard = lastGuard(from)): Value => ({
  step: { op, from, guard },
});

/** A sum is tiny only if both of its terms are. */
const combine = (op: Operation, terms: readonly Value[]): Value =>
  compute(op, terms, terms.some(({ step }) => step.guard === ordinary) ? ordinary : undefined);

export const add = (a: Value, b: Value): Value => combine('add', [a, b]);
export const subtract = (a: Value, b: Value): Value => combine('subtract', [a, b]);
export const multiply = (a: Value, b: Value): Value => (b.isOne ? a : compute('multiply', [a, b]));
export const divide = (a: Value, b: Value): Value => (b.isOne ? a : compute('divide', [a, b]));
export const sqrt = (a: Value): Value => compute('sqrt', [a]);
export const ifLess = (a: Value, b: Value, then: Value, otherwise: Value): Value =>
  compute('ifLess', [a, b, then, otherwise]);

interface Signature {
  readonly arrays: number;
  /** For each constant, whether it is 1. */
  readonly ones?: readonly boolean[];
  readonly guards?: readonly Guard[];
}

/** Returns the new element of each array, or undefined for an array that stays as it is. */
type Formula = (elements: Value[], constants: Value[]) => readonly (Value | undefined)[];

const defined = new Map<string, Sweep>();

/** Returns the sweep of this name, which is made from the formula when it is first asked for. */
export function defineSweep(name: string, signature: Signature, formula: Formula): Sweep {
  if (!defined.has(name)) defined.set(name, { name, ...trace(signature, formula) });
  return defined.get(name)!;
}

function trace(
  { arrays, ones = [], guards = [] }: Signature,
  formula: Formula,
): Omit<Sweep, 'name'> {
  const elements = Array.from({ length: arrays }, (_, index): Value => {
    const guard = guards.findIndex(({ array }) => array === index);
    return { step: { op: 'load', index, from: [], guard } };
  });
  const constants = ones.map((isOne, index): Value => ({
    step: { op: 'constant', index, from: [], guard: ordinary },
    isOne,
  }));
  const steps: Computed<number>[] = [];
  const positions = new Map<Value, number>();
  function list(value: Value): number {
    if (!positions.has(value))
      positions.set(value, steps.push({ ...value.step, from: value.step.from.map(list) }) - 1);
    return positions.get(value)!;
  }
  const results = formula(elements, constants).map((value) => value && list(value));
  for (const [index, result] of results.entries())
    if (result !== undefined) steps.push({ op: 'store', index, from: [result], guard: ordinary });
  return { arrays, steps, guards };
}
