/**
 * The rooms of the packages (folders of `src`) lie on floors: each imports only from those below
 * it. Type imports count, so that a room can be read without knowing what uses it. The entries
 * (`main`, `index`) are above them all.
 */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { portablePath } from '@lockstep/shared';
import { kindsOfData } from './kinds-of-data.ts';

const packages = fileURLToPath(new URL('../../packages', import.meta.url));

/** Rooms of each package, from the top floor down; its README says what is in each. */
const rooms: Readonly<Record<string, readonly string[]>> = {
  coordinator: [
    'fit',
    'commands',
    'session',
    'reporting',
    'planning',
    'machine',
    'storage',
    'migrate',
    'training',
    'options',
  ],
  worker: ['backend', 'team', 'wire', 'compute', 'mesh', 'networks', 'metrics', 'core', 'options'],
  outputs: [
    'export',
    'translation',
    'predict',
    'tiles',
    'image',
    'text',
    'chat',
    'table',
    'music',
    'sound',
    'video',
    'media',
    'scores',
    'common',
  ],
  tensorflow: [
    'installer',
    'onnx',
    'load',
    'webgpu',
    'cuda',
    'jit',
    'native',
    'wasm',
    'recording',
    'repairs',
    'backend',
  ],
  compiler: ['gpu', 'passes', 'targets', 'ir', 'operators', 'graph'],
  models: ['export', 'recipes', 'bases', 'hub', 'formats', 'families', 'layers', 'inference'],
  data: [
    'inputs',
    'tables',
    'chats',
    'pairs',
    'loading',
    'archives',
    'text',
    'media',
    'images',
    'labels',
    'layouts',
    'rows',
    'pixels',
    'arrays',
    'specs',
    'common',
  ],
  shared: ['protocol', 'text', 'optimizer', 'recipe', 'disk', 'numbers', 'machine', 'program'],
};
/** The rooms within the coordinator's `fit/`, likewise. */
const roomsOfFit = ['loop', 'inference', 'journal', 'trainer', 'checks', 'pool', 'copy', 'script'];
const programs = ['coordinator', 'worker'];

interface Import {
  readonly from: string;
  readonly to: string;
}

/**
 * Source files of a package, relative to its `src`. Tests, and files only for tests, are left out:
 * they may import from anywhere.
 */
function sourcesOf(name: string): string[] {
  const files = readdirSync(join(packages, name, 'src'), { recursive: true, encoding: 'utf8' });
  return files
    .map(portablePath)
    .filter((file) => file.endsWith('.ts') && !/\.test\.ts$|(^|\/)testing(\/|\.ts$)/.test(file));
}

/** Imports within a package, type imports included. */
function importsOf(name: string): Import[] {
  return sourcesOf(name).flatMap((from) => {
    const source = readFileSync(join(packages, name, 'src', from), 'utf8');
    const paths = [...source.matchAll(/(?:\bfrom|\bimport\(?)\s*'(\.[^']+)'/g)].map(
      (match) => match[1]!,
    );
    return paths.map((path) => ({ from, to: portablePath(join(dirname(from), path)) }));
  });
}

/** Imports within a room of the coordinator, by paths below that room. */
function importsWithin(room: string): Import[] {
  const below = (file: string): string => file.slice(room.length + 1);
  return importsOf('coordinator')
    .filter(({ from, to }) => roomOf(from) === room && roomOf(to) === room)
    .map(({ from, to }) => ({ from: below(from), to: below(to) }));
}

let importsOfAll: Import[] | undefined;

/** Imports within and between packages, by paths below `packages/`. */
function allImports(): Import[] {
  if (importsOfAll !== undefined) return importsOfAll;
  const entries = new Map(
    Object.keys(rooms).flatMap((name) => {
      const { exports = {} } = JSON.parse(
        readFileSync(join(packages, name, 'package.json'), 'utf8'),
      ) as { exports?: Record<string, { source?: string }> };
      return Object.entries(exports).map(([path, { source = '' }]) => [
        `@lockstep/${name}${path.slice(1)}`,
        name + source.slice(1),
      ]);
    }),
  );
  return (importsOfAll = Object.keys(rooms).flatMap((name) =>
    sourcesOf(name).flatMap((file) => {
      const from = `${name}/src/${file}`;
      const source = readFileSync(join(packages, from), 'utf8');
      return [...source.matchAll(/(?:\bfrom|\bimport\(?)\s*'((?:\.|@lockstep)[^']+)'/g)].map(
        ([, path]) => ({
          from,
          to: entries.get(path!) ?? portablePath(join(dirname(from), path!)),
        }),
      );
    }),
  ));
}

