import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { cutBackward } from './cut-backward.ts';

/** Cuts a graph whose lines are `name op inputs...`, with the input `x` and the loss `loss`. */
function cut(lines: string[], parts: Record<string, number>) {
  const nodes = ['x Placeholder', ...lines].map((line) => {
    const [name, op, ...input] = line.split(' ') as [string, string, ...string[]];
    return { name, op, input, attr: {} };
  });
  const pieces = cutBackward(
    { nodes, inputs: ['x'], outputs: ['loss', ...Object.keys(parts)] },
    Object.values(parts),
    (graph) => graph.outputs.map(() => ({ type: 1, shape: [2] })),
  );
  return pieces.map(({ bucket, graph, takes, gives }) => ({
    start: bucket.start,
    computes: graph.nodes
      .filter(({ name, op }) => op !== 'Placeholder' && !name.startsWith('node'))
      .map(({ name, input }) => [name, ...input].join(' ')),
    takes,
    gives,
  }));
}

const twoLayers = [
  'h Tanh x',
  'loss Mean h',
  'd Neg loss',
  'outer Mul d h',
  'e Exp d',
  'inner Mul e x',
];

describe('cutting a backward pass into buckets', () => {
  test('the order follows from the graph, and not from the place in the gradient', () => {
    assert.deepEqual(cut(twoLayers, { inner: 32, outer: 32 }), [
      { start: 32, computes: ['h x', 'loss h', 'd loss', 'outer d h'], takes: [], gives: ['d'] },
      { start: 0, computes: ['e d', 'inner e x'], takes: ['d'], gives: [] },
    ]);
    assert.deepEqual(
      cut(twoLayers, { outer: 32, inner: 32 }).map(({ start }) => start),
      [0, 32],
    );
  });

  test('the first layer comes last, also if a later one has more operations of its own', () => {
    const branches = ['a', 'b', 'c', 'f'];
    const lines = [
      ...twoLayers,
      'g Exp e',
      'first Mul g x',
      ...branches.map((name) => `${name} Neg d`),
      `wide AddN ${branches.join(' ')}`,
    ];
    assert.deepEqual(
      cut(lines, { first: 32, wide: 32 }).map(({ start }) => start),
      [32, 0],
    );
  });

  test('a parameter that fills several buckets is computed once, and handed on', () => {
    const [, second, third] = cut(twoLayers, { inner: 64, outer: 32 });
    assert.deepEqual(second!.gives, ['inner']);
    assert.deepEqual([third!.computes, third!.takes], [[], ['inner']]);
  });

  test('constants are in every piece, and a wait for an earlier piece is dropped', () => {
    const pieces = cut(
      [
        'c Const',
        'h Split x',
        'loss Mean h',
        'outer Mul h c',
        'w Cast x ^loss',
        'v Exp w',
        'inner Mul h:1 v c',
      ],
      { inner: 32, outer: 32 },
    );
    assert.deepEqual(pieces[1], {
      start: 0,
      computes: ['c', 'w x', 'v w', 'inner h_1 v c'],
      takes: ['h:1'],
      gives: [],
    });
  });
});
