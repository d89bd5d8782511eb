/**
 * What DP-SGD and the noise in statistics assume of all around them, as a property of neighbouring
 * data sets: one has a sample more, less or changed, at any place. Every other sample is read and
 * split as before, and all that is published besides noisy numbers is equal.
 */
import assert from 'node:assert/strict';
import { mkdir, readdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { createSampleReader, knownChatsOf, loadDataset } from '@lockstep/data';
import { dataInputs, type RecipeArguments, silentLogger } from '@lockstep/shared';
import { parseCommandLine } from '../../packages/coordinator/src/options/command-line.ts';
import { resolveOptions } from '../../packages/coordinator/src/options/resolve-options.ts';
import { resolveInitFrom } from '../../packages/coordinator/src/planning/initial-weights/source.ts';
import { planRun } from '../../packages/coordinator/src/planning/plan-run.ts';
import type { PreparedRun } from '../../packages/coordinator/src/planning/plan.ts';
import { npy, writeFiles } from '../../packages/data/src/testing.ts';
import { tinyChats, writeTinyLlama } from '../../packages/models/src/families/llama/testing.ts';
import { isLong } from '../support/form.ts';
import { temporaryDirectory } from '../support/harness.ts';
import { cacheIn, trainBare } from '../support/here.ts';
import { wasm } from '../support/numerics.ts';

const secret = { bytes: new Uint8Array(32).fill(7), save: async () => {} };

async function folderOf(t: TestContext): Promise<string> {
  const folder = await temporaryDirectory(t);
  cacheIn(t, folder);
  return folder;
}

async function prepared(args: readonly string[]): Promise<PreparedRun> {
  const flags = resolveOptions(await parseCommandLine(args), undefined);
  const found = await planRun(flags, {
    devices: 'cpu',
    source: await resolveInitFrom(flags, undefined, silentLogger),
    secret,
    log: silentLogger,
  });
  await found.close();
  return found;
}

/**
 * The numbers of a description that come from counts with noise. Their names and places must still
 * be equal.
 */
const noisy = new Set([
  'mean',
  'deviation',
  'counts',
  'classCounts',
  'ranges',
  'calendar',
  'numbers',
  'hasMissing',
]);

interface Seen {
  readonly published: { readonly samples: number };
  readonly train: string[];
  readonly test: string[];
}

/** What a run would publish, and each of its samples as the recipe gets it. */
async function seen(args: readonly string[]): Promise<Seen> {
  const { plan, recipe } = await prepared(args);
  const { run, request, dataDecisions, totalSteps } = plan;
  const recipeArgs = JSON.parse(
    JSON.stringify(run.recipe.given, (key, value: unknown) => (noisy.has(key) ? 'noisy' : value)),
  ) as RecipeArguments;
  const samplesOf = async (split: 'train' | 'test'): Promise<string[]> => {
    const dataset = await loadDataset({ ...request, split });
    // Missing numbers become the mean, which has noise.
    const inputs = dataInputs(recipe).map((input) => ({
      ...input,
      spec: { ...input.spec, missing: -1 },
    }));
    const reader = createSampleReader(inputs, dataset);
    const bytes = inputs.reduce((sum, { rowBytes }) => sum + rowBytes + 4, 0);
    return Array.from({ length: dataset.count }, (_, id) =>
      Buffer.from(reader.read([Uint32Array.of(id)], new Uint8Array(bytes))).toString('hex'),
    );
  };
  const published = {
    ...recipeArgs,
    privacy: run.privacy,
    batchSize: run.batchSize,
    totalSteps,
    system: knownChatsOf(dataDecisions).system,
  };
  return { published, train: await samplesOf('train'), test: await samplesOf('test') };
}

/** The number of samples that `one` has and `other` has not. */
function surplus(one: readonly string[], other: readonly string[]): number {
  const counts = new Map<string, number>();
  for (const sample of one) counts.set(sample, (counts.get(sample) ?? 0) + 1);
  for (const sample of other) counts.set(sample, (counts.get(sample) ?? 0) - 1);
  return [...counts.values()].reduce((sum, count) => sum + Math.max(0, count), 0);
}

/** Without what follows from the number of samples, which is public. */
const withoutCount = (published: object): object => ({
  ...published,
  samples: 0,
  privacy: 0,
  batchSize: 0,
  totalSteps: 0,
});

/**
 * Puts each odd sample in at another place: in place of one, at the end while one is removed, or
 * beside the others. Each fourth only removes one. The short form only replaces samples unless
 * `changesCount` is set, since each other number of samples needs a search for its noise.
 */
async function checkNeighbours<Sample>(
  samples: readonly Sample[],
  odd: readonly Sample[],
  see: (all: readonly Sample[]) => Promise<Seen>,
  { changesCount = isLong } = {},
) {
  const before = await see(samples);
  for (const [index, sample] of odd.entries()) {
    const at = (index * 389) % samples.length;
    const added = Number(index % 4 !== 3);
    const removed = Number(index % 4 !== 2);
    if (added !== removed && !changesCount) continue;
    const others = samples.toSpliced(at, removed);
    const after = await see(
      added ? others.toSpliced(index % 2 === 0 ? at : others.length, 0, sample) : others,
    );
    const what = `${JSON.stringify(sample).slice(0, 80)} at ${at}`;
    const moved = (from: Seen, to: Seen): number =>
      surplus(from.train, to.train) + surplus(from.test, to.test);
    assert.ok(
      moved(after, before) <= added && moved(before, after) <= removed,
      `${moved(after, before)} samples differ with ${what}`,
    );
    const shown = added === removed ? (each: object): object => each : withoutCount;
    assert.deepEqual(shown(after.published), shown(before.published), what);
  }
}

const header = 'id,rank,image,label,weight,seen,grade';
const patient = (row: number): string =>
  [
    row,
    row + 1,
    ['ct', 'mri'][row % 2],
    8 + (row % 4),
    `${60 + (row % 31)}.5`,
    `0${1 + (row % 9)}/${1 + (row % 28)}/2021`,
    8 + (row % 3),
  ].join();
const patients = Array.from({ length: 600 }, (_, row) => patient(row));
const oddPatients = [
  '7,7,scan-of-jane-roe,expelled,"1,5",25/03/2021,2.5',
  `x,-1e30,${'long '.repeat(60)},NA,70 kg,yesterday,expelled`,
  '1,0.125,,__proto__,$5,31.12.1999,99',
  '',
  '2,007,ct,8,060.50,2021-01-01 12:30,8',
  patient(5),
];

describe('neighbouring data sets in private runs', () => {
  for (const [name, args] of Object.entries({
    'a synthetic table': ['--recipe', 'table'],
    'a table with types by hand': [
      '--recipe',
      'table',
      '--columns',
      'label=category,weight=number,grade=category,seen=date',
    ],
    'a predictor': ['--recipe', 'numbers'],
  }))
    test(`${name}: one row affects neither other rows nor published metadata`, async (t) => {
      const folder = await folderOf(t);
      let count = 0;
      await checkNeighbours(
        patients,
        name === 'a predictor' ? oddPatients.slice(0, 3) : oddPatients,
        async (rows) => {
          const data = join(folder, `${(count += 1)}.csv`);
          await writeFile(data, [header, ...rows, ''].join('\n'));
          return seen([
            ...args,
            '--data',
            data,
            '--epsilon',
            '10',
            '--hold-out',
            '0.2',
            '--steps',
            '1',
          ]);
        },
        { changesCount: isLong || name !== 'a predictor' },
      );
    });

  test('a column whose type depends on one row is dropped from both', async (t) => {
    const folder = await folderOf(t);
    const rows = Array.from(
      { length: 601 },
      (_, row) => `${row % 5},${row % 2 === 0 ? 7 : 'none given'}`,
    );
    await checkNeighbours(rows, ['0,none given'], async (all) => {
      const data = join(folder, `${all[0]}.csv`);
      await writeFile(data, ['rooms,mixed', ...all, ''].join('\n'));
      return seen([
        '--recipe',
        'table',
        '--data',
        data,
        '--epsilon',
        '10',
        '--hold-out',
        '0.2',
        '--steps',
        '1',
      ]);
    });
  });

  test('arrays: one sample affects neither other samples nor published metadata', async (t) => {
    const folder = await folderOf(t);
    let count = 0;
    const points = Array.from({ length: 600 }, (_, row) => [row % 17, row % 23]);
    await checkNeighbours(points, [[1e30, -1], [0.5, Infinity], [3, 3], []], async (rows) => {
      // prettier-ignore
      const data = join(folder, `${(count += 1)}`);
      await mkdir(data);
      await writeFile(
        join(data, 'point.npy'),
        npy('<f4', [rows.length, 2], Float32Array.from(rows.flat())),
      );
      return seen([
        '--recipe',
        'points',
        '--data',
        data,
        '--epsilon',
        '10',
        '--hold-out',
        '0.2',
        '--steps',
        '1',
      ]);
    });
  });

  for (const context of [[], ['--set', 'context=96']])
    test(`chats ${context.join(' ')}: one chat affects neither other chats nor published metadata`, async (t) => {
      const folder = await folderOf(t);
      const model = await writeTinyLlama(join(folder, 'model'), {
        config: { max_position_embeddings: 1024 },
      });
      const chat = (system: string, answer: string): string =>
        JSON.stringify({
          messages: Object.entries({ system, user: 'Well?', assistant: answer }).map(
            ([role, content]) => ({ role, content }),
          ),
        });
      const chats = Array.from({ length: 60 }, (_, index) => chat('Hi.', `${index % 50}`));
      let count = 0;
      await checkNeighbours(
        chats,
        [chat('Hi.', 'so '.repeat(70)), chat('Jane Roe', 'no'), chat('Hi.', '7'), ''],
        async (all) => {
          const data = join(folder, `${(count += 1)}.jsonl`);
          await writeFile(data, [...all, ''].join('\n'));
          return seen([
            '--init-from',
            model,
            '--data',
            data,
            '--epsilon',
            '8',
            '--steps',
            '1',
            ...context,
          ]);
        },
        { changesCount: true },
      );
    });

  test('pairs: one pair affects neither other pairs nor published metadata', async (t) => {
    const folder = await folderOf(t);
    const model = await writeTinyLlama(join(folder, 'model'));
    const pair = (chosen: string, rejected: string): string =>
      JSON.stringify({ prompt: 'Well?', chosen, rejected });
    // They differ in their rejected answers alone.
    const pairs = Array.from({ length: 60 }, (_, index) => pair('yes', `${index % 50}`));
    let count = 0;
    await checkNeighbours(
      pairs,
      [pair('no', 'so '.repeat(70)), pair('yes', '7'), pair('yes', 'Jane Roe')],
      async (all) => {
        const data = join(folder, `${(count += 1)}.jsonl`);
        await writeFile(data, [...all, ''].join('\n'));
        return seen([
          '--recipe',
          'dpo',
          '--init-from',
          model,
          '--data',
          data,
          '--epsilon',
          '8',
          '--group-by',
          'none',
          '--steps',
          '1',
        ]);
      },
    );
  });

  test('refuses initial weights trained on the same file, even moved or through other runs', async (t) => {
    const folder = await folderOf(t);
    const model = await writeTinyLlama(join(folder, 'model'));
    const [chats, moved, others] = ['chats', 'moved', 'others'].map((name) =>
      join(folder, `${name}.jsonl`),
    ) as [string, string, string];
    await Promise.all([
      writeFile(chats, tinyChats(20)),
      writeFile(moved, tinyChats(20)),
      writeFile(others, tinyChats(21)),
    ]);
    const short = ['--steps', '1', '--grid-every', '0', '--recipe', 'llama', '--batch-size', '1'];
    const first = await trainBare(t, {
      backendOf: wasm,
      args: ['--init-from', model, '--data', chats, ...short],
    });
    const privately = (from: string, data: string): Promise<PreparedRun> =>
      prepared(['--init-from', from, '--data', data, '--epsilon', '8', ...short]);
    await assert.rejects(privately(first.directory, moved), {
      message: /trained on the same data, without privacy/,
    });
    await privately(first.directory, others);
    const second = await trainBare(t, {
      backendOf: wasm,
      args: ['--init-from', first.directory, '--data', others, ...short],
    });
    await assert.rejects(privately(second.directory, chats), {
      message: /goes back to .*, which was trained on the same data/,
    });
  });

  test('refuses initial weights trained on the same table, even reformatted or extended', async (t) => {
    const folder = await folderOf(t);
    const table = (rows: number, first = 0): string =>
      [
        'age,weight',
        ...Array.from(
          { length: rows },
          (_, row) => `${20 + ((first + row * 7) % 60)},${50 + (row % 47)}`,
        ),
        '',
      ].join('\n');
    await writeFiles(folder, {
      'all.csv': table(600),
      'split/train.csv': table(600),
      'split/test.csv': table(9),
      'new.csv': table(600, 1),
    });
    const data = join(folder, 'all.csv');
    const short = ['--recipe', 'numbers', '--steps', '1'];
    const { directory } = await trainBare(t, {
      backendOf: wasm,
      args: ['--data', data, '--hold-out', '0.1', ...short],
    });
    const privately = (from: string, ...args: string[]): Promise<PreparedRun> =>
      prepared(['--init-from', join(directory, from), '--epsilon', '10', ...short, ...args]);
    const refused = (from: string, ...args: string[]) =>
      assert.rejects(privately(from, ...args), { message: /trained on the same data/ });
    await refused('', '--data', data);
    await refused('', '--data', data, '--target', 'age', '--hold-out', '0.2');
    await refused('', '--data', join(folder, 'split'));
    await refused(
      join('checkpoints', (await readdir(join(directory, 'checkpoints'))).at(-1)!),
      '--data',
      data,
    );
    await refused('model/predictor/model.json', '--data', data);
    await writeFile(data, table(650));
    await refused('', '--data', data);
    await privately('', '--data', join(folder, 'new.csv'));
  });
});
