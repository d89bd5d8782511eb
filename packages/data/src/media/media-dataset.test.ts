/**
 * What all media have in common, tried with a kind that is added as any other: one object, and a
 * place in the list.
 */
import assert from 'node:assert/strict';
import { mkdtemp, readdir, readFile, rm, truncate, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import type { DataRequest } from '../common/data-request.ts';
import { givenData } from '../loading/field-specs.ts';
import { describeData } from '../loading/infer-kind.ts';
import { loadDataset } from '../plan-data.ts';
import { refused, said, samplesOf, valuesOf, writeFiles } from '../testing.ts';
import { holdOut } from './held-out.ts';
import { formatChoosers } from './infer-media.ts';
import { media } from './kinds.ts';
import { type Medium, UnusableSource } from './medium.ts';
import { mediumOf } from './recipe-medium.ts';

const root = await mkdtemp(join(tmpdir(), 'lockstep-media-'));
process.env['XDG_CACHE_HOME'] = join(root, 'cache');
after(() => rm(root, { recursive: true }));

let decoded = 0;
/** A file of beads is cut into strings of `length` bytes. */
const beads: Medium<{ kind: 'beads'; length: number }> = {
  kind: 'beads',
  nouns: { source: 'necklace', sample: 'string' },
  defaultRecipe: 'threader',
  settings: { length: 2 },
  reads: (name) => name.endsWith('.beads'),
  fieldOf: ({ length }) => ({ name: 'string', shape: [1, length, 1], dtype: 'uint8' }),
  loadReader: async () => ({
    version: 1,
    async *records({ path }, { length }, remark) {
      decoded += 1;
      const bytes = await readFile(path);
      if (bytes.length % length !== 0) remark('have loose beads');
      for (let at = 0; at + length <= bytes.length; at += length) {
        if (bytes[at] === 255) throw new UnusableSource('it has a knot');
        yield bytes.subarray(at, at + length);
      }
    },
    toField: (record, _, out, random) => out.set(random === 1 ? record.toReversed() : record),
  }),
};
(media as Medium[]).push(beads);
formatChoosers['beads'] = async () => ({
  chooseFormat: async (_, { length }) => ({
    format: { kind: 'beads', length: Number(length) },
    summary: `Strings of ${length}.`,
  }),
});

async function folder(
  files: Record<string, readonly number[] | string | Uint8Array>,
): Promise<string> {
  const path = await mkdtemp(join(root, 'data-'));
  const contents = Object.entries(files).map(([name, content]) => [
    name,
    Array.isArray(content) ? Uint8Array.from(content) : content,
  ]);
  await writeFiles(path, Object.fromEntries(contents));
  return path;
}
const open = (path: string, more: Partial<DataRequest> = {}) =>
  loadDataset({ path, split: 'train', medium: { kind: 'beads' }, ...more });
const many = (count: number, prefix = '', first = 0) =>
  Object.fromEntries(
    Array.from({ length: count }, (_, at) => [
      `${prefix}${100 + at}.beads`,
      Array<number>(4).fill(first + at),
    ]),
  );

describe('media data sets', () => {
  test('detects the media type of a folder or a single file', async () => {
    const path = await folder({ ...many(3), '100.txt': 'one', 'README.md': 'about' });
    assert.deepEqual(await describeData(path), {
      kind: 'media',
      defaultRecipe: 'threader',
      why: '3 necklaces',
    });
    assert.equal((await describeData(join(path, '100.beads'))).why, '1 necklace');
  });

  test('holds out every tenth file per class, without loss or overlap', async () => {
    const path = await folder({ ...many(20, 'a/'), ...many(10, 'b/', 20), ...many(1, 'c/', 30) });
    const training = await open(path);
    const heldOut = await open(path, { split: 'test' });
    assert.deepEqual(
      [...new Set(samplesOf(heldOut))],
      ['a/109.beads: a', 'a/119.beads: a', 'b/109.beads: b'],
    );
    assert.deepEqual([...new Set(valuesOf(heldOut))], [9, 19, 29]);
    assert.equal(new Set([...valuesOf(training), ...valuesOf(heldOut)]).size, 31);
    assert.equal(training.count + heldOut.count, 62);
    assert.match(
      said(training),
      /Read: 31 necklaces as 62 samples, of which 6 are held out: those of 3 necklaces\./,
    );
    assert.equal((await open(path, { split: 'test', holdOut: 0.5 })).count, 30);
  });

  test('holds out the end of each file if there are few files', async () => {
    const plain = { files: [], labels: undefined };
    assert.deepEqual(holdOut([30, 0, 9], plain, 0.1), { counts: [3, 0, 0], areWhole: false });
    assert.equal(
      holdOut(Array<number>(100).fill(1), plain, 0.29).counts.filter(Boolean).length,
      29,
    );
    const path = await folder({ 'long.beads': Array.from({ length: 20 }, (_, at) => at) });
    assert.deepEqual(valuesOf(await open(path, { split: 'test' })), [18, 19]);
    const tiny = await folder(many(2));
    assert.equal((await open(tiny)).hasTestSplit, false);
    await assert.rejects(
      open(tiny, { split: 'test' }),
      refused(/4 samples, too few to hold out 0.1/),
    );
  });

  test('discards the samples of a file that turns out corrupt', async () => {
    const whole = await folder(many(4));
    const path = await folder({ ...many(4), '101a.beads': [1, 2, 255, 3] });
    assert.equal((await open(path)).computeSha256(), (await open(whole)).computeSha256());
  });

  test('augments labelled samples like unlabelled ones', async () => {
    const dataset = await open(await folder({ 'round/a.beads': [1, 2], 'square/b.beads': [3, 4] }));
    const out = new Uint8Array(4);
    dataset.read('string', Uint32Array.of(0, 1), out, Uint32Array.of(0, 1));
    assert.deepEqual([dataset.fields.length, ...out], [2, 1, 2, 4, 3]);
  });

  test('derives the format from the settings and passes it to the recipe', async () => {
    const path = await folder({ 'a.beads': [1, 2, 3, 4], 'b.beads': [5, 6, 7] });
    const first = await open(path, {
      medium: { kind: 'beads', settings: { length: 3, width: 9 } },
    });
    assert.match(
      said(first),
      /Strings of 3 \(--set length\)\.\n.* Some have loose beads: a\.beads\./,
    );
    const recipe = { name: 'own', data: { string: givenData(first).data['string']! } };
    const again = await loadDataset({ path, split: 'train', recipe });
    assert.deepEqual(
      [valuesOf(again), again.computeSha256()],
      [[1, 2, 3, 5, 6, 7], first.computeSha256()],
    );
    const out = new Uint8Array(6);
    again.read('string', Uint32Array.of(1, 0), out, Uint32Array.of(1, 0));
    assert.deepEqual([...out], [7, 6, 5, 1, 2, 3]);
    assert.deepEqual(mediumOf(recipe)!.samplesIn(Float32Array.of(0, 1, NaN, 2, 0, 0), 2), [
      Float32Array.of(0, 255, 0),
      Float32Array.of(510, 0, 0),
    ]);
  });

  test('caches decoded files until they change or the cache is corrupt', async (t) => {
    // Other test files of this process name caches of their own.
    const other = process.env['XDG_CACHE_HOME'];
    process.env['XDG_CACHE_HOME'] = join(root, 'cache');
    t.after(() => void (process.env['XDG_CACHE_HOME'] = other));
    const path = await folder(many(2, '', 50));
    const decodes = async () => {
      const before = decoded;
      const dataset = await open(path);
      return [decoded - before, valuesOf(dataset)[0]];
    };
    assert.deepEqual(
      [await decodes(), await decodes()],
      [
        [2, 50],
        [0, 50],
      ],
    );
    const cache = join(root, 'cache/lockstep/media');
    for (const name of await readdir(cache)) await truncate(join(cache, name), 9);
    assert.deepEqual(await decodes(), [2, 50]);
    await writeFile(join(path, '100.beads'), Uint8Array.of(60, 60));
    assert.deepEqual(await decodes(), [2, 60]);
  });

  test('rejects unusable data with advice', async () => {
    const knotted = await folder({ ...many(2), 'x.beads': [255, 1], 'y.beads': [255, 2] });
    await assert.rejects(
      open(knotted),
      refused(
        /^2 necklaces cannot be used: .*x\.beads.*y\.beads \(it has a knot\).*--exclude '?x\.beads,y\.beads/,
      ),
    );
    assert.equal((await open(knotted, { exclude: 'x.beads,y.beads' })).count, 4);
    await assert.rejects(
      open(await folder({ 'a.beads': [1] })),
      refused(/gives a sample\. All have loose beads\./),
    );
    await assert.rejects(
      open(await folder({ 'a.csv': 'x\n1\n' })),
      refused(/learns beads, and .* has only a\.csv/),
    );
    const path = await folder(many(2));
    await assert.rejects(
      open(path, { isPrivate: true }),
      refused(/each necklace .* is cut into many/),
    );
    for (const given of [path, join(path, '100.beads')])
      await assert.rejects(
        open(given, { medium: undefined }),
        refused(/necklaces?, which this recipe does not read\. Give --recipe threader/),
      );
  });
});
