import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { rename, truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { plainLogger } from '@lockstep/shared';
import { scratchDirectory } from '../../../../shared/src/disk/testing.ts';
import { openCheckpointStore } from '../checkpoint/store.ts';
import { exampleCheckpoint } from '../checkpoint/testing.ts';
import { type CheckpointWish, readChosenCheckpoint } from './chosen-checkpoint.ts';

/** A run with a checkpoint and an evaluation at the steps 0, 10, 20 and so on. */
async function storedRun(t: TestContext, fids: number[], options: object = {}): Promise<string> {
  const path = scratchDirectory(t);
  const store = await openCheckpointStore(join(path, 'checkpoints'), fids.length);
  for (const index of fids.keys()) await store.write(exampleCheckpoint(10 * index));
  const lines = fids.map((fid, index) => {
    const metrics = { fid, coverage: 0.9 };
    const line = { step: 10 * index, evaluation: 'quality', split: 'train', samples: 64, metrics };
    return `${JSON.stringify(line)}\n`;
  });
  await writeFile(join(path, 'evaluations.jsonl'), lines.join(''));
  await writeFile(join(path, 'config.json'), JSON.stringify({ qualityImages: 64, ...options }));
  return path;
}

async function choose(
  path: string,
  step: CheckpointWish['step'] = 'best',
): Promise<[step: number | undefined, said: string]> {
  const said: string[] = [];
  const log = plainLogger((line) => said.push(line));
  const wish = { step, flagsFor: (other: number) => `--step ${other}` };
  const chosen = await readChosenCheckpoint(path, wish, log);
  return [chosen?.checkpoint.cursor.step, said.join('\n')];
}

const keepBest = { keepBest: 'fid:min' };
const damage = (path: string, name: string): Promise<void> =>
  truncate(join(path, 'checkpoints', name, 'checkpoint.json'), 10);

describe('the checkpoint that stands for a run', () => {
  test('is the newest of a healthy run, and is named', async (t) => {
    const [step, said] = await choose(await storedRun(t, [9, 3, 4]));
    assert.equal(step, 20);
    assert.match(said, /Taking step 20, the newest\.$/);
  });

  test('is the best after --keep-best, unless another is asked for', async (t) => {
    const path = await storedRun(t, [9, 3, 4], keepBest);
    const [step, said] = await choose(path);
    assert.equal(step, 10);
    assert.match(
      said,
      /step 10, the best \(--keep-best\), with fid 3\. --step 20 takes the newest/,
    );
    assert.equal((await choose(path, 'newest'))[0], 20);
    assert.deepEqual(await choose(path, 0), [0, '']);
  });

  test('is the best before a collapse, until the run recovers', async (t) => {
    assert.equal((await choose(await storedRun(t, [9, 3, 4, 80])))[0], 10);
    assert.equal((await choose(await storedRun(t, [9, 3, 80, 4])))[0], 30);
  });

  test('is never that of step 0 while the run has another', async (t) => {
    assert.equal((await choose(await storedRun(t, [2, 3, 4], keepBest)))[0], 10);
    const [step, said] = await choose(await storedRun(t, [2, 80, 90]));
    assert.equal(step, 20);
    assert.match(said, /has collapsed: .* --step 0 takes one from before/);
  });

  test('is the newest of a private run, whatever its scores', async (t) => {
    assert.equal((await choose(await storedRun(t, [9, 3, 80], { epsilon: 3 })))[0], 20);
  });

  test('is refused if it is damaged, with the step of a whole one', async (t) => {
    const path = await storedRun(t, [9, 5, 4, 3]);
    await damage(path, 'step-000030');
    await damage(path, 'step-000020');
    await assert.rejects(choose(path), {
      code: 'resume-invalid',
      message: /step-000030.* --step 10$/,
    });
    assert.equal((await choose(path, 10))[0], 10);
    const other = await storedRun(t, [9, 3, 4], keepBest);
    await damage(other, 'step-000010');
    await assert.rejects(choose(other), { message: /step-000010.* --step 20$/ });
  });

  test('is read where it lies if its last rename has failed', async (t) => {
    const path = await storedRun(t, [9, 5, 4]);
    const at = (name: string): string => join(path, 'checkpoints', name);
    await rename(at('step-000020'), at('.tmp-step-000020'));
    assert.equal((await choose(path))[0], 10, 'without its mark, it is still being written');
    await writeFile(at('.tmp-finished-step-000020'), '');
    await rename(at('step-000010'), at('.tmp-replaced-step-000010'));
    const before = readdirSync(path, { recursive: true });
    assert.deepEqual([(await choose(path))[0], (await choose(path, 10))[0]], [20, 10]);
    assert.deepEqual(readdirSync(path, { recursive: true }), before);
  });
});
