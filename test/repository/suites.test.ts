/** Every test file is run, and test/suites.ts and CONTRIBUTING.md agree with the folders. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  findSuite,
  quickSuites,
  sharingSuites,
  slowFiles,
  slowUnitFolders,
  testRoots,
} from '../suites.ts';
import { projectFiles } from '../support/clean-copy.ts';
import { findTables, readSection } from './markdown.ts';

const files = (await projectFiles()).filter((file) => /\.(test|spec)\.\w+$/.test(file));
const suites = new Set(files.map(findSuite));

test('every test file has a place and an ending by which the runner finds it', () => {
  assert.deepEqual(
    files.filter((file) => !testRoots.includes(file.split('/')[0]!) || !file.endsWith('.test.ts')),
    [],
  );
});

test('every suite and file that test/suites.ts names exists', () => {
  assert.deepEqual(
    [...quickSuites, ...sharingSuites].filter((name) => !suites.has(name)),
    [],
  );
  assert.deepEqual(
    [...Object.keys(slowFiles), ...slowUnitFolders].filter(
      (path) => !files.some((file) => file.startsWith(path)),
    ),
    [],
  );
});

test('CONTRIBUTING.md describes every suite', () => {
  const [table] = findTables(readSection('CONTRIBUTING.md', 'Where the tests are'));
  const described = table!.rows.map(([folder]) => findSuite(folder!.replaceAll('`', '')));
  assert.deepEqual(new Set(described), suites);
});
