/** Synthetic columns come out as they went in, and predictions stay within sense. */
import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { findTask } from '@lockstep/outputs/predict';
import { silentLogger } from '@lockstep/shared';
import { loadPredictor } from '../../packages/coordinator/src/commands/predicting/load-predictor.ts';
import { readStoredModel } from '../../packages/coordinator/src/commands/trained/stored-run.ts';
import { isLong, longOnly } from '../support/form.ts';
import { wasm } from '../support/numerics.ts';
import { start, temporaryDirectory, within } from '../support/harness.ts';
import { cacheIn, trainBare } from '../support/here.ts';

async function trained(
  t: TestContext,
  header: string,
  rowOf: (row: number) => string,
  args: readonly string[],
) {
  const folder = await temporaryDirectory(t);
  cacheIn(t, folder);
  const data = join(folder, 'table.csv');
  const rows = Array.from({ length: 400 }, (_, row) => rowOf(row));
  await writeFile(data, [header, ...rows, ''].join('\n'));
  // With a fixed secret, a private run has the same noise each time.
  const secret = join(folder, 'secret');
  await writeFile(secret, `${'07'.repeat(32)}\n`, { mode: 0o600 });
  const repeatable = args.includes('--epsilon') ? ['--privacy-secret', secret] : [];
  const { directory } = await trainBare(t, {
    args: ['--data', data, '--shards', '1', '--grid-every', '0', ...repeatable, ...args],
  });
  return { folder, directory, rows };
}

async function command(t: TestContext, args: readonly string[]): Promise<void> {
  const program = start(t, 'coordinator', [...args, '--backend', 'jit']);
  assert.equal((await within(program, 'its end', program.exited)).code, 0);
}

async function generated(t: TestContext, directory: string): Promise<string[][]> {
  await command(t, [
    'sample',
    '--run-dir',
    directory,
    '--count',
    '512',
    '--to',
    join(directory, 'out'),
  ]);
  const lines = (await readFile(join(directory, 'out/samples.csv'), 'utf8')).trimEnd().split('\n');
  return lines.slice(1).map((line) => line.split(','));
}

/**
 * An ISO date on one of five working days, in a week from 1969 on, at one of the hours from 9 to 16.
 */
const workingDay = (row: number, minute = 0): string =>
  new Date(
    Date.UTC(1969, 0, 6 + 7 * ((row * 37) % 211) + (row % 5), 9 + (row % 8), minute),
  ).toISOString();
const isWorkingDay = (date: string): boolean =>
  ![0, 6].includes(new Date(date.slice(0, 10)).getUTCDay());

