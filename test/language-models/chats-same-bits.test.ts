/**
 * The promise for a language model with LoRA: equal bits for 1, 2 and 3 workers, through kill -9
 * and a resume.
 */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { tinyChats, writeTinyLlama } from '../../packages/models/src/families/llama/testing.ts';
import { startRun, temporaryDirectory } from '../support/harness.ts';
import { cacheIn, trainBare, trainHere } from '../support/here.ts';
import { awaitCrash, crashing } from '../support/scenarios.ts';

test('chat fine-tuning is bit-identical after a crash and a resume with more workers', async (t) => {
  const folder = await temporaryDirectory(t);
  cacheIn(t, folder);
  const model = await writeTinyLlama(join(folder, 'model'));
  const data = join(folder, 'chats.jsonl');
  const directory = join(folder, 'run');
  await writeFile(data, tinyChats(40));
  const steps = 21;
  const args = [
    '--recipe',
    'llama',
    '--init-from',
    model,
    '--data',
    data,
    '--steps',
    String(steps),
    '--grid-every',
    '0',
  ];
  const small = [...args, '--set', 'context=32', '--evaluate-every', '7'];

  const killed = await startRun(t, {
    directory,
    args: [...small, '--spawn', '--backend', 'jit', '--workers', '2', '--checkpoint-every', '2'],
    environment: crashing,
  });
  await awaitCrash(killed);

  const resumed = await trainHere(t, {
    directory,
    args: ['--resume', '--workers', '3', '--checkpoint-every', '0'],
    skipsPreviews: true,
  });
  // Computing activations again changes no bit either.
  const alone = await trainBare(t, { args: [...small, '--set', 'recompute=true'] });
  assert.deepEqual(
    (await resumed.completed()).weightsSha256,
    (await alone.completed()).weightsSha256,
  );
  assert.deepEqual(await resumed.losses(), await alone.losses());
  assert.deepEqual(await resumed.evaluations(), await alone.evaluations());
});
