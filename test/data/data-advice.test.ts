/**
 * What a refusal or a warning about data advises is taken out of its message and followed. It must
 * lead to the right samples.
 */
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { test } from 'node:test';
import { zipSync } from 'fflate';
import { PNG } from 'pngjs';
import { checkFields, loadDataset } from '@lockstep/data';
import { LockstepError, silentLogger } from '@lockstep/shared';
import { parseCommandLine } from '../../packages/coordinator/src/options/command-line.ts';
import { resolveOptions } from '../../packages/coordinator/src/options/resolve-options.ts';
import { planModel } from '../../packages/coordinator/src/planning/plan-run.ts';
import { idx, npy, said, writeFiles } from '../../packages/data/src/testing.ts';
import { root, temporaryDirectory } from '../support/harness.ts';
import { cacheIn } from '../support/here.ts';

/**
 * Opens the data as training does. `outcome`: the recipe, the samples of both splits, and the
 * classes, the target or the captions.
 */
async function opened(
  args: readonly string[],
  needsTestSplit = false,
): Promise<{ outcome: string; log: string }> {
  const options = resolveOptions(await parseCommandLine(args), undefined);
  const { model, located } = await planModel(options, { devices: 'cpu', log: silentLogger });
  const { request } = located;
  const dataset = await loadDataset(request);
  checkFields(model.recipe, dataset);
  dataset.computeSha256();
  const heldOut = await loadDataset({ ...request, split: 'test' }).catch((error: Error) =>
    needsTestSplit ? Promise.reject(error) : undefined,
  );
  const learned = dataset.fields.flatMap(({ name, names = [], isTarget }) =>
    isTarget ? [name] : name === 'label' || name === 'caption' ? names.filter(Boolean) : [],
  );
  return {
    outcome: [model.recipe.name, `${dataset.count}+${heldOut?.count ?? 0}`, ...learned].join(' '),
    log: said(dataset),
  };
}

const png = PNG.sync.write(new PNG({ width: 4, height: 4 }));
const images = (...names: string[]) =>
  Object.fromEntries(
    names.map((name, index) => [`${name}.png`, Buffer.concat([png, Buffer.alloc(index)])]),
  );
const zip = (files: Readonly<Record<string, string | Uint8Array>>) =>
  zipSync(
    Object.fromEntries(
      Object.entries(files).map(([name, content]) => [name, Buffer.from(content)]),
    ),
  );
const rows = (names: string, cellsOf: (row: number) => string, count = 20): string =>
  [names, ...Array.from({ length: count }, (_, row) => cellsOf(row))].join('\n');
const homes = (count = 20): string =>
  rows('area,price', (row) => `${row * 2.5},${row * 7.5}`, count);
const story = 'Once upon a time. '.repeat(40);
const digits = (count: number) => idx([count, 28, 28], new Uint8Array(count * 784));
const points = (count: number) =>
  zip({ 'x.npy': npy('<f4', [count, 2], new Float32Array(2 * count)) });

interface Case {
  readonly files: Parameters<typeof writeFiles>[1];
  /** The file that `--data` names, if not the folder. */
  readonly data?: string;
  readonly args?: readonly string[];
  readonly needsTestSplit?: boolean;
  /** Matches the sentence of the log that advises, if the data is not refused. */
  readonly sentence?: RegExp;
  /**
   * What a person would put in place of words such as COLUMN. Options with other such words are not
   * followed.
   */
  readonly fill?: Readonly<Record<string, string>>;
  /** The outcome of each option in the message, in their order. */
  readonly outcomes: readonly string[];
  /**
   * A command of the shell in the message, the file that it writes, and the outcome for that file.
   */
  readonly command?: readonly [command: RegExp, written: string, outcome: string];
}

