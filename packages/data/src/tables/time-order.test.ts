/** Tables that a date orders: their latest rows are held out, and each has a last known value. */
import assert from 'node:assert/strict';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import type { Recipe } from '@lockstep/shared';
import { loadDataset, type PlanRequest } from '../plan-data.ts';
import { loadAsRun, said, valuesOf, writeFiles } from '../testing.ts';

const directory = await mkdtemp(join(tmpdir(), 'lockstep-time-'));
after(() => rm(directory, { recursive: true }));

const range = (length: number, from = 0) => Array.from({ length }, (_, index) => from + index);
const dateOf = (day: number) => new Date(Date.UTC(2023, 0, 1 + day));
const iso = (day: number) => dateOf(day).toISOString().slice(0, 10);
const dayFirst = (day: number) => iso(day).split('-').toReversed().join('/');
const days = range(40);
const shuffled = days.map((day) => (day * 17) % 40);

/** A table whose price tells the day of its row. */
const tableOf = (names: string, cellsOf: (day: number) => string | number, order = days) =>
  [`${names},price`, ...order.map((day) => `${cellsOf(day)},${day}.5`), ''].join('\n');

let files = 0;
async function requestFor(text: string, more: Partial<PlanRequest> = {}): Promise<PlanRequest> {
  const name = `${(files += 1)}.csv`;
  await writeFiles(directory, { [name]: text });
  const table = { hasTarget: true, ...more.table };
  return { path: join(directory, name), split: 'test', holdOut: 0.2, ...more, table };
}

async function heldOutDays(text: string, more?: Partial<PlanRequest>): Promise<number[]> {
  const prices = valuesOf(await loadDataset(await requestFor(text, more)), 'price');
  return [...new Set(prices.map(Math.floor))].toSorted((left, right) => left - right);
}

const lastFifth = range(8, 32);
const twice = days.flatMap((day) => [day, day]);
const withInput = (day: number) => `${iso(day)},${(day * 7) % 11}.25`;
const shops = (order: readonly (readonly [day: number, shop: number])[]) =>
  [
    'date,shop,price',
    ...order.map(([day, shop]) => `${iso(day)},s${shop},${day}.${shop + 1}`),
  ].join('\n');
const byDay = days.flatMap((day) => range(3).map((shop) => [day, shop] as const));
const byShop = byDay.toSorted((left, right) => left[1] - right[1]);

