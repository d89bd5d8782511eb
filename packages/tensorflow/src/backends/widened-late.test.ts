import assert from 'node:assert/strict';
import { test } from 'node:test';
import { widenedLate } from './frozen.ts';

const node = (name: string, op: string, ...input: string[]) => ({ name, op, input, attr: {} });

test('a frozen matrix is widened after the other factor is there, also if its rows are padded', () => {
  for (const factor of ['wide', 'padded']) {
    const widening = [node('halves', 'Bitcast', 'packed'), node('wide', 'Cast', 'halves'), node('padded', 'ConcatV2', 'wide', 'zeros')];
    const { nodes } = widenedLate({ nodes: [node('x', 'Mul', 'a', 'b'), ...widening, node('y', 'MatMul', 'x', factor)] });
    assert.deepEqual(nodes[1]!.input, ['packed', '^x']);
  }
});
