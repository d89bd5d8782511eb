import assert from 'node:assert/strict';
import { test } from 'node:test';
import { builtInRecipe } from '@lockstep/models';
import { checkBatchMemory } from './batch.ts';

test('planning rejects a batch that does not fit in memory twice, naming the options', () => {
  const recipe = builtInRecipe('dcgan');
  const batch = 1000 * 784;
  checkBatchMemory(recipe, 1000, { pictureSize: undefined }, 2 * batch);
  const refused = (message: RegExp) => ({ code: 'usage', message });
  assert.throws(
    () => checkBatchMemory(recipe, 1001, { pictureSize: undefined }, 2 * batch),
    refused(/--batch-size 1001 takes .*smaller samples/),
  );
  assert.throws(
    () => checkBatchMemory(recipe, 1001, { pictureSize: '28x28' }, 2 * batch),
    refused(/--picture-size 28x28/),
  );
});
