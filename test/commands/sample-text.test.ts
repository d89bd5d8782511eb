import assert from 'node:assert/strict';
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { root, start } from '../support/harness.ts';
import { trainHere } from '../support/here.ts';
import { trainedRun } from './trained-run.ts';

const training = '--steps 30 --grid-every 15'.split(' ');
const recipe = [
  '--recipe',
  join(root, 'test/fixtures/tiny-text.mjs'),
  '--data',
  join(root, 'test/fixtures/tiny-text-data.mjs'),
];

describe('sampling text', () => {
  test('generates reproducible text, and prints only that to standard output', async (t) => {
    const run = await trainHere(t, { args: [...training, ...recipe] });
    await run.completed();
    assert.deepEqual(await readdir(join(run.directory, 'texts')), [
      'step-000015.txt',
      'step-000030.txt',
    ]);
    const shown = await readFile(join(run.directory, 'texts/step-000030.txt'), 'utf8');

    const written = async (...args: string[]): Promise<{ text: string; log: string }> => {
      const program = start(t, 'coordinator', ['sample', '--run-dir', run.directory, ...args]);
      let text = '';
      program.child.stdout!.on('data', (part: string) => (text += part));
      assert.deepEqual(await program.exited, { code: 0, signal: null }, program.output());
      return { text, log: program.output() };
    };
    const first = await written('--length', '100');
    assert.match(first.log, /Sampling tiny-text after step 30: count 1, seed 0\./);
    assert.doesNotMatch(first.text, /tiny-text/);
    // Seed 0 is what the run has shown.
    assert.ok(shown.startsWith(first.text));
    assert.equal(
      await readFile(join(run.directory, 'samples/step-000030-seed-0/0.txt'), 'utf8'),
      first.text,
    );

    const asked = [
      '--prompt',
      'Row your',
      '--length',
      '30',
      '--temperature',
      '2',
      '--top-k',
      '200',
      '--seed',
      '7',
    ];
    const several = await written(...asked, '--count', '6');
    const texts = several.text.split('\n----------\n\n');
    assert.equal(texts.length, 6);
    assert.ok(texts.every((text) => text.startsWith('Row your')));
    assert.equal((await written(...asked)).text, texts[0]);
    assert.notEqual((await written(...asked, '--seed', '8')).text, texts[0]);

    const refused = start(t, 'coordinator', ['evaluate', '--run-dir', run.directory]);
    assert.deepEqual(await refused.exited, { code: 2, signal: null });
    assert.match(
      refused.output(),
      /The recipe 'tiny-text' generates no images: it generates text\./,
    );
  });

  test('rejects text options for an image model', async (t) => {
    const run = await trainedRun(t);
    const refused = start(t, 'coordinator', ['sample', '--run-dir', run.directory, '--top-k', '3']);
    assert.deepEqual(await refused.exited, { code: 2, signal: null });
    assert.match(
      refused.output(),
      /--top-k is for texts and answers, but the recipe 'tiny-gan' makes images\. Drop it\./,
    );
  });
});
