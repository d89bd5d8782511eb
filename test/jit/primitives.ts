/** Each primitive by itself, on the numbers at which processors tend to differ. */
import * as c from '@lockstep/compiler';
import { defineFormula, type Scalar } from '../../packages/compiler/src/graph/formula.ts';
import { map } from '../../packages/compiler/src/graph/node.ts';
import { type Primitive, primitives } from '../../packages/compiler/src/graph/primitives.ts';
import { findDifference, interpreted, oddNumbers, type Runner } from './random-graphs.ts';

const { length } = oddNumbers;

/** All pairs of odd numbers, or for `fma` all triples. A comparison chooses between two further numbers. */
function operandsOf(name: Primitive): Int32Array[] {
  const { length: count } = primitives[name];
  const combined = count === 4 ? 2 : count;
  return Array.from({ length: count }, (_, operand) => {
    const numbers = new Float32Array(length ** combined).map((_, at) =>
      operand < combined ? oddNumbers[Math.floor(at / length ** operand) % length]! : operand,
    );
    return new Int32Array(numbers.buffer);
  });
}

/** Returns a line for each primitive that some runner computes differently from the interpreter. */
export function comparePrimitives(runners: readonly Runner[]): string[] {
  return (Object.keys(primitives) as Primitive[]).flatMap((name) => {
    const inputs = operandsOf(name);
    const define = (...given: Scalar[]) => ({ primitive: name, operands: given });
    const formula = defineFormula(
      name,
      Object.defineProperty(define, 'length', { value: inputs.length }),
    );
    const operands = inputs.map((words, index) => c.input(index, [words.length]));
    // Some primitives return integers, of which many would pass for the same NaN.
    const isInteger = /^(toInt|and|xor|\w+Ints|\w+Exponent)$/.test(name);
    const given = { graph: c.createGraph([map(formula, operands)]), inputs };
    const wanted = interpreted(given);
    return runners.flatMap((runner) => {
      const found = runner.run(given);
      const difference =
        findDifference(found, wanted) ??
        (isInteger && found.join() !== wanted.join() ? 'the integers differ' : undefined);
      return difference === undefined ? [] : `${name} in ${runner.name}: ${difference}`;
    });
  });
}