const cases: Readonly<Record<string, Case>> = {
  'folders within folders': {
    files: images('train/cats/big/1', 'train/cats/small/2', 'train/dogs/big/3', 'test/cats/big/4'),
    outcomes: [
      'pictures 3+1 cats dogs',
      'pictures 3+1 cats/big cats/small dogs/big',
      'pictures 3+1',
      'pictures 2+1 big small',
    ],
  },
  'folders within folders, and a table': {
    files: {
      ...images('p1/s1/a', 'p2/s1/b'),
      'a.csv': 'path,age,ill\np1/s1/a.png,5,no\np2/s1/b.png,7,yes',
    },
    fill: { COLUMN: 'ill' },
    outcomes: [
      'pictures 2+0 p1 p2',
      'pictures 2+0 p1/s1 p2/s1',
      'pictures 2+0',
      'pictures 2+0 no yes',
      'pictures 1+0',
    ],
  },
  'images beside classes': {
    files: images('1', 'cats/2', 'dogs/3'),
    outcomes: ['pictures 2+0 cats dogs', 'pictures 3+0'],
  },
  'splits within folders': {
    files: images('cats/train/1', 'cats/test/2', 'dogs/train/3', 'dogs/test/4'),
    outcomes: ['pictures 1+1', 'pictures 2+2 cats dogs'],
  },
  'two folders for a split': {
    files: images('train/1', 'training/2', 'test/3'),
    outcomes: ['pictures 1+1', 'pictures 3+0 test train training'],
  },
  'a class called train': {
    files: images('bus/1', 'train/2'),
    sentence: /If it holds a split.*?\(/,
    outcomes: ['pictures 1+0'],
  },
  'a damaged image': {
    files: { ...images('1'), "it's, broken.png": '' },
    outcomes: ['pictures 1+0'],
  },
  'damaged images in both splits of an archive': {
    files: {
      'a.zip': zip({
        ...images('pets/train/1', 'pets/test/2'),
        'pets/train/3.png': '',
        'pets/train/13.png': 'x',
      }),
    },
    outcomes: ['pictures 1+1'],
  },
  masks: { files: images('1', '1_mask'), sentence: /Not samples.*/, outcomes: ['pictures 2+0'] },
  'captions of other images': {
    files: { ...images('1'), 'metadata.csv': 'file_name,text\n7.png,a cat' },
    outcomes: ['pictures 1+0'],
  },
  'a table that is not used': {
    files: {
      ...images('1', '2', '3'),
      'train.csv': 'file,a,b\n1.png,cat,red\n2.png,dog,red',
      'test.csv': 'file,a,b\n3.png,cat,red',
    },
    sentence: /Not used.*/,
    fill: { 'FILE:COLUMN': 'train.csv:a' },
    outcomes: ['pictures 2+1 cat dog', 'pictures 2+1 cat dog'],
  },
  'lists that are not used': {
    files: { ...images('1', '2', '3'), 'a.txt': '1.png\n2.png', 'b.txt': '3.png' },
    sentence: /Not used.*/,
    fill: { 'train=FILE,test=FILE': 'train=a.txt,test=b.txt' },
    outcomes: ['pictures 2+1'],
  },
  'images without a test split': {
    files: images('a/1', 'a/2', 'a/3', 'a/4', 'a/5', 'a/6', 'a/7', 'a/8', 'a/9', 'b/10'),
    args: ['--labels', 'none'],
    needsTestSplit: true,
    fill: { 'test=FOLDER': 'test=b' },
    outcomes: ['pictures 9+1', 'pictures 9+1'],
  },
  'several tables': {
    files: { 'day.csv': homes(), 'hour.csv': homes(30) },
    outcomes: ['numbers 20+0 price'],
  },
  'several tables in an archive': {
    files: { 'a.zip': zip({ 'day.csv': homes(), 'hour.csv': homes(30) }) },
    outcomes: ['numbers 20+0 price'],
  },
  'tables in several folders': {
    files: { 'a/day.csv': homes(), 'b/hour.csv': homes(30) },
    outcomes: ['numbers 20+0 price'],
  },
  'several archives': {
    files: { 'a.zip': zip({ 'a.csv': homes() }), 'train.zip': zip({ 'b.csv': homes(30) }) },
    outcomes: ['numbers 30+0 price'],
  },
  'several archives in an archive': {
    files: {
      'all.zip': zip({
        'a.zip': zip({ 'a.csv': homes() }),
        'train.zip': zip({ 'b.csv': homes(30) }),
      }),
    },
    data: 'all.zip',
    outcomes: ['numbers 30+0 price'],
  },
  'several sets of IDX files': {
    files: {
      'emnist-digits-train-images-idx3-ubyte': digits(2),
      'emnist-letters-train-images-idx3-ubyte': digits(3),
    },
    outcomes: ['conv-gan 2+0'],
  },
  'several .npz files': {
    files: { 'a.npz': points(2), 'b.npz': points(3) },
    outcomes: ['points 2+0'],
  },
  'several .npz files for a split': {
    files: { 'train-1.npz': points(2), 'train-2.npz': points(3) },
    outcomes: ['points 3+0'],
  },
  'several tables in text': {
    files: { 'a.dat': homes(), 'b.dat': homes(30) },
    outcomes: ['numbers 30+0 price'],
  },
  'text beside a format that is not read': {
    files: { 'a.txt': story, 'a.h5': new Uint8Array(999) },
    outcomes: ['gpt 10+1'],
  },
  'classes in the first column': {
    files: {
      'a.csv': rows('my kind,a,b,c', (row) => `${row % 2},${row / 2},${row / 4},${row / 8}`),
    },
    sentence: /The column .* holds classes.*/,
    outcomes: ['numbers 20+0 my_kind'],
  },
  'squares of numbers that are no images': {
    files: {
      'x.npy': npy('<f4', [2, 4, 4], new Float32Array(32)),
      'label.npy': npy('<i4', [2], Int32Array.of(0, 1)),
    },
    outcomes: ['numbers 2+0'],
  },
  'images under another name, for a recipe file': {
    files: { 'x.npy': npy('|u1', [2, 4, 4, 3], new Uint8Array(96)) },
    args: ['--recipe', join(root, 'examples/picture-classifier.mjs')],
    fill: { 'image=NAME': 'image=x' },
    outcomes: ['picture-classifier 2+0'],
  },
  'labels in rows, under another name': {
    files: {
      'images.npy': npy('|u1', [2, 8, 8], new Uint8Array(128)),
      'kinds.npy': npy('|u1', [2, 1], Uint8Array.of(0, 2)),
    },
    args: ['--recipe', 'classifier'],
    outcomes: ['classifier 2+0 0 2'],
  },
  'a table without a test split': {
    files: { 'a.csv': homes() },
    data: 'a.csv',
    needsTestSplit: true,
    outcomes: ['numbers 18+2 price'],
  },
  'a test split without the target': {
    files: { 'train.csv': homes(), 'test.csv': 'area\n3.5' },
    needsTestSplit: true,
    outcomes: ['numbers 18+2 price'],
  },
  'numbers of two countries': {
    files: { 'a.csv': rows('area;price', (row) => `1.${100 + 3 * row};2.${100 + 7 * row}`) },
    outcomes: ['numbers 20+0 price', 'numbers 20+0 price'],
  },
  'nothing but an identifier to learn from': {
    files: { 'a.csv': rows('my id,price', (row) => `${row * 3},${row * 7.5}`) },
    outcomes: ['numbers 20+0 price'],
  },
  'a target that is the same in every row': {
    files: { 'a.csv': rows('area,kind,price', (row) => `${row / 2},flat,${row * 7.5}`) },
    args: ['--target', 'kind'],
    fill: { COLUMN: 'price' },
    outcomes: ['numbers 20+0 price'],
  },
  'a target of few numbers': {
    files: { 'a.csv': rows('area,my mark', (row) => `${row / 2},${row % 3}`) },
    sentence: /The target.*/,
    fill: { COLUMN: 'area' },
    outcomes: ['numbers 20+0 area', 'numbers 20+0 my_mark'],
  },
  'a table of texts with other columns': {
    files: {
      'a.csv': rows('review,points,price', (row) => `${story}${row},${row / 2},${row * 7.5}`, 4),
    },
    sentence: /Fields that.*/,
    fill: { 'tokens=NAME': 'tokens=review', COLUMN: 'price' },
    outcomes: ['gpt 40+5', 'numbers 4+0 price'],
  },
  'a table without a column of texts': {
    files: { 'a.csv': rows('text one,text two,stars', () => `${story},${story}${story},5`, 2) },
    data: 'a.csv',
    args: ['--recipe', 'gpt'],
    outcomes: ['gpt 40+4'],
  },
  'objects without a text': {
    files: { 'a.jsonl': JSON.stringify({ 'first part': story, rest: story }) },
    data: 'a.jsonl',
    outcomes: ['gpt 10+1'],
    command: [/jq .*/, 'texts.jsonl', 'gpt 20+2'],
  },
  'a list within JSON': {
    files: { 'a b.json': JSON.stringify({ data: [{ text: story }] }) },
    data: 'a b.json',
    outcomes: [],
    command: [/jq .*/, 'lines.jsonl', 'gpt 10+1'],
  },
  'a text of Windows': {
    files: { 'a b.txt': Buffer.from(`Café. ${story}`, 'latin1') },
    outcomes: ['gpt 10+1'],
  },
  'zero bytes in a table': {
    files: { 'a.csv': `${homes()}\0` },
    data: 'a.csv',
    outcomes: [],
    command: [/tr .*/, 'cleaned.csv', 'numbers 20+0 price'],
  },
  'texts beside the splits': {
    files: { 'train.txt': story, 'test.txt': story, 'more.txt': story },
    sentence: /Beside the splits.*/,
    outcomes: ['gpt 30+3'],
  },
  'text for a recipe of images': {
    files: { 'a.txt': story },
    data: 'a.txt',
    args: ['--recipe', 'gan'],
    outcomes: ['gpt 10+1'],
  },
};

/** The options in a message that have a value, each as the two words that a shell makes of it. */
function optionsIn(message: string, fill: Case['fill'] = {}): string[][] {
  const options = [
    ...message
      .replace(/'npx .*?'/, '')
      .matchAll(/(--[a-z-]+) ((?:'[^']*'|\\')+|[^\s']*[^\s'.,;)])/g),
  ];
  const unquoted = (word: string): string => word.replaceAll(/'([^']*)'|\\(')/g, '$1$2');
  return options
    .map(([, flag, value]) => [flag!, fill[value!] ?? unquoted(value!)])
    .filter(([, value]) => !/^(a|more|one|takes)$|(^|[=:])[A-Z]{4,}/.test(value!));
}

