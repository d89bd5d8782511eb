/**
 * The runs in test/fixtures/stored-runs, with what a user would type to open each. Real releases
 * wrote them, and `about.lockstepVersion` in config.json says which. They are never edited.
 */
import { chmod, cp, readdir, readFile, writeFile } from 'node:fs/promises';
import { join, relative, sep } from 'node:path';
import type { TestContext } from 'node:test';
import { unzipSync } from 'fflate';
import { writeFiles } from '../../packages/data/src/testing.ts';
import { writeTinyLlama } from '../../packages/models/src/families/llama/testing.ts';
import { oddPairs, spreadsheet } from '../fixtures/grouped-data.ts';
import { root, temporaryDirectory } from '../support/harness.ts';
import { cacheIn } from '../support/here.ts';
import { dialects, useObjectStore } from '../support/object-store.ts';
import { mayRunUncompiled } from '../support/uncompiled.ts';
import { releases } from './releases.ts';

export const stored = join(root, 'test/fixtures/stored-runs');

export interface StoredRun {
  /** The step of its newest whole checkpoint. */
  readonly step: number;
  /**
   * The command that shows what the model computes. A recipe that neither generates nor predicts has
   * only its export, and a run without a checkpoint has nothing.
   */
  readonly command?: 'sample' | 'predict' | 'export';
  /** Its recipe file, from `stored`. */
  readonly recipe?: string;
  /** Its data, from `stored`, or a function that writes it into a folder and returns its path. */
  readonly data?: string | ((folder: string) => Promise<string>);
  /** Why its next steps have other losses than in the release that recorded them. */
  readonly differs?: string;
  /** The flags of a new run that starts from it with `--init-from`, besides those of the files. */
  readonly fineTuning?: string;
  /** It is the content of a bucket. */
  readonly isMirror?: boolean;
  /** It has adapted the tiny Llama, at this path. */
  readonly base?: string;
  readonly isUncompiled?: boolean;
}

const written = (name: string, content: string) => async (folder: string) => {
  await writeFile(join(folder, name), content);
  return join(folder, name);
};

/** The folders have groups, test lists, a copied folder, an .m4a file and thumbnails. */
const zipped = (kind: string) => async (folder: string) => {
  await writeFiles(folder, unzipSync(await readFile(join(stored, 'sample-files/data.zip'))));
  return join(folder, kind);
};

const moments = (recipe: string, data: NonNullable<StoredRun['data']>): StoredRun => ({
  step: 2,
  command: 'export',
  recipe: `sample-files/${recipe}.mjs`,
  data,
});

const onJit = (name: string): StoredRun => ({
  step: 3,
  command: 'sample',
  recipe: `jit/${name}.mjs`,
  data: 'data',
});

const readsAnew = 'its data is read by corrected rules';
const hasNewSalt = 'its noise has another salt';
const tinyGan = { command: 'sample', recipe: 'recipe.mjs', data: 'data' } as const;
const sheet = written('sheet.csv', spreadsheet);
const orchards = 'inputs/orchards.csv';
const stripes = 'inputs/stripes.npy';
const formerTable = '--recipe table --set width=4 --set bins=6';
const soil = '--recipe numbers --target soil --set width=4';

/** By folder. The runs of `fit` are in fit-runs.test.ts. */
export const storedRuns: Readonly<Record<string, StoredRun>> = {
  'format-1': { ...tinyGan, step: 155 },
  'format-2': { ...tinyGan, step: 158 },
  importing: { step: 0, recipe: 'importing.mjs', data: 'data' },
  'built-in-1': { step: 0 },
  'built-in-2': { step: 0 },
  frozen: { step: 3, command: 'sample', recipe: '../frozen.mjs' },
  table: {
    step: 4,
    command: 'predict',
    data: 'table.csv',
    differs: 'its latest rows are now held out',
    fineTuning: '--recipe numbers --set width=4',
  },
  pictures: {
    step: 3,
    command: 'sample',
    data: stripes,
    fineTuning: '--recipe pictures --fields image=stripes --set width=4',
  },
  'former-table': { step: 4, command: 'sample', data: orchards, fineTuning: formerTable },
  'private/0.7.2': {
    step: 2,
    command: 'sample',
    data: orchards,
    differs: hasNewSalt,
    fineTuning: formerTable,
  },
  'private/0.18.0': {
    step: 4,
    command: 'predict',
    data: orchards,
    differs: hasNewSalt,
    fineTuning: soil,
  },
  'before-groups/numbers': { step: 2, command: 'predict', data: sheet, differs: readsAnew },
  'before-groups/table': { step: 2, command: 'sample', data: sheet, differs: readsAnew },
  'before-groups/dpo': {
    step: 2,
    command: 'sample',
    data: written('pairs.jsonl', oddPairs),
    base: '/lockstep/before-groups/model',
    differs: readsAnew,
  },
  ...Object.fromEntries(
    ['images', 'sound', 'music', 'video'].flatMap((kind) => [
      [`sample-files/${kind}`, { ...moments(kind, zipped(kind)), differs: readsAnew }],
      [`before-specs/${kind}`, moments(kind, zipped(kind))],
    ]),
  ),
  'before-specs/arrays': moments('images', 'data'),
  'before-specs/text': moments('text', 'before-specs/texts'),
  'before-specs/table': moments('table', 'table.csv'),
  'conv-gan': {
    step: 3,
    command: 'sample',
    data: stripes,
    fineTuning: '--recipe conv-gan --set width=1',
  },
  numbers: { step: 4, command: 'predict', data: orchards, fineTuning: soil },
  'jit/compiled': onJit('compiled'),
  'jit/wasm-kernels': onJit('wasm-kernels'),
  'jit/uncompiled': { ...onJit('uncompiled'), isUncompiled: true },
  'jit/faults': { ...onJit('faults'), differs: 'its layer and its gradient were wrong' },
  'inner-layer': {
    step: 3,
    command: 'sample',
    recipe: 'inputs/inner-layer.mjs',
    data: 'data',
    differs: 'its inner layers were zeros, and are now initialized',
    fineTuning: '',
  },
  'windows-1252': {
    step: 4,
    command: 'predict',
    data: 'inputs/windows-1252.csv',
    fineTuning: '--recipe numbers --target Küche --set width=4 --encoding windows-1252',
  },
  'mirrors/0.9.0': { ...tinyGan, step: 3, isMirror: true, fineTuning: '' },
  'mirrors/0.18.0': { ...tinyGan, step: 3, isMirror: true, fineTuning: '' },
  ...Object.fromEntries(
    releases.map(({ version }) => [
      `releases/${version}`,
      { ...moments('images', zipped('images')), step: 3 },
    ]),
  ),
};

