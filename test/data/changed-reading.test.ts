/** Stored runs whose files give other samples, since a reader has been corrected. */
import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { fromStored } from '@lockstep/data/core';
import { sha256 } from '@lockstep/shared';
import { evaluate } from '../../packages/coordinator/src/commands/evaluating/evaluate.ts';
import { copyOf, filesIn, stored } from '../compatibility/stored-runs.ts';
import { spreadsheet } from '../fixtures/grouped-data.ts';
import { temporaryDirectory } from '../support/harness.ts';
import { cacheIn, trainHere } from '../support/here.ts';

const configOf = async (directory: string) =>
  JSON.parse(await readFile(join(directory, 'config.json'), 'utf8')) as {
    about: { data: unknown };
  };

const otherData = { code: 'resume-invalid', message: /data set is not the one/ };

describe('a run whose reading has changed', () => {
  test('trains on without totals and scores, also from an older checkpoint', async (t) => {
    const { directory, data } = await copyOf(t, 'before-groups/numbers');
    const resume = (...more: string[]) =>
      trainHere(t, { directory, args: ['--resume', ...data, ...more], inherits: true });
    const first = await resume('--steps', '4', '--keep-best', 'loss', '--patience', '1');
    assert.match(first.output(), /WARN .* there are 36 training samples, and there were 37\./);
    assert.match(first.output(), /WARN .* has trained on samples that are now held out/);
    const summary = await first.completed();
    assert.deepEqual([summary.steps, 'best' in summary], [4, false]);

    const later = await resume('--steps', '5');
    assert.doesNotMatch(later.output(), /training samples, and there were/);
    const again = await resume('--step', '2', '--steps', '4');
    assert.deepEqual((await again.completed()).weightsSha256, summary.weightsSha256);
    assert.deepEqual(
      (await again.evaluations()).filter(({ step }) => Number(step) > 2),
      [],
    );
    const { changes = [] } = fromStored((await configOf(directory)).about.data);
    assert.deepEqual(
      changes.map(({ before, after }) => [before.samples, after.samples]),
      [[37, 36]],
    );

    await writeFile(data[1]!, spreadsheet.replace('\n5;', '\n55;'));
    for (const more of [[], ['--step', '2']])
      await assert.rejects(resume('--steps', '6', ...more), otherData);
  });

  test('refuses files that changed before its first resume', async (t) => {
    for (const name of ['before-groups/numbers', 'before-groups/table']) {
      const { directory, data } = await copyOf(t, name);
      await writeFile(data[1]!, spreadsheet.replace('\n5;', '\n55;'));
      const args = ['--resume', ...data, '--steps', '4'];
      await assert.rejects(trainHere(t, { directory, args, inherits: true }), otherData);
    }
  });

  test('evaluate scores only other samples, and leaves the run as it is', async (t) => {
    const { scratch, directory, data } = await copyOf(t, 'before-groups/numbers');
    const config = await configOf(directory);
    await writeFile(join(directory, 'config.json'), JSON.stringify({ ...config, data: data[1] }));
    const before = await filesIn(directory);
    const to = join(scratch, 'scores');
    const flags = ['--run-dir', directory, '--to', to, '--backend', 'wasm'];
    await assert.rejects(evaluate(flags), { message: /has trained on samples that are now held/ });

    const later = join(scratch, 'later.csv');
    await writeFile(later, 'id;patient_id;code;order_date;amount\n1;600;7;20210501;2,5\n');
    await evaluate([...flags, '--data', later]);
    const { evaluations } = JSON.parse(await readFile(join(to, 'evaluation.json'), 'utf8')) as {
      evaluations: { samples: number }[];
    };
    assert.equal(evaluations[0]!.samples, 1);
    assert.deepEqual(await filesIn(directory), before);
  });

  test('is refused if its model lacks a class, and --init-from goes on', async (t) => {
    const scratch = await temporaryDirectory(t);
    cacheIn(t, scratch);
    const [recipe, data] = [join(stored, 'sample-files/table.mjs'), join(scratch, 'sales.csv')];
    const table = `weight,amount\n${'milk,3\ntea,3\n'.repeat(4)}Total,24\n`;
    await writeFile(data, table);
    const files = ['--recipe', recipe, '--data', data, '--shards', '1', '--batch-size', '8'];
    const { directory } = await trainHere(t, { args: [...files, '--steps', '1'] });
    // As if a release had read the totals, and missed the rows of tea.
    const config = await configOf(directory);
    const about = {
      ...config.about,
      data: { reading: 6, decisions: [] },
      datasetSha256: sha256(table),
    };
    await writeFile(
      join(directory, 'config.json'),
      JSON.stringify({ ...config, about }).replace('["milk","tea"]', '["Total","milk"]'),
    );
    await assert.rejects(trainHere(t, { directory, args: ['--resume', '--steps', '2'] }), {
      code: 'resume-invalid',
      message: /The classes of 'weight' are not those that it has learned.*--init-from/s,
    });
    const next = await trainHere(t, { args: [...files, '--init-from', directory, '--steps', '1'] });
    assert.equal((await next.completed()).steps, 1);
  });
});
