/**
 * An export as its user meets it: the programs beside the model run as they are, in Python, Node
 * and a browser, and the model's answers for new rows and images are those of
 * `coordinator predict`, as its samples are those of `coordinator sample`.
 */
import assert from 'node:assert/strict';
import { readFile, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { PNG } from 'pngjs';
import { writeFiles } from '../../packages/data/src/testing.ts';
import { isLong, longOnly } from '../support/form.ts';
import { noChromium, openPage, serve, startBrowser } from '../support/browser.ts';
import { bins, temporaryDirectory } from '../support/harness.ts';
import { cacheIn, trainHere } from '../support/here.ts';
import { wasm } from '../support/numerics.ts';
import { noRuntime, outputOf, python, runtimeModules } from './runtimes.ts';

const coordinator = (...args: string[]): Promise<string> =>
  outputOf(process.execPath, bins.coordinator, ...args);
const rowsOf = (csv: string): string[][] =>
  csv
    .trimEnd()
    .split('\n')
    .map((line) => line.split(','));

/** Trains on the file or folder `data` among `files`, and exports the run. */
async function exportOf(
  t: TestContext,
  files: Record<string, string | Buffer>,
  data: string,
  flags: string,
) {
  const folder = await temporaryDirectory(t);
  cacheIn(t, folder);
  await writeFiles(folder, files);
  const { directory } = await trainHere(t, {
    backendOf: wasm,
    args: ['--data', join(folder, data), '--grid-every', '0', ...flags.split(' ')],
  });
  const to = join(folder, 'export');
  const log = await coordinator('export', '--run-dir', directory, '--format', 'onnx', '--to', to);
  return { folder, to, log, ofRun: ['--run-dir', directory, '--backend', 'wasm'] };
}

/**
 * Runs the three programs of an export. Each must say of `count` outputs that they agree. The short
 * form starts a browser for one export.
 */
async function assertProgramsAgree(
  t: TestContext,
  directory: string,
  count: number,
  { inBrowser = isLong } = {},
): Promise<void> {
  const assertAgrees = (output: string): void =>
    assert.equal(output.match(/ agrees with Lockstep$/gm)?.length, count, output);
  await symlink(runtimeModules, join(directory, 'node_modules'));
  assertAgrees(await outputOf(python, join(directory, 'run.py')));
  assertAgrees(await outputOf(process.execPath, join(directory, 'run.mjs')));
  await t.test(
    'the exported example program gives the same output in a browser',
    { skip: noChromium || (!inBrowser && longOnly) },
    async (inner) => {
      const browser = await startBrowser();
      try {
        const { page } = await openPage(inner, browser, await serve(inner, directory));
        const lines = 'document.querySelector("pre").textContent';
        await page.waitForFunction(
          `${lines}.split("\\n").length > ${count} || /Uncaught/.test(${lines})`,
          undefined,
          { timeout: 600_000 },
        );
        assertAgrees(await page.evaluate<string>(lines));
      } finally {
        await browser.close();
      }
    },
  );
}

/** Compares the last `count` columns of two tables of answers. */
function assertSameAnswers(found: string, wanted: string, count: number, tolerance: number): void {
  const [own, reference] = [found, wanted].map((csv) =>
    rowsOf(csv).flatMap((row) => row.slice(-count)),
  ) as [string[], string[]];
  assert.equal(own.length, reference.length);
  assert.ok(
    new Set(reference).size > reference.length / count / 2,
    'the answers differ from row to row',
  );
  for (const [index, cell] of reference.entries())
    if (own[index] !== cell)
      assert.ok(
        Math.abs(Number(own[index]) / Number(cell) - 1) < tolerance,
        `${own[index]} is not ${cell}`,
      );
}

const towns = ['Celle', 'Zürich', 'New York'];
const homes = Array.from({ length: 120 }, (_, row) => {
  const sold = new Date(Date.UTC(2019, 0, 1 + ((row * 37) % 900), row % 24, (row * 7) % 60))
    .toISOString()
    .slice(0, 16)
    .replace('T', ' ');
  const area = 40 + ((row * 13) % 70) + 0.5;
  return [
    towns[row % 3],
    row % 17 === 0 ? '' : area,
    sold,
    1e6 + ((row * 29) % 50) / 8,
    2500.5 * area + 9000 * (row % 3),
  ].join(',');
});
const header = 'town,Größe (m²),sold,meter,price';
const table = { 'homes.csv': [header, ...homes].join('\n') };

/**
 * With missing cells, a town that is new or written otherwise, leap days, the ends of years and a
 * date before 1970.
 */
const newHomes = `${header}
Celle,55.5,2020-02-29 23:59,1000001.25,150000
ZÜRICH,,2019-12-31,1000003,200000
new york,101,2021-01-01 00:01,1000000.5,
Paris,70,2020-03-01 12:30,,180000
,62.25,,1000004,170000
${'Zürich'.normalize('NFD')},80,2000-02-29 06:00,1000002,210000
Celle,90,1969-12-28 18:45,1000002,230000
New York,45,2100-03-01,1000006,120000
`;

interface Example {
  readonly inputs: Record<string, { data: (number | string)[] }>;
  readonly outputs: Record<string, { readonly type: string; data: (number | string)[] }>;
}
const exampleIn = async (directory: string): Promise<Example> =>
  JSON.parse(await readFile(join(directory, 'example.json'), 'utf8')) as Example;

/** Stripes whose colours and direction depend on `kind`. One of three is partly transparent. */
function png(width: number, height: number, kind: number): Buffer {
  const image = new PNG({ width, height });
  for (let at = 0; at < image.data.length; at += 1) {
    const x = (at >> 2) % width;
    const y = Math.floor(at / 4 / width);
    const channel = at % 4;
    image.data[at] =
      channel < 3
        ? ((kind % 2 === 0 ? x : y) * (11 + 5 * channel) + 40 * kind) % 256
        : kind % 3 === 0
          ? 128 + (x % 128)
          : 255;
  }
  return PNG.sync.write(image);
}

const photos = Object.fromEntries(
  Array.from({ length: 12 }, (_, kind) => [
    `photos/${['across', 'down'][kind % 2]}/${kind}.png`,
    png(30 + kind, 25, kind),
  ]),
);
const sizes = [
  [16, 16],
  [32, 32],
  [47, 31],
  [33, 90],
  [9, 7],
  [640, 427],
] as const;
const newPhotos = Object.fromEntries(
  sizes.map(([width, height], kind) => [`new/${kind}.png`, png(width, height, kind)]),
);

describe('example programs of an ONNX export', () => {
  for (const [target, outputs] of [
    ['price', 1],
    ['town', 2],
  ] as const) {
    test(
      `predict a table's ${target} like coordinator predict`,
      { skip: noRuntime || (target === 'price' && longOnly) },
      async (t) => {
        const flags = `--recipe numbers --target ${target} --steps 20 --set positive=false`;
        const { folder, to, log, ofRun } = await exportOf(
          t,
          { ...table, 'new.csv': newHomes },
          'homes.csv',
          flags,
        );
        assert.match(
          log,
          /input Größe \(m²\): float32 \[batch\].*\n.*input sold: float64 \[batch\], a date/,
        );
        const wanted = await coordinator('predict', ...ofRun, '--data', join(folder, 'new.csv'));
        assertSameAnswers(
          await outputOf(python, join(to, 'predict.py'), join(folder, 'new.csv')),
          wanted,
          outputs,
          1e-4,
        );
        if (target === 'price') await assertProgramsAgree(t, to, outputs);
      },
    );
  }

  test('generate the same table rows as coordinator sample', { skip: noRuntime }, async (t) => {
    const { folder, to, ofRun } = await exportOf(t, table, 'homes.csv', '--recipe table --steps 5');
    await coordinator('sample', ...ofRun, '--count', '4', '--to', join(folder, 'samples'));
    const [names, ...rows] = rowsOf(await readFile(join(folder, 'samples/samples.csv'), 'utf8'));
    const { outputs } = await exampleIn(to);
    assert.deepEqual(Object.keys(outputs), names);
    const valueOf = (cell: string, type: string): number | string =>
      type === 'string'
        ? cell
        : type === 'float64'
          ? Date.parse(`${cell}Z`) / 1000
          : Math.fround(cell === '' ? NaN : Number(cell));
    for (const [column, { type, data }] of Object.values(outputs).entries())
      assert.deepEqual(
        data.map((each) => (type === 'float32' ? Math.fround(Number(each)) : each)),
        rows.map((row) => valueOf(row[column]!, type)),
      );
    await assertProgramsAgree(t, to, names!.length, { inBrowser: true });
  });

  for (const [size, how] of [
    ['16', 'cropped'],
    ['20x16', 'stretched'],
  ] as const) {
    test(
      `classify images of any size, ${how}, like coordinator predict`,
      // preparing.test.ts stretches images too.
      { skip: noRuntime || (how === 'stretched' && longOnly) },
      async (t) => {
        const flags = `--recipe classifier --picture-size ${size} --steps 4 --batch-size 4`;
        const { folder, to, ofRun } = await exportOf(
          t,
          { ...photos, ...newPhotos },
          'photos',
          flags,
        );
        const found = await outputOf(
          python,
          join(to, 'predict.py'),
          ...Object.keys(newPhotos).map((name) => join(folder, name)),
        );
        assertSameAnswers(
          found,
          await coordinator('predict', ...ofRun, '--data', join(folder, 'new')),
          2,
          1e-3,
        );
        if (how === 'cropped') await assertProgramsAgree(t, to, 2);
      },
    );
  }

  test(
    'generate the same images as coordinator sample, and reject an unknown class',
    { skip: noRuntime },
    async (t) => {
      const flags =
        '--recipe pictures --picture-size 16 --steps 2 --batch-size 4 --set width=8 drawingSteps=4';
      const { folder, to, ofRun } = await exportOf(t, photos, 'photos', flags);
      const example = await exampleIn(to);
      assert.deepEqual(Object.keys(example.inputs), ['noise', 'label']);
      assert.deepEqual(example.inputs['label']!.data, ['across', 'down', 'across', 'down']);
      await coordinator('sample', ...ofRun, '--count', '1', '--to', join(folder, 'samples'));
      const { data } = PNG.sync.read(await readFile(join(folder, 'samples/0.png')));
      const pixels = [...data].filter((_, at) => at % 4 < 3);
      assert.ok(
        pixels.every(
          (byte, at) => Math.abs(byte - Number(example.outputs['image']!.data[at])) <= 1,
        ),
      );
      await assertProgramsAgree(t, to, 1);

      const runWith = async (changed: Example): Promise<string> => {
        await writeFile(join(to, 'example.json'), JSON.stringify(changed));
        return outputOf(python, join(to, 'run.py'));
      };
      example.outputs['image']!.data[5] = (Number(example.outputs['image']!.data[5]) + 128) % 256;
      await assert.rejects(runWith(example), { stdout: /DIFFERS/ });
      await assert.rejects(outputOf(process.execPath, join(to, 'run.mjs')), { stdout: /DIFFERS/ });
      example.inputs['label']!.data[1] = 'sideways';
      await assert.rejects(runWith(example), /label has a name that the model does not know/);
    },
  );
});
