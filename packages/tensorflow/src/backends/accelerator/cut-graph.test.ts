import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { cutGraph } from './cut-graph.ts';

/**
 * Cuts a graph whose lines are `name op inputs...`, with the inputs `x` and `w`. `w` comes late.
 */
function cut(lines: string[], outputs: string[]) {
  const nodes = ['x Placeholder', 'w Placeholder', ...lines].map((line) => {
    const [name, op, ...input] = line.split(' ') as [string, string, ...string[]];
    return { name, op, input, attr: {} };
  });
  const { early, late } = cutGraph(
    { nodes, inputs: ['x', 'w'], outputs },
    (index) => index === 1,
    (graph) => graph.outputs.map(() => ({ type: 1, shape: [2] })),
  );
  const computed = (graph: typeof early) =>
    graph.nodes
      .filter(({ op }) => op !== 'Placeholder')
      .map(({ name, op, input }) => [name, op, ...input].join(' '));
  return { early, late, before: computed(early), after: computed(late) };
}

describe('cutting a graph by dependency', () => {
  test('what needs no late input is early, and hands over what the rest takes', () => {
    const { early, late, before, after } = cut(
      ['a Tanh x', 'b Split a', 'c MatMul b:1 w', 'd Mul c x'],
      ['d', 'a'],
    );
    assert.deepEqual(before, ['a Tanh x', 'b Split a']);
    assert.deepEqual(
      [early.inputs, early.outputs],
      [
        ['x', undefined],
        ['b:1', 'a'],
      ],
    );
    assert.deepEqual(after, ['c MatMul b_1 w', 'd Mul c x']);
    assert.deepEqual(
      [late.inputs, late.outputs],
      [
        ['x', 'w', 'b_1', 'a'],
        ['d', 'a'],
      ],
    );
  });

  test('constants are in each part that needs them', () => {
    const { before, after } = cut(['k Const', 'a Mul x k', 'b MatMul a w', 'c Mul b k'], ['c']);
    assert.deepEqual(before, ['k Const', 'a Mul x k']);
    assert.deepEqual(after, ['k Const', 'b MatMul a w', 'c Mul b k']);
  });

  test('a chain of additions stays whole, and its terms keep their names', () => {
    const terms = ['a Tanh x', 'b Relu x'];
    const sum = ['c Cast a', 'd Add c b', 'e Reshape d', 'f Tanh w', 'g Add e f'];
    const { before, after } = cut([...terms, ...sum], ['g']);
    assert.deepEqual([before, after], [terms, sum]);
  });

  test('nothing waits for an early node, which has run', () => {
    const { before, after } = cut(['a Tanh x', 'b Tanh w ^a', 'c Mul a b ^b'], ['c']);
    assert.deepEqual([before, after], [['a Tanh x'], ['b Tanh w', 'c Mul a b ^b']]);
  });

  test('where all depends on the late input, there is no early part', () => {
    const { early, after } = cut(['a MatMul x w', 'b Tanh a'], ['b']);
    assert.deepEqual([early.outputs, after], [[], ['a MatMul x w', 'b Tanh a']]);
  });
});
