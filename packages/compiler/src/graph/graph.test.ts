import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { apply } from '../operators/elementwise.ts';
import { createGraph } from './graph.ts';
import { input, reshape } from './node.ts';

describe('createGraph', () => {
  test('keeps the place of a result that is reshaped twice', () => {
    const x = input(0, [2, 3]);
    const [early, late] = [apply('add', x, x), apply('multiply', x, x)];
    const recorded = reshape(early, [3, 2]);
    const { nodes } = createGraph([late, reshape(recorded, [6])], [recorded, late]);
    assert.ok(nodes.indexOf(early) < nodes.indexOf(late));
  });
});
