/**
 * docs/guides/pretrained-models.md from end to end, in a few steps: the built-in classifier on
 * digits 0 to 4, then its last layer anew on digits 5 to 9.
 */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { type Finished, type Line, root } from '../support/harness.ts';
import { trainHere } from '../support/here.ts';
import { isLong, longOnly } from '../support/form.ts';

const example = (name: string): string => join(root, 'examples', name);
const small = ['--batch-size', '8', '--steps', '4'];
const hashesOf = async (run: Finished): Promise<Line> =>
  Object.fromEntries(
    Object.entries(await run.completed()).filter(([name]) => name.endsWith('Sha256')),
  );

test(
  'fine-tuning keeps a pretrained frozen base unchanged, for any number of workers',
  { skip: longOnly },
  async (t) => {
    const pretrained = await trainHere(t, {
      args: [...small, '--recipe', 'classifier', '--data', example('digits-0-4.mjs')],
    });
    const tune = (workers: number): Promise<Finished> => {
      const tuning = [
        '--recipe',
        example('fine-tune.mjs'),
        '--data',
        example('digits-5-9.mjs'),
        '--init-from',
        pretrained.directory,
      ];
      return trainHere(t, { args: [...small, '--workers', String(workers), ...tuning] });
    };
    const one = await tune(1);
    const hashes = await hashesOf(one);
    assert.match(
      one.output(),
      /classifier takes 6 of 8 \(missing, so newly initialized: digits\/kernel, digits\/bias; not used: logits\/kernel, logits\/bias\)\./,
    );
    const base = await readFile(join(one.directory, 'model/classifier/state.bin'));
    const before = await readFile(join(pretrained.directory, 'model/classifier/weights.bin'));
    assert.ok(base.length > 4 * 100_000);
    assert.ok(
      base.equals(before.subarray(0, base.length)),
      'the frozen base has the bits of the earlier run',
    );
    for (const workers of isLong ? [2, 3] : [2])
      assert.deepEqual(await hashesOf(await tune(workers)), hashes);
  },
);
