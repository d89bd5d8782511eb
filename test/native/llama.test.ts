/**
 * TensorFlow rewrites graphs, and could do so differently for a forward pass whose activations are
 * not kept.
 */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { loadTensorflow } from '../../packages/tensorflow/src/native/tensorflow.ts';
import { tinyChats, writeTinyLlama } from '../../packages/models/src/families/llama/testing.ts';
import { temporaryDirectory } from '../support/harness.ts';
import { cacheIn, trainHere } from '../support/here.ts';
import { longOnly } from '../support/form.ts';
import { requireBuild } from '../support/tensorflow.ts';

describe('Llama on TensorFlow', () => {
  test('activation checkpointing on two workers gives the same adapter as one worker without', async (t) => {
    if (!requireBuild(t)) return;
    const folder = await temporaryDirectory(t);
    cacheIn(t, folder);
    const model = await writeTinyLlama(join(folder, 'model'), {
      config: { model_type: 'qwen3', attention_bias: true },
    });
    await writeFile(join(folder, 'chats.jsonl'), tinyChats(9));
    const args = [
      '--recipe',
      'llama',
      '--init-from',
      model,
      '--data',
      join(folder, 'chats.jsonl'),
      '--steps',
      '2',
      '--grid-every',
      '0',
    ];
    const train = async (workers: number, recompute: boolean) => {
      const own = ['--workers', String(workers), '--set', `recompute=${recompute}`];
      return (
        await (
          await trainHere(t, { args: [...args, ...own], backendOf: loadTensorflow })
        ).completed()
      ).weightsSha256;
    };
    assert.deepEqual(await train(2, true), await train(1, false));
  });

  test(
    '4-bit and half precision runs are identical across worker counts and resumes',
    { skip: longOnly },
    async (t) => {
      if (!requireBuild(t)) return;
      const folder = await temporaryDirectory(t);
      cacheIn(t, folder);
      await writeFile(join(folder, 'chats.jsonl'), tinyChats(9));
      const sources = [
        '--init-from',
        await writeTinyLlama(join(folder, 'model')),
        '--data',
        join(folder, 'chats.jsonl'),
      ];
      const common = ['--recipe', 'llama', '--grid-every', '0'];
      const args = [
        ...common,
        ...sources,
        '--set',
        'bits=4',
        '--precision',
        'half',
        '--schedule-steps',
        '4',
      ];
      const train = async (name: string, ...own: string[]) =>
        (
          await (
            await trainHere(t, {
              directory: join(folder, name),
              args: own,
              backendOf: loadTensorflow,
            })
          ).completed()
        ).weightsSha256;
      await train('resumed', ...args, '--workers', '3', '--steps', '2');
      assert.deepEqual(
        await train('resumed', ...common, '--resume', '--workers', '3', '--steps', '4'),
        await train('alone', ...args, '--workers', '1', '--steps', '4'),
      );
    },
  );
});
