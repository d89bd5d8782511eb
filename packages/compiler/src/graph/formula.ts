/** A formula is a function of single elements, written in primitives. */
import { type Primitive, primitives, wordOf } from './primitives.ts';

/** An expression in a formula. A number stands for the nearest float32. */
export type Scalar =
  | number
  | { readonly word: number }
  | { readonly parameter: number }
  | { readonly primitive: Primitive; readonly operands: readonly Scalar[] };

/** The operands of a step are indices of earlier steps. */
export type FormulaStep =
  | { readonly word: number }
  | { readonly parameter: number }
  | { readonly primitive: Primitive; readonly operands: readonly number[] };

export interface Formula {
  /** Formulas with the same name are the same. */
  readonly name: string;
  /** The last step is the result. */
  readonly steps: readonly FormulaStep[];
  /** The number of primitives among the steps. */
  readonly cost: number;
}

type Builders = {
  readonly [Name in Primitive]: (
    ...operands: AsScalars<Parameters<(typeof primitives)[Name]>>
  ) => Scalar;
};
type AsScalars<List> = { [Index in keyof List]: Scalar };

/** For each primitive, the function that makes its expression. */
export const scalar = Object.fromEntries(
  Object.keys(primitives).map((primitive) => [
    primitive,
    (...operands: Scalar[]) => ({ primitive, operands }),
  ]),
) as unknown as Builders;

/** Lists the steps of a function. An expression that it uses twice is computed once. */
export function defineFormula(name: string, define: (...parameters: Scalar[]) => Scalar): Formula {
  const steps: FormulaStep[] = [];
  const indices = new Map<Scalar, number>();
  const list = (expression: Scalar): number => {
    if (typeof expression === 'number') return steps.push({ word: wordOf(expression) }) - 1;
    if (!indices.has(expression)) {
      const step =
        'primitive' in expression
          ? { primitive: expression.primitive, operands: expression.operands.map(list) }
          : expression;
      indices.set(expression, steps.push(step) - 1);
    }
    return indices.get(expression)!;
  };
  list(define(...Array.from({ length: define.length }, (_, parameter) => ({ parameter }))));
  return { name, steps, cost: steps.filter((step) => 'primitive' in step).length };
}

/** Computes a formula for these words. */
export function evaluate({ steps }: Formula, parameters: readonly number[]): number {
  const words: number[] = [];
  for (const step of steps) {
    if ('word' in step) words.push(step.word);
    else if ('parameter' in step) words.push(parameters[step.parameter]!);
    else {
      const compute: (...operands: number[]) => number = primitives[step.primitive];
      words.push(compute(...step.operands.map((index) => words[index]!)));
    }
  }
  return words.at(-1)!;
}
