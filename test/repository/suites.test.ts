/** Every test file is run, and test/suites.ts and CONTRIBUTING.md agree with the folders. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import {
  findGroup,
  findSuite,
  quickFiles,
  quickSuites,
  sharingSuites,
  sideFeatures,
  testRoots,
} from '../suites.ts';
import { projectFiles, withoutGit } from '../support/clean-copy.ts';
import { root } from '../support/harness.ts';
import { findTables, readSection } from './markdown.ts';

const files = (withoutGit ? [] : await projectFiles()).filter((file) =>
  /\.(test|spec)\.\w+$/.test(file),
);
const suites = new Set(files.map(findSuite));

describe('test suites', () => {
  test('the runner finds every test file by its folder and suffix', { skip: withoutGit }, () => {
    assert.deepEqual(
      files.filter(
        (file) => !testRoots.includes(file.split('/')[0]!) || !file.endsWith('.test.ts'),
      ),
      [],
    );
  });

  test('every suite and file that test/suites.ts names exists', { skip: withoutGit }, () => {
    assert.deepEqual(
      [...quickSuites, ...sharingSuites].filter((name) => !suites.has(name)),
      [],
    );
    assert.deepEqual(
      [...quickFiles, ...sideFeatures].filter(
        (path) => !files.some((file) => file.startsWith(path)),
      ),
      [],
    );
  });

  test("a test file's suffix decides which files share its process", () => {
    const sharesWithFirst = (...paths: string[]) =>
      paths.slice(1).map((path) => findGroup(path) === findGroup(paths[0]!));
    const inData = (name: string) => `packages/data/src/${name}.test.ts`;
    assert.deepEqual(sharesWithFirst(...['a', 'text/b', 'c.wasm', 'd.isolated'].map(inData)), [
      true,
      false,
      false,
    ]);
    assert.deepEqual(sharesWithFirst(...['a.wasm', 'b.wasm'].map(inData)), [true]);
    assert.deepEqual(sharesWithFirst(...['a.isolated', 'b.isolated'].map(inData)), [false]);
    assert.deepEqual(sharesWithFirst(inData('a'), 'packages/worker/src/a.test.ts'), [false]);
    assert.deepEqual(sharesWithFirst('test/faults/a.test.ts', 'test/faults/b.test.ts'), [false]);
  });

  test(
    "a file that shares a process cannot affect other files' tests",
    { skip: withoutGit },
    () => {
      const advise = (file: string): string[] => {
        const source = readFileSync(join(root, file), 'utf8');
        if (/^(before|beforeEach|afterEach)\(|^import .*support\/tensorflow\.ts/m.test(source))
          return [`${file} has a top-level hook or loads TensorFlow: name it *.isolated.test.ts`];
        if (/\bloadWasm\(/.test(source) && !file.endsWith('.wasm.test.ts'))
          return [`${file} loads wasm: name it *.wasm.test.ts`];
        return [];
      };
      assert.deepEqual(files.filter((file) => findGroup(file) !== file).flatMap(advise), []);
    },
  );

  test('CONTRIBUTING.md describes every suite', { skip: withoutGit }, () => {
    const [table] = findTables(readSection('CONTRIBUTING.md', 'Where the tests are'));
    const described = table!.rows.map(([folder]) => findSuite(folder!.replaceAll('`', '')));
    assert.deepEqual(new Set(described), suites);
  });
});
