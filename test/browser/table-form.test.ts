/**
 * The exported page of a table's model, in a real browser: its form answers as `coordinator predict`
 * does for a table of one row.
 */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, before, describe, test, type TestContext } from 'node:test';
import type { Browser, Page } from 'playwright-core';
import { exportModel } from '../../packages/coordinator/src/commands/exporting/export.ts';
import { outputOf } from '../onnx/runtimes.ts';
import {
  isSideways,
  noChromium,
  openPage,
  serve,
  startBrowser,
  violations,
} from '../support/browser.ts';
import { bins, temporaryDirectory } from '../support/harness.ts';
import { cacheIn, trainHere } from '../support/here.ts';
import { wasm } from '../support/numerics.ts';

const towns = ['Celle', '<i>Zürich</i>', 'New  York'];
const inputs = ['town', 'Größe <b>価格</b>', 'sold', 'a_name_without_any_gap_'.repeat(3), 'at'];
const price = '<u>price</u> €';
const homes = Array.from({ length: 120 }, (_, row) => {
  const area = 40 + ((row * 13) % 70);
  const sold = `${1 + (row % 28)}/${1 + (row % 12)}/${2019 + (row % 3)}`;
  const cost = 2500 * area + 9000 * (row % 3);
  const kind = area > 70 ? '<s>house</s>' : 'flat';
  const time = `${8 + (row % 11)}:${10 + (row % 47)}`;
  return [towns[row % 3], `${area},5 m²`, sold, `${(row * 29) % 1500},25`, time, `${cost},5`, kind];
});
const csvOf = (rows: readonly (readonly unknown[])[]): string =>
  rows.map((cells) => `${cells.join(';')}\n`).join('');

/** Trains on the homes, to predict `target` from the `inputs`, and exports the run. */
async function trainAndExport(t: TestContext, target: string) {
  const folder = await temporaryDirectory(t);
  cacheIn(t, folder);
  const data = join(folder, 'homes.csv');
  const rows = homes.map((cells) => [...cells.slice(0, 5), cells[target === price ? 5 : 6]]);
  await writeFile(data, csvOf([[...inputs, target], ...rows]));
  const args = ['--recipe', 'numbers', '--data', data, '--target', target, '--steps', '10'];
  const ofRun = ['--run-dir', (await trainHere(t, { backendOf: wasm, args })).directory];
  await exportModel([...ofRun, '--to', join(folder, 'page'), '--log-level', 'error']);
  /** The cells that `coordinator predict` adds to a row, with decimal points. */
  async function predict(cells: readonly string[]): Promise<string[]> {
    await writeFile(join(folder, 'new.csv'), csvOf([inputs, cells]));
    const flags = [...ofRun, '--backend', 'wasm', '--data', join(folder, 'new.csv')];
    const csv = await outputOf(process.execPath, bins.coordinator, 'predict', ...flags);
    const added = csv.split('\n')[1]!.split(';').slice(inputs.length);
    return added.map((cell) => cell.replaceAll('"', '').replace(',', '.'));
  }
  return { url: await serve(t, join(folder, 'page')), predict };
}

/** Fills in the form by its labels, and sends it with the Enter key. */
async function submit(page: Page, [town, ...typed]: readonly string[]) {
  const fieldOf = (at: number) => page.getByLabel(inputs[at]!, { exact: true });
  await fieldOf(0).selectOption({ value: town! }, { timeout: 60_000 });
  for (const [at, text] of typed.entries()) await fieldOf(at + 1).fill(text);
  assert.equal((await page.locator('#result').textContent())!.trim(), '', 'no earlier answer');
  await page.keyboard.press('Enter');
  await page.locator('#result > :not(:empty)').first().waitFor();
  const textOf = async (id: string): Promise<string> => (await page.locator(id).textContent())!;
  const readings = await page.locator('#readings li').allTextContents();
  return { prediction: await textOf('#prediction'), notes: await textOf('#notes'), readings };
}

