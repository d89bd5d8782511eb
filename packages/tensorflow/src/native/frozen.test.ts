import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { widenedLate } from './frozen.ts';

const node = (name: string, op: string, ...input: string[]) => ({ name, op, input, attr: {} });
const widening = (name: string) => [
  node(`${name}-halves`, 'Bitcast', 'packed'),
  node(`${name}-wide`, 'Cast', `${name}-halves`),
  node(name, 'Reshape', `${name}-wide`, 'shape'),
];

describe('widening of frozen weights', () => {
  test("delays upcasting a matrix until the product's other operand is ready", () => {
    const { nodes } = widenedLate({
      nodes: [
        node('x', 'Split'),
        ...widening('first'),
        node('y', 'MatMul', 'x:1', 'first'),
        ...widening('second'),
        node('joined', 'ConcatV2', 'second', 'other', 'axis'),
        node('z', 'MatMul', 'y', 'joined'),
        ...widening('third'),
        node('square', 'MatMul', 'third', 'third'),
      ],
    });
    assert.deepEqual(
      nodes.filter(({ op }) => op === 'Bitcast').map(({ input }) => input),
      [['packed', '^x'], ['packed', '^y'], ['packed']],
    );
  });

  test('dequantizes matrix slices sequentially, and gathered rows without delay', () => {
    const slice = (name: string) => [
      node(`${name}-rows`, 'Slice', 'packed'),
      node(`${name}-bytes`, 'Bitcast', `${name}-rows`),
      node(`${name}-scaled`, 'Mul', `${name}-bytes`, 'scales'),
      node(name, 'MatMul', 'x', `${name}-scaled`),
    ];
    const gathered = [
      node('rows', 'GatherV2', 'packed'),
      node('embeddings', 'Bitcast', 'rows'),
      node('y', 'MatMul', 'x', 'embeddings'),
    ];
    const { nodes } = widenedLate({
      nodes: [node('x', 'Neg'), ...slice('first'), ...slice('second'), ...gathered],
    });
    assert.deepEqual(
      nodes.filter(({ op }) => op === 'Bitcast').map(({ input }) => input.slice(1)),
      [['^x'], ['^x', '^first'], []],
    );
  });
});
