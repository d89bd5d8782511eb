import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { mnistArguments } from '@lockstep/shared';
import { openRecipe } from './recipe-file.ts';

describe('built-in recipe hash', () => {
  test('does not depend on class counts, so older runs still match', async () => {
    const args = mnistArguments({ width: 16, depth: 1, decay: true, classes: true });
    const label = { ...args.data.label, counts: Array<number>(10).fill(6000) };
    const counted = { ...args, data: { ...args.data, label } };
    const definition = await openRecipe('conv-gan');
    assert.equal(definition.make(counted).hash, definition.make(args).hash);
  });
});