describe('a table that a date orders', () => {
  const ordered = {
    'rising dates': tableOf('date', iso),
    'falling dates': tableOf('date', iso, days.toReversed()),
    'repeated dates': tableOf('date', iso, twice),
    'dates with the day first': tableOf('Tag', dayFirst),
    'dates as numbers': tableOf('date', (day) => iso(day).replaceAll('-', '')),
    'hours of two days': tableOf('at', (hour) =>
      new Date(3_600_000 * (470_000 + hour)).toISOString(),
    ),
    'Unix time': tableOf('timestamp,x', (day) => `${Number(dateOf(day)) / 1000},${day % 7}.5`),
    'a year in each row': tableOf('Year,x', (day) => `${1950 + day},${day % 7}.5`),
    'a row that came late': tableOf('date', iso, [...days.filter((day) => day !== 20), 20]),
    'a row without a date': tableOf('date,x', (day) => withInput(day).replace(iso(35), '')),
    'a time of day before the date': tableOf(
      'time,date',
      (day) => `${(day % 20) + 1}:00,${iso(day)}`,
    ),
    'shops within each day': shops(byDay),
    'days within each shop': shops(byShop),
  };
  for (const [name, text] of Object.entries(ordered))
    test(`holds out its latest rows: ${name}`, async () => {
      assert.deepEqual(await heldOutDays(text), lastFifth);
    });

  test('holds out its latest rows also if the model does not get the date', async () => {
    const text = tableOf('date,x', (day) => `${dayFirst(day)},${day % 7}.5`);
    assert.deepEqual(await heldOutDays(text, { table: { columns: 'date=ignore' } }), lastFifth);
  });

  test('keeps the rows of one date on one side', async () => {
    const request = await requestFor(tableOf('date', iso, twice), { holdOut: 0.19 });
    assert.equal((await loadDataset(request)).count, 16);
  });

  test('says from when rows are held out, and how to choose otherwise', async () => {
    const request = await requestFor(tableOf('date,open', withInput), { split: 'train' });
    assert.match(
      said(await loadDataset(request)),
      /'date' orders the rows in time, .* from '2023-02-02' on\. .*--columns NAME=ignore\. .*--group-by none/,
    );
  });

  const unordered: Record<string, [string, Partial<PlanRequest>?]> = {
    'shuffled dates': [tableOf('date', iso, shuffled)],
    'a number that merely rises': [tableOf('size', (day) => `${day * 3}.5`)],
    'visits within each patient': [
      tableOf('patient_id,date', (row) => `p${Math.floor(row / 20)},${iso(row % 20)}`, range(400)),
    ],
    '--group-by none': [tableOf('date', iso), { groupBy: 'none' }],
    'a private run': [tableOf('date', iso), { isPrivate: true }],
    'synthetic rows': [tableOf('date', iso), { table: { hasTarget: false, isGenerated: true } }],
  };
  for (const [name, [text, more]] of Object.entries(unordered))
    test(`is split without regard to time: ${name}`, async () => {
      const training = await loadDataset(await requestFor(text, { ...more, split: 'train' }));
      assert.doesNotMatch(said(training), /in time/);
      assert.ok(training.fields.every(({ lastValueField }) => lastValueField === undefined));
    });

  test('keeps the random split of a run that has begun with one', async () => {
    const text = tableOf('date', iso);
    const { stored } = await loadAsRun(await requestFor(text, { groupBy: 'none' }));
    const random = await heldOutDays(text, { groupBy: 'none' });
    assert.notDeepEqual(random, lastFifth);
    const withSpec = { ...stored, spec: { ...stored.spec!, groupBy: undefined } };
    assert.deepEqual(await heldOutDays(text, { stored: withSpec }), random);
  });

  test('has another SHA-256 than with a random split', async () => {
    const request = await requestFor(tableOf('date', iso), { split: 'train' });
    const [latest, random] = [
      await loadDataset(request),
      await loadDataset({ ...request, groupBy: 'none' }),
    ];
    assert.notEqual(latest.computeSha256(), random.computeSha256());
  });
});

describe('the last known value', () => {
  const recipe = {
    name: 'r',
    data: { last_value: { shape: [], dtype: 'float32' } },
  } as unknown as Recipe;
  const stepsOf = async (text: string): Promise<Set<string>> => {
    const dataset = await loadDataset(await requestFor(text, { recipe }));
    const last = valuesOf(dataset, 'last_value');
    return new Set(valuesOf(dataset, 'price').map((price, row) => (price - last[row]!).toFixed(3)));
  };

  test("is the target of the day before, in the row's own series", async () => {
    for (const text of [tableOf('date', iso, days.toReversed()), shops(byDay), shops(byShop)])
      assert.deepEqual(await stepsOf(text), new Set(['1.000']));
  });

  test('is never that of the same date', async () => {
    assert.deepEqual(await stepsOf(tableOf('date', iso, twice)), new Set(['1.000']));
  });

  test('is no field for a recipe that does not declare it', async () => {
    const { fields } = await loadDataset(await requestFor(tableOf('date', iso)));
    assert.deepEqual(
      fields.map(({ name, lastValueField }) => [name, lastValueField]),
      [
        ['date', undefined],
        ['price', 'last_value'],
      ],
    );
  });

  test('numbers its classes as the target does', async () => {
    const text = ['date,class', ...days.map((day) => `${iso(day)},${'abc'[day % 3]}`)].join('\n');
    const classOrder = { class: ['c', 'b', 'a'] };
    const dataset = await loadDataset(await requestFor(text, { recipe, classOrder }));
    assert.deepEqual(
      valuesOf(dataset, 'last_value').slice(1),
      valuesOf(dataset, 'class').slice(0, -1),
    );
  });
});
