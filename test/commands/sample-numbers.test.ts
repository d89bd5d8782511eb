import assert from 'node:assert/strict';
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { root, start } from '../support/harness.ts';
import { trainHere } from '../support/here.ts';
import { assertFilesAreListed } from '../support/listed-files.ts';

const example = (name: string): string => join(root, 'examples', name);

test('a recipe that generates numbers writes reproducible tables, in training and sampling', async (t) => {
  const data = ['--recipe', example('points.mjs'), '--data', example('points.npy')];
  const run = await trainHere(t, { args: ['--steps', '2', '--grid-every', '1', ...data] });
  await run.completed();
  const names = ['step-000001.csv', 'step-000001.png', 'step-000002.csv', 'step-000002.png'];
  assert.deepEqual((await readdir(join(run.directory, 'grids'))).toSorted(), names);
  const shown = await readFile(join(run.directory, 'grids/step-000002.csv'), 'utf8');
  const [columns, ...rows] = shown.trimEnd().split('\n');
  assert.equal(columns, 'points_0,points_1');
  assert.equal(rows.length, 512);
  assert.ok(rows.every((row) => row.split(',').map(Number).filter(Number.isFinite).length === 2));

  const sampling = start(t, 'coordinator', [
    'sample',
    '--run-dir',
    run.directory,
    '--count',
    '600',
  ]);
  assert.deepEqual(await sampling.exited, { code: 0, signal: null }, sampling.output());
  await assertFilesAreListed(run.directory);
  const drawn = await readFile(
    join(run.directory, 'samples/step-000002-seed-0/samples.csv'),
    'utf8',
  );
  assert.ok(drawn.startsWith(shown));
  assert.equal(drawn.trimEnd().split('\n').length, 601);
});