export interface Inputs {
  /** A folder that is deleted after the test. */
  readonly scratch: string;
  /** The flags that say where its recipe and its data are now. Either may be empty. */
  readonly recipe: readonly string[];
  readonly data: readonly string[];
}

export interface Copy extends Inputs {
  readonly directory: string;
}

/** Provides the recipe and the data of a stored run. */
export async function inputsOf(t: TestContext, name: string): Promise<Inputs> {
  const { recipe, data, isUncompiled } = storedRuns[name]!;
  const scratch = await temporaryDirectory(t);
  cacheIn(t, scratch);
  if (isUncompiled === true) mayRunUncompiled(t);
  const path = typeof data === 'string' ? join(stored, data) : await data?.(scratch);
  return {
    scratch,
    recipe: recipe === undefined ? [] : ['--recipe', join(stored, recipe)],
    data: path === undefined ? [] : ['--data', path],
  };
}

/** Copies a stored run, and gives it what git does not keep. */
export async function copyOf(t: TestContext, name: string): Promise<Copy> {
  const inputs = await inputsOf(t, name);
  const directory = join(inputs.scratch, 'run');
  await cp(join(stored, name), directory, { recursive: true });
  if (name.startsWith('private/')) await chmod(join(directory, 'privacy-secret'), 0o600);
  const { base } = storedRuns[name]!;
  if (base !== undefined) {
    // `sample` has no flag for a base that has moved.
    const model = JSON.stringify(await writeTinyLlama(join(inputs.scratch, 'model'))).slice(1, -1);
    const config = join(directory, 'config.json');
    await writeFile(config, (await readFile(config, 'utf8')).replaceAll(base, model));
  }
  return { ...inputs, directory };
}

/** The content of every file below a folder, by its path with slashes. */
export async function filesIn(folder: string): Promise<Map<string, Buffer>> {
  const files = new Map<string, Buffer>();
  for (const entry of await readdir(folder, { recursive: true, withFileTypes: true })) {
    const path = join(entry.parentPath, entry.name);
    if (entry.isFile())
      files.set(relative(folder, path).replaceAll(sep, '/'), await readFile(path));
  }
  return files;
}

export interface Resumption {
  readonly directory: string;
  readonly args: readonly string[];
  /** The step at which it ends. */
  readonly lastStep: number;
  /** For a mirror: the bucket's objects, by key. */
  readonly objects?: ReadonlyMap<string, Buffer>;
}

/**
 * Prepares the command that trains a stored run for two more steps, or a private one to the end of
 * its budget. A mirror is put into a bucket, and its run directory does not exist yet.
 */
export async function prepareResume(t: TestContext, name: string): Promise<Resumption> {
  const { step, isMirror } = storedRuns[name]!;
  const { scratch, directory, recipe, data } = await copyOf(t, name);
  const lastStep = name.startsWith('private/') ? 40 : step + 2;
  const args = ['--resume', ...recipe, ...data, '--steps', String(lastStep)];
  if (isMirror !== true) {
    await keepSchedule(join(directory, 'config.json'), lastStep);
    return { directory, args, lastStep };
  }
  const { url, objects } = await useObjectStore(t, dialects[0]!);
  for (const [path, bytes] of await filesIn(directory)) objects.set(`run/${path}`, bytes);
  args.push('--mirror-to', url, '--backend', 'wasm');
  return { directory: join(scratch, 'restored'), args, lastStep, objects };
}

/**
 * Makes a run longer than its schedule, as earlier releases did on a resume. So the further steps have the
 * rates with which those have trained them.
 */
async function keepSchedule(path: string, steps: number): Promise<void> {
  const config = JSON.parse(await readFile(path, 'utf8')) as Record<string, number | undefined>;
  if (config['scheduleSteps'] === undefined || config['steps']! >= steps) return;
  await writeFile(path, JSON.stringify({ plannedSteps: config['steps'], ...config, steps }));
}
