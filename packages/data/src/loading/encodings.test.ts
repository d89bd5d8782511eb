import assert from 'node:assert/strict';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { EncodingError } from '@lockstep/shared';
import type { Dataset } from '../common/dataset.ts';
import { loadDataset, planData } from '../plan-data.ts';
import { planOtherData } from '../plan-other-data.ts';
import { loadAsRun, readText } from '../testing.ts';
import { withEncodings } from './spec-encodings.ts';
import { createFolders } from './testing.ts';

const latin = (text: string): Buffer => Buffer.from(text, 'latin1');
/** In Windows-1250, the city is Łódź. */
const cities = 'size,city\n1.5,\xa3\xf3d\x9f\n2.5,Bonn\n3.5,Bonn\n';
const citiesOf = ({ fields }: Dataset): unknown => fields.at(-1)!.names;
const table = { hasTarget: true };

const place = await createFolders();

const advises = (encoding: string, says: RegExp) => (error: unknown) =>
  error instanceof EncodingError && error.encoding === encoding && says.test(error.message);

describe('encodings of data', () => {
  test('a table is refused with its line, and then read as --encoding says', async () => {
    const path = join(await place({ 'a.csv': latin(cities) }), 'a.csv');
    const request = { path, split: 'train', table } as const;
    await assert.rejects(loadDataset(request), advises('windows-1252', /line 2.*"1\.5,£ódŸ"/));
    for (const [encoding, city] of [
      ['windows-1252', '£ódŸ'],
      ['cp1250', 'Łódź'],
    ]) {
      const { stored } = await loadAsRun({ ...request, encoding });
      assert.deepEqual(citiesOf(await loadDataset({ ...request, stored })), ['Bonn', city]);
    }
    await assert.rejects(
      loadDataset({ ...request, encoding: 'utf-8' }),
      /line 2 is not valid utf-8/,
    );
  });

  test('texts and lines of JSON follow it too, and UTF-16 without a mark needs it', async () => {
    const text = 'Grüße aus Köln, und aus Düsseldorf\n';
    for (const [name, content] of [
      ['a.txt', text],
      ['a.jsonl', JSON.stringify({ text })],
      ['a.json', JSON.stringify([{ text }])],
      ['a.csv', `text\n"${text}"\n`],
    ] as const)
      for (const [encoding, bytes] of [
        ['windows-1252', latin(content)],
        ['utf-16le', Buffer.from(content, 'utf16le')],
        ['utf-16be', Buffer.from(content, 'utf16le').swap16()],
      ] as const) {
        const path = join(await place({ [name]: bytes }), name);
        await assert.rejects(readText(path), advises(encoding, /is not UTF-8/), name);
        assert.equal((await readText(path, { encoding })).trim(), text.trim(), name);
      }
  });

  test('a test table that needs it is refused at once', async () => {
    const path = await place({
      'train.csv': 'size,city\n1,a\n2,b\n',
      'test.csv': latin(cities),
    });
    await assert.rejects(
      planData({ path, split: 'train', table }),
      advises('windows-1252', /test/),
    );
  });

  test('a file in UTF-8 among others is refused, unless it reads the same or has a mark', async () => {
    const utf8 = 'size,city\n1.5,Łódź\n';
    const planWith = async (test: string, encoding = 'cp1250', train = latin(cities)) => {
      const path = await place({ 'train.csv': train, 'test.csv': test });
      return planData({ path, split: 'train', table, encoding });
    };
    const isGarbled = advises('utf-8', /is valid UTF-8, which .* would garble/);
    const ascii = 'size,city\n1.5,Ulm\n';
    await assert.rejects(planWith(utf8), isGarbled);
    await assert.rejects(planWith(ascii, 'utf-16le', Buffer.from(cities, 'utf16le')), isGarbled);
    await planWith(ascii);
    await planWith(`\ufeff${utf8}`);
    const texts = await place({ 'a.txt': latin('Grüße'), 'b.txt': 'Köln' });
    await assert.rejects(readText(texts, { encoding: 'latin-1' }), isGarbled);
    const images = { 'a.pgm': 'P2 1 1 255 0\n', 'b.pgm': 'P2 1 1 255 9\n' };
    const path = await place({ ...images, 'labels.csv': 'file,label\na.pgm,süß\nb.pgm,sauer\n' });
    await assert.rejects(
      planData({ path, split: 'train', pictureSize: '8', encoding: 'latin-1' }),
      isGarbled,
    );
  });

  test("other data does not get the run's encoding", async () => {
    const utf8 = 'size,city\n1.5,Łódź\n';
    const folder = await place({ 'a.csv': latin(cities), 'new.csv': utf8 });
    const own = { path: join(folder, 'a.csv'), split: 'train', table, encoding: 'cp1250' } as const;
    const { stored } = await loadAsRun(own);
    const other = await loadDataset(
      await planOtherData({ ...own, stored }, { path: join(folder, 'new.csv') }, {}),
    );
    const city = new Int32Array(1);
    other.read('city', Uint32Array.of(0), new Uint8Array(city.buffer));
    assert.deepEqual([citiesOf(other), city[0]], [['Bonn', 'Łódź'], 1]);
  });

  test('a run that has not stored its encoding keeps it, and then stores it', async () => {
    const path = join(await place({ 'a.csv': latin(cities) }), 'a.csv');
    const request = { path, split: 'train', table } as const;
    const { stored } = await loadAsRun({ ...request, encoding: 'windows-1252' });
    const spec = withEncodings(stored.spec!, { train: undefined, test: undefined });
    const plan = await planData({ ...request, stored: { ...stored, spec, lacksEncoding: true } });
    assert.deepEqual(
      JSON.parse(JSON.stringify(plan.spec)),
      JSON.parse(JSON.stringify(stored.spec)),
    );
  });

  test('labels that need it are refused, and notes beside the samples are not', async () => {
    const images = { 'a.pgm': 'P2 1 1 255 0\n', 'b.pgm': 'P2 1 1 255 9\n' };
    const labels = latin('file,label\na.pgm,s\xfc\xdf\nb.pgm,sauer\n');
    const request = { split: 'train', pictureSize: '8' } as const;
    const path = await place({ ...images, 'labels.csv': labels });
    await assert.rejects(planData({ ...request, path }), advises('windows-1252', /labels\.csv/));
    const { fields } = await loadDataset({ ...request, path, encoding: 'latin-1' });
    assert.deepEqual(fields.find(({ name }) => name === 'label')!.names, ['sauer', 'süß']);
    await planData({
      ...request,
      path: await place({ ...images, 'notes.txt': latin('Grüße') }),
    });
  });
});
