/** The cache of large tables gives what reading them gives, and holds nothing of a private run. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { mkdtemp, readdir, readFile, rm, utimes, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { loadDataset, type PlanRequest } from '../plan-data.ts';
import { said, valuesOf } from '../testing.ts';
import { cachedAnswer } from './table-cache.ts';

const directory = await mkdtemp(join(tmpdir(), 'lockstep-table-cache-'));
after(() => rm(directory, { recursive: true }));
process.env['XDG_CACHE_HOME'] = directory;
const folder = join(directory, 'lockstep/tables');
const path = join(directory, 'large.csv');
const note = 'x'.repeat(2000);
const rows = Array.from(
  { length: 1100 },
  (_, row) =>
    `${row % 50},${row % 9 ? row % 13 : 'unknown'}.5,${'abc'[row % 3]},${note},${row % 7}.5\n`,
);
const text = `patient_id,size,kind,note,price\n${rows.join('')}`;

async function read(more: Partial<PlanRequest> = {}): Promise<unknown> {
  const table = { target: 'price', hasTarget: true, isPreferred: true };
  const dataset = await loadDataset({ path, split: 'train', holdOut: 0.2, table, ...more });
  const values = dataset.fields.map(({ name }) => valuesOf(dataset, name));
  return [dataset.fields, values, said(dataset), dataset.computeSha256()];
}

test('a large table is cached, unless its run is private', async () => {
  await writeFile(path, text);
  await read({ isPrivate: true });
  assert.equal(existsSync(folder), false);
  const first = await read();
  const entries = await readdir(folder);
  assert.equal(entries.length, 2);
  // Another time makes the process forget the table, but leaves its content.
  await utimes(path, 1000, 1000);
  assert.deepEqual(await read(), first);
  assert.deepEqual(await readdir(folder), entries);
});

test('an entry serves only for the same content and options, and while it is whole', async () => {
  await rm(folder, { recursive: true, force: true });
  let computed = 0;
  const ask = (options: string): Promise<number> =>
    cachedAnswer({ paths: [path], options, isPrivate: false }, async () => (computed += 1));
  await writeFile(path, text);
  assert.deepEqual([await ask('a'), await ask('a')], [1, 1]);
  const entry = join(folder, (await readdir(folder))[0]!);
  await writeFile(entry, (await readFile(entry)).fill(7, 35));
  assert.deepEqual([await ask('a'), await ask('b')], [2, 3]);
  await writeFile(path, `${text}1,1,a,x,1\n`);
  assert.equal(await ask('a'), 4);
});

test('nothing is cached of a file that changes while it is read', async () => {
  const question = { paths: [path], options: 'changing', isPrivate: false };
  await writeFile(path, text);
  await cachedAnswer(question, async () => {
    await writeFile(path, `${text}1,1,a,x,1\n`);
    return 'changed';
  });
  await writeFile(path, text);
  assert.equal(await cachedAnswer(question, async () => 'original'), 'original');
});