for (const [
  name,
  { files, data = '', args = [], needsTestSplit, sentence, fill, outcomes, command },
] of Object.entries(cases))
  test(
    `the advice for ${name} works`,
    { skip: process.platform === 'win32' && 'the advice is quoted for PowerShell there' },
    async (t) => {
      const directory = await temporaryDirectory(t);
      cacheIn(t, await temporaryDirectory(t));
      await writeFiles(directory, files);
      const flags = ['--data', join(directory, data), ...args];
      const message = await opened(flags, needsTestSplit).then(
        ({ log }) => sentence?.exec(log)?.[0] ?? assert.fail(`No advice in: ${log}`),
        (error: Error) =>
          error instanceof LockstepError && sentence === undefined
            ? error.message
            : Promise.reject(error),
      );
      const followed: string[] = [];
      for (const option of optionsIn(message, fill)) {
        const others = flags.filter((_, index) => flags[index - (index % 2)] !== option[0]);
        followed.push(
          await opened([...others, ...option], needsTestSplit).then(
            ({ outcome }) => outcome,
            String,
          ),
        );
      }
      assert.deepEqual(followed, outcomes, `${message}\n${followed.join('\n')}`);
      if (command === undefined) return;
      const line = command[0].exec(message)![0];
      if (spawnSync('sh', ['-c', `command -v ${line.split(' ')[0]}`]).status !== 0)
        return t.skip(`${line.split(' ')[0]} is not installed`);
      execFileSync('sh', ['-c', line], { cwd: directory });
      assert.equal((await opened(['--data', join(directory, command[1])])).outcome, command[2]);
    },
  );
