import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Buffer } from '../ir/layout.ts';
import type { TiledOp } from '../ir/tiling.ts';
import { findEarlyOps } from './early.ts';

/** The early ones among ops of ten cycles, each given as its result and its operands. `late` is the late input. */
function findEarly(lines: readonly string[], cycles = 100): string[] {
  const buffers: Record<string, Buffer> = {
    x: { kind: 'input', index: 0, size: 1 },
    late: { kind: 'input', index: 1, size: 1 },
    output: { kind: 'output', index: 0, size: 1 },
  };
  const placeOf = (name: string) => ({ buffer: (buffers[name] ??= { kind: 'scratch', size: 1 }) });
  const ops = lines.map(
    (line) =>
      ({
        nest: {},
        tiling: { cycles: 10 },
        places: line.split(' ').map(placeOf),
      }) as unknown as TiledOp,
  );
  const early = findEarlyOps(ops, { lateInputs: [1], cycles }, ({ tiling }) => tiling.cycles);
  return lines.filter((_, index) => early.has(ops[index]!));
}

describe('the early stage', () => {
  it('has the ops that depend on no late input, and write no output', () => {
    assert.deepEqual(findEarly(['a late', 'b x', 'c a b', 'd b', 'output d']), ['b x', 'd b']);
  });

  it('keeps the order of ops that use one buffer, if one of them writes it', () => {
    const first = ['a x', 'b x'];
    assert.deepEqual(findEarly([...first, 'c a late', 'a b']), first);
    assert.deepEqual(findEarly([...first, 'c late', 'c b']), first);
  });

  it('ends with its cycles, and is left out if it would be short', () => {
    assert.deepEqual(findEarly(['a x', 'b a', 'c b'], 25), ['a x', 'b a']);
    assert.deepEqual(findEarly(['a x', 'b a', 'c b'], 200), []);
  });
});