describe("the form of a table's model", { skip: noChromium, concurrency: 1 }, () => {
  let browser: Browser;
  before(async () => (browser = await startBrowser()));
  after(() => browser.close());

  test('reads as coordinator predict does, shows how, and refuses the rest', async (t) => {
    const { url, predict } = await trainAndExport(t, price);
    const { page, errors } = await openPage(t, browser, url);
    for (const [cells, read] of [
      // As in training: a decimal comma, and the day first.
      [
        [towns[1]!, '55 m²', '03/04/2020', '1.250', '9:05 pm'],
        ['55 m2', '3 April 2020', '1\u00a0250', '21:05'],
      ],
      // As in another country.
      [
        [towns[2]!, ' 101.5 ', '04/23/2020 7:30', '1250.5', '0:00'],
        ['101.5 m2', '23 April 2020, 07:30', '1\u00a0250.5', '00:00'],
      ],
      [
        ['', '1,234', '', 'NA', ''],
        ['1.2340 m2', '', 'missing', ''],
      ],
    ] as const) {
      const { prediction, notes, readings } = await submit(page, cells);
      const [wanted] = await predict(cells);
      const found = Number(prediction.replace(`${price}: `, ''));
      assert.ok(Math.abs(found / Number(wanted) - 1) < 1e-5, `${prediction} is not ${wanted}`);
      assert.equal(notes, '');
      assert.deepEqual(
        readings,
        read.flatMap((text, at) => (text === '' ? [] : `${inputs[at + 1]}: read as ${text}`)),
      );
    }
    const otherUnit = ['Celle', '600 sqft', '2020-04-03', '7', ''];
    await assert.rejects(
      predict(otherUnit),
      /cannot read the column 'Größe <b>価格<\/b>'.*numbers in m2/,
    );
    const advice = 'or empty it if the value is unknown.';
    for (const [cells, notes] of [
      [otherUnit, `The field '${inputs[1]}' holds '600 sqft'. Write a number, in m2, ${advice}`],
      [['', 'abc'], `The field '${inputs[1]}' holds 'abc'. Write a number, in m2, ${advice}`],
      [['', '', '', '', 'noon'], `The field 'at' holds 'noon'. Write a time, as 14:30, ${advice}`],
      [['', ' ', '', '', ''], 'The form is empty. Fill in what you know.'],
    ] as const)
      assert.deepEqual(await submit(page, cells), { prediction: '', notes, readings: [] });
    for (const [name, hint] of Object.entries({
      sold: 'a date, as 2021-11-30',
      at: 'a time, as 14:30',
    }))
      assert.equal(await page.getByLabel(name, { exact: true }).getAttribute('placeholder'), hint);
    const doubtful = await submit(page, ['Celle', '101.5', '2020-04-03', '1.250']);
    assert.match(doubtful.notes, /'1\.250'.*Write all numbers with a decimal comma/);
    assert.equal(await page.locator('b, i, u').count(), 0, 'names stay text');
    assert.deepEqual(await violations(page), []);
    assert.deepEqual(errors, []);
  });

  test('gives classes with their probabilities, on a phone and in the dark', async (t) => {
    const { url, predict } = await trainAndExport(t, 'kind');
    const { page, errors } = await openPage(t, browser, url, {
      viewport: { width: 390, height: 844 },
      isMobile: true,
      colorScheme: 'dark',
    });
    const cells = ['Celle', '99,5', '2020-04-03', '12', '9:30'];
    const { prediction } = await submit(page, cells);
    const [kind, probability] = await predict(cells);
    assert.equal(prediction, `kind: ${kind}`);
    const lines = await page.locator('#probabilities li').allTextContents();
    const [name, percent] = lines[0]!.split(': ');
    assert.deepEqual([lines.length, name], [2, kind]);
    assert.ok(Math.abs(parseFloat(percent!) - 100 * Number(probability)) < 0.051, lines[0]);
    assert.equal(await page.locator('s').count(), 0, 'names stay text');
    assert.equal(await isSideways(page), false);
    assert.deepEqual(await violations(page), []);
    assert.deepEqual(errors, []);
  });
});
