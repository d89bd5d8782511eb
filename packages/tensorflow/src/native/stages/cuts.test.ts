import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { cutAfterBuckets, cutBeforeLateInputs } from './cuts.ts';
import { partition, type Split } from './partition.ts';
import { buildShardGraph, type ShardGraph } from './shard-graph.ts';

/** A graph whose lines are `name op inputs...`, with the inputs `x` and `w0`, and the loss `loss`. */
function graphOf(lines: string[], parts: Record<string, number>, cut: 'early' | 'buckets') {
  const nodes = ['x Placeholder', 'w0 Placeholder', ...lines].map((line) => {
    const [name, op, ...input] = line.split(' ') as [string, string, ...string[]];
    return { name, op, input, attr: {} };
  });
  return buildShardGraph(
    { nodes, inputs: ['x', 'w0'], outputs: ['gradient', 'loss'] },
    Object.entries(parts).map(([output, size]) => ({ output, size })),
    { cut, roles: [{}, {}], scalarCount: 1 },
  );
}

/** What each stage computes of those lines, takes and gives. */
const stagesOf = (whole: ShardGraph, split: Split) =>
  partition(whole, split, ({ outputs }) => outputs.map(() => ({ type: 1, shape: [2] }))).map(
    ({ graph, takes, gives }) => ({
      computes: graph.nodes
        .filter(({ name, op }) => op !== 'Placeholder' && !name.startsWith('node'))
        .map(({ name, input }) => [name, ...input].join(' ')),
      takes,
      gives,
    }),
  );

function cut(lines: string[], parts: Record<string, number>) {
  const whole = graphOf(lines, parts, 'buckets');
  return stagesOf(whole, cutAfterBuckets(whole)).map((stage, index) => ({
    start: whole.buckets[index]!.bounds.start,
    ...stage,
  }));
}

function cutEarly(lines: string[]) {
  const whole = graphOf(lines, { gradient: 2 }, 'early');
  return stagesOf(
    whole,
    cutBeforeLateInputs(whole, (input) => input === 1),
  );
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
  test('orders buckets by graph dependencies, not by gradient offset', () => {
    assert.deepEqual(cut(twoLayers, { inner: 32, outer: 32 }), [
      { start: 32, computes: ['h x', 'loss h', 'd loss', 'outer d h'], takes: [], gives: ['d'] },
      { start: 0, computes: ['e d', 'inner e x'], takes: ['d'], gives: [] },
    ]);
    assert.deepEqual(
      cut(twoLayers, { outer: 32, inner: 32 }).map(({ start }) => start),
      [0, 32],
    );
  });

  test('puts the first layer last, even if later layers have more operations', () => {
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

  test('computes a gradient that spans several buckets only once', () => {
    const [, second, third] = cut(twoLayers, { inner: 64, outer: 32 });
    assert.deepEqual(second!.gives, ['inner']);
    assert.deepEqual([third!.computes, third!.takes], [[], ['inner']]);
  });

  test('copies constants into every stage and drops dependencies on earlier stages', () => {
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

describe('cutting a graph before the late input w0', () => {
  test('computes nodes independent of the late input in an early stage', () => {
    assert.deepEqual(
      cutEarly(['a Tanh x', 'b Split a', 'loss MatMul b:1 w0', 'gradient Mul loss x ^a']),
      [
        { computes: ['a x', 'b a'], takes: [], gives: ['b:1'] },
        { computes: ['loss b_1 w0', 'gradient loss x'], takes: ['b:1'], gives: [] },
      ],
    );
  });

  test('makes one stage if every node depends on the late input', () => {
    assert.deepEqual(cutEarly(['loss MatMul x w0', 'gradient Tanh loss']), [
      { computes: ['loss x w0', 'gradient loss'], takes: [], gives: [] },
    ]);
  });

  test('only returns results in the last stage if no node needs the late input', () => {
    const [early, late] = cutEarly(['loss Mean x', 'gradient Tanh loss']);
    assert.deepEqual([early!.gives.length, late!.takes, late!.computes], [2, early!.gives, []]);
  });
});