/** Whether a file has no code of its own. */
const listsExports = (file: string): boolean =>
  !/^(import|(export )?(async )?(const|function)) /m.test(
    readFileSync(join(packages, file), 'utf8'),
  );

/** The list of the readers names the kinds of data, which lie above the room of their interface. */
const listOfReaders = 'loading/readers.ts';

const isEntry = (file: string): boolean => !file.includes('/');
const roomOf = (file: string): string => file.split('/')[0]!;

/** Imports that break the rule: from a room that is not below, or from an entry. */
function upward(floors: readonly string[], imports: readonly Import[]): Import[] {
  const floorOf = (file: string): number => (isEntry(file) ? -1 : floors.indexOf(roomOf(file)));
  return imports.filter(
    ({ from, to }) => roomOf(from) !== roomOf(to) && floorOf(to) <= floorOf(from),
  );
}

const shown = (imports: readonly Import[]): string =>
  imports.map(({ from, to }) => `${from} imports ${to}`).join('; ');

const isGuess = (file: string): boolean => /(^|\/)infer-[^/]+$/.test(file);

/**
 * The files that join a kind's guesses and its reader, and those that read what a trained model is
 * asked about, of which no spec knows.
 */
const joinsGuesses = /(^|\/)reader\.ts$|^loading\/readers\/|^inputs\/|^pairs\/load-test-pairs/;

/** Imports by which a reader reaches a guess. */
const guessesReached = (imports: readonly Import[]): Import[] =>
  imports.filter(({ from, to }) => {
    if (isEntry(from)) return false;
    const mayGuess = isGuess(from) || joinsGuesses.test(from);
    return isGuess(to) && !mayGuess;
  });