describe('generated and predicted tables', () => {
  test("keep the source's format for codes, prices, dates and empty cells", async (t) => {
    const rowOf = (row: number): string =>
      [
        ['01067', '04109', '80331'][row % 3],
        (Math.exp(((row * 37) % 400) / 40) / 10).toFixed(2),
        new Date(Date.UTC(2021, 0, 1 + ((row * 7) % 365))).toISOString().slice(0, 10),
        row % 3 === 0 ? -1 : row % 5 === 0 ? '' : 100 + row,
        `${8 + (row % 9)}:${10 + (row % 50)}`,
      ].join();
    const { folder, directory } = await trained(t, 'zip,price,day,wait,time', rowOf, [
      '--recipe',
      'table',
      '--steps',
      '80',
      '--learning-rate',
      '0.05',
    ]);
    await command(t, ['sample', '--run-dir', directory, '--to', join(folder, 'out')]);
    const lines = (await readFile(join(folder, 'out/samples.csv'), 'utf8'))
      .trimEnd()
      .split('\n')
      .slice(1);
    for (const line of lines)
      assert.match(
        line,
        /^(01067|04109|80331),\d+\.\d\d,2021-\d\d-\d\d,(-1||[1-4]\d\d),(0[89]|1\d):\d\d$/,
      );
    const rows = lines.map((line) => line.split(','));
    const median = rows.map((row) => Number(row[1])).toSorted((left, right) => left - right)[500]!;
    assert.ok(median > 8 && median < 25, `${median}, and the real one is 14.84`);
    assert.ok(rows.filter(([zip, , , wait]) => (zip === '01067') === (wait === '-1')).length > 850);
  });

  test('keep weekdays, hours and seconds, and add no zeros to units', async (t) => {
    const rowOf = (row: number): string =>
      [
        workingDay(row).slice(0, 10),
        workingDay(row, (row * 7) % 60),
        workingDay(row),
        `00:01:${10 + (row % 47)}`,
        ['0%', '5%', '8%'][row % 3],
        `${1 + (row % 9)}.${row % 10}0 kg`,
      ].join();
    const { directory } = await trained(t, 'day,call,shift,lap,rate,load', rowOf, [
      '--recipe',
      'table',
      '--steps',
      '1',
    ]);
    const rows = await generated(t, directory);
    const at = String.raw`19(69|7[0-3])-\d\d-\d\d`;
    const form = new RegExp(
      String.raw`^${at},${at} (09|1[0-6]):\d\d,${at} (09|1[0-6]):00,00:01:[1-5]\d,[058],\d\.\d0$`,
    );
    for (const row of rows)
      assert.ok(form.test(row.join()) && row.slice(0, 3).every(isWorkingDay), row.join());
    assert.ok(
      new Set(rows.map(([day]) => day)).size > 300 &&
        new Set(rows.map(([, call]) => call!.slice(-2))).size > 50,
    );
  });

  test(
    'a private table keeps its weekdays and category shares despite noisy weights',
    { skip: longOnly },
    async (t) => {
      const rowOf = (row: number): string =>
        `${workingDay(row).slice(0, 10)},${['a', 'a', 'a', 'b'][row % 4]},${['x', 'y', 'z'][row % 3]}`;
      // Gradients of a batch of 64 are far shorter than this bound, which only makes more noise.
      const args = [
        '--recipe',
        'table',
        '--epsilon',
        '8',
        '--steps',
        '150',
        '--batch-size',
        '64',
        '--max-grad-norm',
        '1000',
      ];
      const { directory } = await trained(t, 'day,kind,place', rowOf, [
        ...args,
        '--learning-rate',
        '0.05',
      ]);
      const rows = await generated(t, directory);
      const shareOf = (holds: (row: readonly string[]) => boolean): number =>
        rows.filter(holds).length / rows.length;
      assert.ok(shareOf(([day]) => isWorkingDay(day!)) > 0.93);
      for (const [cell, share] of Object.entries({ a: 3 / 4, x: 1 / 3, y: 1 / 3 }))
        assert.ok(Math.abs(shareOf((row) => row.includes(cell)) - share) < 0.11, cell);
    },
  );

  test('a predicted target stays positive unless training values are negative', async (t) => {
    const falling: Readonly<
      Record<string, readonly [cell: (age: number) => string | number, ...args: string[]]>
    > = {
      'a long tail': [(age) => Math.exp(12 - age / 4).toFixed(2)],
      ...(isLong && {
        'mostly 0': [(age) => Math.max(0, 10.5 - age)],
        tiny: [(age) => (40 - age) * 1e-9],
        'a unit, and empty cells': [(age) => (age % 7 === 0 ? '' : `$${4000 - 99 * age}`)],
      }),
      private: [(age) => 4000 - 99 * age, '--epsilon', '8', '--batch-size', '100'],
      losses: [(age) => 2000 - 99 * age],
    };
    for (const [kind, [cell, ...args]] of Object.entries(falling)) {
      const short = [
        '--recipe',
        'numbers',
        '--steps',
        '30',
        '--learning-rate',
        '0.02',
        '--set',
        'width=8',
        ...args,
      ];
      const { directory } = await trained(
        t,
        'age,price',
        (row) => `${row % 40},${cell(row % 40)}`,
        short,
      );
      const predictor = await loadPredictor((await wasm()).tf, directory);
      const answers = await predictor.predict([-1e6, 39, 100, 1e6].map((age) => ({ age })));
      await predictor.dispose();
      const prices = answers.map(({ prediction }) => Number(prediction));
      assert.equal(
        prices.every((price) => price > 0),
        kind !== 'losses',
        `${kind}: ${prices.join()}`,
      );
    }
  });

  test('evaluate compares a private table with the real one, and says that this is not private', async (t) => {
    const args = ['--recipe', 'table', '--epsilon', '8', '--hold-out', '0.2', '--steps', '60'];
    const { folder, directory } = await trained(
      t,
      'kind,legs',
      (row) => (row % 2 === 0 ? 'bird,2' : 'dog,4'),
      args,
    );
    await command(t, [
      'evaluate',
      '--run-dir',
      directory,
      '--to',
      join(folder, 'out'),
      '--count',
      '1000',
      '--target',
      'kind',
    ]);
    assert.match(
      await readFile(join(folder, 'out/report.html'), 'utf8'),
      /is not private.*tested on the test split.*<b>legs<\/b>.*kind and legs/s,
    );
    const { scores } = JSON.parse(await readFile(join(folder, 'out/evaluation.json'), 'utf8')) as {
      scores: { name: string; value: number }[];
    };
    const of = (name: string): number => scores.find((each) => each.name === name)!.value;
    assert.ok(
      of('Error of single columns') < 10 &&
        of('Error of pairs') < of('Error of pairs, if independent') - 10,
    );
    assert.equal(of('Accuracy, trained on synthetic rows'), 100);
  });

  test('a predicted price stays positive on outliers, and new dates keep their own format', async (t) => {
    const rowOf = (row: number): string =>
      `2021-0${1 + (row % 9)}-${10 + (row % 17)},${row % 40},${1000 - 25 * (row % 40)}`;
    const { folder, directory } = await trained(t, 'sold,age,price', rowOf, [
      '--recipe',
      'numbers',
      '--steps',
      '60',
    ]);
    const predictor = await loadPredictor((await wasm()).tf, directory);
    t.after(() => predictor.dispose());
    const answers = await predictor.predict(
      [5, 60, 1e4].map((age) => ({ sold: '02.11.2021', age })),
    );
    const [young, ...old] = answers.map(({ prediction }) => Number(prediction));
    assert.ok(
      young! > 500 && old.every((price) => price > 0 && price < 200),
      `${young} ${old.join()}`,
    );
    assert.deepEqual(
      await predictor.predict([5, 60, 1e4].map((age) => ({ sold: '2021-11-02', age }))),
      answers,
    );

    const { source } = findTask(
      await readStoredModel(
        { runDir: directory, step: undefined, recipe: undefined, ignoresData: true },
        silentLogger,
      ),
    );
    const expected: unknown[] = [];
    for await (const { sample } of source.of([{ sold: '2021-11-02', age: 1 }], 1))
      expected.push(sample);
    const forms: [dates: string[], isGuessed: boolean][] = [
      [['02.11.2021', '25.03.2021'], false],
      [['02/11/2021', '25/03/2021'], false],
      [['11/02/2021', '03/25/2021'], false],
      [['2-11-21', '25-3-21'], false],
      [['2 Nov 2021'], false],
      [['02.11.2021'], false],
      [['11/02/2021'], true],
      [['02/11/2021', '25/03/2021', '26/03/2021', '03/25/2021'], true],
    ];
    for (const [index, [dates, isGuessed]] of forms.entries()) {
      const path = join(folder, `new-${index}.csv`);
      await writeFile(path, ['sold,age', ...dates.map((date) => `${date},1`), ''].join('\n'));
      if (isGuessed) {
        await assert.rejects(source.open(path), /could have the day or the month first/);
        continue;
      }
      const { samples, warnings } = await source.open(path);
      const first = (await samples[Symbol.asyncIterator]().next()).value as {
        readonly sample: unknown;
      };
      assert.deepEqual([first.sample, warnings], [expected[0], []], dates.join());
    }
  });
});
