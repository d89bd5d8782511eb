import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { evaluate } from '../graph/formula.ts';
import { floatOf, wordOf } from '../graph/primitives.ts';
import { type ElementwiseName, formulas } from './elementwise.ts';

const compute = (name: ElementwiseName, ...operands: number[]) =>
  floatOf(evaluate(formulas[name], operands.map(wordOf)));

/** Numbers of both signs and of every size, and evenly spaced ones. */
const numbers = [
  ...Array.from({ length: 2000 }, (_, at) => floatOf(0x01_00_00_00 + at * 1_060_907)),
  ...Array.from({ length: 2000 }, (_, at) => Math.fround(at / 23.3)),
].flatMap((each) => [each, -each]);

describe('elementary functions', () => {
  const exact = {
    exp: [Math.exp, 1.5],
    expm1: [Math.expm1, 2],
    log: [Math.log, 3],
    log1p: [Math.log1p, 4],
    tanh: [Math.tanh, 4],
    sigmoid: [(x: number) => 1 / (1 + Math.exp(-x)), 3],
    softplus: [(x: number) => Math.max(x, 0) + Math.log1p(Math.exp(-Math.abs(x))), 4],
  } as const;
  for (const [name, [reference, units]] of Object.entries(exact))
    it(`${name} is within ${units} units in the last place`, () => {
      for (const x of numbers) {
        const [found, wanted] = [compute(name as ElementwiseName, x), reference(x)];
        const unit = 2 ** (Math.floor(Math.log2(Math.abs(wanted))) - 23);
        const isClose = Math.abs(found - wanted) <= Math.max(units * unit, 2 ** -125);
        assert.ok(isClose || Object.is(found, Math.fround(wanted)), `${x}: ${found}, ${wanted}`);
      }
    });

  it('erf is within 4e-7', () => {
    const known = [
      [0.01, 0.011_283_415_555_85],
      [0.5, 0.520_499_877_813_047],
      [1, 0.842_700_792_949_715],
      [2, 0.995_322_265_018_953],
      [Infinity, 1],
    ] as const;
    for (const [x, wanted] of known)
      for (const sign of [1, -1])
        assert.ok(Math.abs(compute('erf', sign * x) - sign * wanted) < 4e-7, `${sign * x}`);
  });

  it('have the limits of the exact ones', () => {
    for (const [name, [reference]] of Object.entries(exact))
      for (const x of [Infinity, -Infinity, 0, -1])
        if (!Number.isFinite(x) || !Number.isFinite(reference(x)) || reference(x) === 0)
          assert.equal(compute(name as ElementwiseName, x), reference(x), `${name}(${x})`);
  });
});

describe('a NaN', () => {
  /** These give a bool or an index, or choose between other operands. */
  const deciding = /^(less|equal|notEqual|where|indexIf|toInt|toFloat)/;
  /** Of these, only the first operand is data. */
  const withSettings = /^(clip|leakyRelu|step|elu|flushBelow)$/;

  it('passes through every operator that returns a number', () => {
    for (const [name, { steps }] of Object.entries(formulas)) {
      if (deciding.test(name)) continue;
      const count = steps.filter((step) => 'parameter' in step).length;
      for (let at = 0; at < (withSettings.test(name) ? 1 : count); at += 1)
        for (const other of [0, 0.5, -2, Infinity]) {
          const operands = Array<number>(count).fill(other).with(at, Number.NaN);
          const found = compute(name as ElementwiseName, ...operands);
          assert.ok(Number.isNaN(found), `${name}(${operands.join()}) is ${found}`);
        }
    }
  });
});
