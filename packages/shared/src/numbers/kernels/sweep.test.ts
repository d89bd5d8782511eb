import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { seed } from '../../../../../test/support/seed.ts';
import { runSweep } from './run-sweep.ts';
import { add, defineSweep, divide, multiply, type Sweep } from './sweep.ts';
import { compareSweeps } from './testing/compare-sweeps.ts';

const computed = ({ steps }: Sweep): string[] =>
  steps.flatMap(({ op, guard, from }) => (from.length === 2 ? `${op} ${guard}` : []));

describe('sweeps', () => {
  test('have the bits of plain loops in WebAssembly, denormals included', () => {
    assert.deepEqual(compareSweeps(undefined, seed), []);
  });

  test('guard what may be tiny, until an ordinary number is added', () => {
    const guards = [1, 2].map((array) => ({ array, below: 2 ** -100 }));
    const sweep = defineSweep('guarded', { arrays: 3, ones: [false], guards }, ([w, g, m], [c]) => [
      multiply(add(w!, add(multiply(g!, c!), multiply(m!, c!))), c!),
    ]);
    assert.deepEqual(computed(sweep), [
      'multiply 0',
      'multiply 1',
      'add 1',
      'add -1',
      'multiply -1',
    ]);
  });

  test('neither multiply nor divide by 1', () => {
    const sweep = defineSweep('ones', { arrays: 1, ones: [true] }, ([x], [one]) => [
      add(divide(multiply(x!, one!), one!), one!),
    ]);
    assert.deepEqual(computed(sweep), ['add -1']);
  });

  test('reject elements that an array lacks, and change nothing', () => {
    const sweep = defineSweep('copy', { arrays: 2 }, ([, source]) => [source]);
    const flats = [new Float32Array(16), new Float32Array(15).fill(1)];
    for (const [start, end] of [
      [0, 16],
      [-8, 8],
    ] as const)
      assert.throws(
        () => runSweep(sweep, flats, new Float32Array(0), start, end),
        /lacks the elements/,
      );
    assert.deepEqual(flats[0], new Float32Array(16));
  });
});