describe('import layering', () => {
  for (const [name, floors] of Object.entries(rooms)) {
    test(`${name}: every folder imports only from lower layers`, () => {
      const imports = importsOf(name).filter(({ to }) => !to.startsWith('..'));
      assert.ok(imports.length > 20, 'imports were found');
      const found = [
        ...new Set(
          sourcesOf(name)
            .filter((file) => !isEntry(file))
            .map(roomOf),
        ),
      ];
      assert.deepEqual(found.toSorted(), floors.toSorted(), 'rooms');
      const between = imports.filter(({ from }) => !isEntry(from) && from !== listOfReaders);
      assert.equal(shown(upward(floors, between)), '');
    });
  }

  test('the migrations have one entry, and no other source names a release', () => {
    const intruders = importsOf('coordinator').filter(
      ({ from, to }) =>
        roomOf(to) === 'migrate' && roomOf(from) !== 'migrate' && to !== 'migrate/index.ts',
    );
    assert.equal(shown(intruders), '');
    const naming = Object.keys(rooms)
      .flatMap((name) => sourcesOf(name).map((file) => `${name}/src/${file}`))
      .filter((file) => !file.startsWith('coordinator/src/migrate/'))
      .filter((file) =>
        /(?<![\d.])0\.[1-9]\d?\.\d(?![\d]|\.\d)/.test(readFileSync(join(packages, file), 'utf8')),
      );
    assert.deepEqual(naming, []);
  });

  test('every folder of fit/ imports only from lower layers', () => {
    const imports = importsWithin('fit');
    const found = new Set(
      imports
        .map(({ to }) => to)
        .filter((to) => !isEntry(to))
        .map(roomOf),
    );
    assert.deepEqual(found, new Set(roomsOfFit));
    assert.equal(
      shown(
        upward(
          roomsOfFit,
          imports.filter(({ from }) => !isEntry(from)),
        ),
      ),
      '',
    );
  });

  for (const room of ['start', 'placement'])
    test(`no other folder of planning/ imports from ${room}/`, () => {
      const entering = importsWithin('planning').filter(
        ({ from, to }) => roomOf(to) === room && roomOf(from) !== room,
      );
      assert.ok(entering.length > 0, 'imports were found');
      assert.equal(shown(entering.filter(({ from }) => !isEntry(from))), '');
    });

  test('no stage of planning/ imports another', () => {
    const imports = importsOf('coordinator').filter(({ from }) => roomOf(from) === 'planning');
    const ofStages = imports.filter(({ to }) => to.startsWith('planning/stages/'));
    assert.deepEqual([...new Set(ofStages.map(({ from }) => from))], ['planning/plan-run.ts']);
  });

  test('training loads no code that exports or predicts', () => {
    const isForTrained = (file: string): boolean => ['export', 'predict'].includes(roomOf(file));
    const fromEntries = importsOf('outputs').filter(
      ({ from }) => isEntry(from) && from !== 'predict.ts',
    );
    assert.equal(shown(fromEntries.filter(({ to }) => isForTrained(to))), '');
    const importers = programs.flatMap((name) =>
      sourcesOf(name)
        .filter((file) =>
          /'@lockstep\/outputs\/(export|predict)'/.test(
            readFileSync(join(packages, name, 'src', file), 'utf8'),
          ),
        )
        .map((file) => `${name}/${roomOf(file)}`),
    );
    assert.deepEqual(new Set(importers), new Set(['coordinator/commands', 'coordinator/index.ts']));
  });

  for (const [kind, { folders, importers }] of Object.entries(kindsOfData))
    test(`only the listed files import the code for ${kind}`, () => {
      const isOwn = (file: string): boolean => folders.some((folder) => file.startsWith(folder));
      const found = allImports()
        .filter(({ from, to }) => isOwn(to) && !isOwn(from))
        .map(({ from }) => from)
        .filter((from) => !listsExports(from));
      assert.deepEqual([...new Set(found)].toSorted(), importers);
    });

  test('no source imports the whole of the package data', () => {
    assert.equal(shown(allImports().filter(({ to }) => to === 'data/src/index.ts')), '');
  });

  test('a worker computes the features of images without the package data', () => {
    const reached = new Set(['outputs/src/image/quality-features.ts']);
    for (const file of reached)
      for (const { from, to } of allImports()) if (from === file) reached.add(to);
    assert.ok(reached.size > 3, 'imports were found');
    assert.deepEqual(
      [...reached].filter((file) => file.startsWith('data/')),
      [],
    );
  });

  test('data readers import no inference', () => {
    const imports = importsOf('data');
    assert.ok(imports.filter(({ to }) => isGuess(to)).length > 20, 'guesses were found');
    assert.equal(shown(guessesReached(imports)), '');
    const wrong = [{ from: 'layouts/layout.ts', to: 'layouts/infer-labels.ts' }];
    assert.deepEqual(guessesReached(wrong), wrong);
  });

  test('the checker reports an import from a higher layer', () => {
    const imports = [
      { from: 'a/x.ts', to: 'b/x.ts' },
      { from: 'a/x.ts', to: 'a/deep/y.ts' },
      { from: 'b/x.ts', to: 'a/x.ts' },
      { from: 'b/x.ts', to: 'main.ts' },
    ];
    assert.equal(
      shown(upward(['a', 'b'], imports)),
      'b/x.ts imports a/x.ts; b/x.ts imports main.ts',
    );
  });

  test('modules that locate package files lie one folder deep, as bundles do', () => {
    for (const name of Object.keys(rooms).filter((each) => each !== 'tensorflow')) {
      const finding = sourcesOf(name).filter((file) =>
        /new URL\(['`]\.\.\/[^)]*import\.meta/.test(
          readFileSync(join(packages, name, 'src', file), 'utf8'),
        ),
      );
      assert.deepEqual(
        finding.filter((file) => file.split('/').length !== 2),
        [],
        name,
      );
    }
  });

  test('every helper program that a module starts is bundled with its package', () => {
    const build = readFileSync(join(packages, '../scripts/build.mjs'), 'utf8');
    for (const name of ['shared', 'models', ...programs]) {
      const bundled = new RegExp(`^  ${name}: \\{([^}]*)\\}`, 'm').exec(build)![1]!;
      const texts = sourcesOf(name).map((file) =>
        readFileSync(join(packages, name, 'src', file), 'utf8'),
      );
      const started = texts.flatMap((text) =>
        [...text.matchAll(/new URL\(\s*`([\w-]+)\$\{/g)].map((match) => match[1]!),
      );
      assert.ok(started.length > 0, name);
      for (const program of started)
        assert.match(bundled, new RegExp(`\\b${program}'?: `), `${program} of ${name}`);
    }
  });
});
