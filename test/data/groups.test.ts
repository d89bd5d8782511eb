/** Held-out scores can be believed: on labels that are noise within groups, they stay at chance. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { sequence, uniform } from '@lockstep/shared';
import { writeTinyLlama } from '../../packages/models/src/families/llama/testing.ts';
import { rankingsOf, visitsOf } from '../fixtures/grouped-data.ts';
import { longOnly } from '../support/form.ts';
import { type Finished, temporaryDirectory } from '../support/harness.ts';
import { cacheIn, trainHere } from '../support/here.ts';

async function setUp(t: TestContext, name: string, content: string) {
  const folder = await temporaryDirectory(t);
  cacheIn(t, folder);
  await writeFile(join(folder, name), content);
  return { folder, data: ['--data', join(folder, name)] };
}

const accuracyOf = async (run: Finished): Promise<number> =>
  ((await run.evaluations()).at(-1) as { metrics: { accuracy: number } }).metrics.accuracy;

describe('grouped splits in a run', () => {
  test('grouping rows by patient prevents label leakage and reveals overfitting', async (t) => {
    const { data } = await setUp(t, 'visits.csv', visitsOf(300));
    const flags =
      '--recipe numbers --hold-out 0.4 --steps 150 --evaluate-every 50 --shards 1 --batch-size 128 --learning-rate 0.01';
    const args = [...data, ...flags.split(' ')];
    const grouped = await trainHere(t, { args });
    const single = await trainHere(t, { args: [...args, '--group-by', 'none'] });
    const honest = await accuracyOf(grouped);
    const leaked = await accuracyOf(single);
    t.diagnostic(`accuracy: ${honest} by patient, ${leaked} by row`);
    // 120 patients are held out, so the standard error is 0.046.
    assert.ok(Math.abs(honest - 0.5) < 0.12 && leaked > 0.85);
    assert.match(grouped.output(), /same 'patient_id' are a group.* 300 groups \(--group-by\)/);
    assert.match(grouped.output(), /WARN The model overfits: .* best after step \d+/);
    assert.doesNotMatch(single.output(), /overfits/);
  });

  test('on a random walk, the held-out end is not predicted better than by the last value', async (t) => {
    const bits = sequence(1, 0, 0, 0);
    let price = 100;
    const changes = Array.from({ length: 300 }, () => Math.round(400 * uniform(bits) - 200) / 100);
    const rows = changes.map((change, day) => {
      const date = new Date(Date.UTC(2024, 0, 1 + day)).toISOString().slice(0, 10);
      const yesterday = price;
      price += change;
      return `${date},${yesterday.toFixed(2)},${price.toFixed(2)}`;
    });
    const { data } = await setUp(t, 'walk.csv', ['date,yesterday,price', ...rows].join('\n'));
    const flags = '--recipe numbers --hold-out 0.2 --steps 100 --evaluate-every 0 --shards 1';
    const run = await trainHere(t, { args: [...data, ...flags.split(' ')] });
    const { metrics } = (await run.evaluations()).at(-1) as { metrics: Record<string, number> };
    const naive = changes.slice(240).reduce((sum, change) => sum + Math.abs(change), 0) / 60;
    assert.ok(Math.abs(metrics['last_value_error']! - naive) < 1e-4, JSON.stringify(metrics));
    assert.ok(metrics['error']! > 0.9 * naive, JSON.stringify(metrics));
    assert.match(run.output(), /the latest are held out, from '2024-08-28' on/);
  });

  // The first test shows the same for a table, and pairs.test.ts that a prompt's pairs are a group.
  test('grouping pairs by prompt prevents preference leakage', { skip: longOnly }, async (t) => {
    const { folder, data } = await setUp(t, 'pairs.jsonl', rankingsOf(60));
    const flags =
      '--recipe dpo --hold-out 0.3 --epochs 8 --learning-rate 0.006 --evaluate-every 0 --shards 1 --grid-every 0';
    const args = [
      ...data,
      '--init-from',
      await writeTinyLlama(join(folder, 'model')),
      ...flags.split(' '),
    ];
    const accuracy = await accuracyOf(await trainHere(t, { args }));
    // With --group-by none, it is 0.64.
    assert.ok(Math.abs(accuracy - 0.5) < 0.1, String(accuracy));
  });

  test('the table recipe triggers no code warning in a private run', async (t) => {
    const { data } = await setUp(t, 'visits.csv', visitsOf(500));
    const flags = '--recipe table --epsilon 8 --steps 1 --shards 2 --batch-size 8 --grid-every 0';
    const run = await trainHere(t, { args: [...data, ...flags.split(' ')] });
    assert.doesNotMatch(run.output(), /WARN.*(phase|--shards)/);
  });
});
