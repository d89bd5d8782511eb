import assert from 'node:assert/strict';
import { test } from 'node:test';
import { selectSuites, suiteOf } from './select.ts';
import type { Suite } from './suites.ts';

const suite = (
  name: string,
  seconds: number,
  covers: Suite['covers'],
  tests = [`test/${name}/`],
): Suite => ({
  name,
  seconds,
  tests,
  covers,
  needs: [],
});
const table = [
  suite('unit', 10, 'always', ['src/', 'test/wide/quick.test.ts']),
  suite('wide', 20, ['src/']),
  suite('narrow', 20, ['src/disk/']),
  suite('docs', 20, ['README.md']),
  suite('small', 5, ['deploy/']),
];
const projectFiles = [
  'README.md',
  'src/a.ts',
  'src/disk/b.ts',
  'src/disk/b.test.ts',
  'test/docs/c.test.ts',
  'test/docs/helper.ts',
];
const commits = ['00000000', '00000001', '00000002', '00000003'];

function running(changedFiles: string[], budgetSeconds: number, commit = commits[0]!): string[] {
  const choices = selectSuites(table, { commit, changedFiles, projectFiles }, budgetSeconds);
  assert.equal(choices.length, table.length);
  return choices.filter(({ runs }) => runs).map(({ suite }) => suite.name);
}

test('a test file belongs to the suite with the longest path, and one without a suite is an error', () => {
  assert.equal(suiteOf('test/wide/slow.test.ts', table).name, 'wide');
  assert.equal(suiteOf('test/wide/quick.test.ts', table).name, 'unit');
  assert.throws(
    () => suiteOf('test/wider/new.test.ts', table),
    /test\/wider\/new\.test\.ts is in no suite/,
  );
});

test('fixed suites run without a budget, and all suites run without a limit', () => {
  assert.deepEqual(running([], 0), ['unit']);
  assert.equal(running([], Infinity).length, table.length);
});

test('a changed suite runs before unchanged ones, whatever the commit', () => {
  for (const commit of commits)
    assert.deepEqual(running(['README.md'], 30, commit), ['unit', 'docs']);
});

test('every changed suite runs, also beyond the budget, and then no other', () => {
  for (const commit of commits)
    assert.deepEqual(running(['src/disk/b.ts', 'README.md'], 0, commit).toSorted(), [
      'docs',
      'narrow',
      'unit',
      'wide',
    ]);
});

test('a suite names the path that asked for it, and a small one fills the rest of the budget', () => {
  const choices = selectSuites(
    table,
    { commit: commits[0]!, changedFiles: ['src/disk/b.ts'], projectFiles },
    55,
  );
  assert.deepEqual(
    choices.map(({ suite, runs, changed }) => [suite.name, runs, changed]),
    [
      ['unit', true, undefined],
      ['wide', true, 'src/'],
      ['narrow', true, 'src/disk/'],
      ['docs', false, undefined],
      ['small', true, undefined],
    ],
  );
});

test('a changed test or helper selects its own suite, and neither a unit test nor a deleted test selects any', () => {
  for (const file of ['test/docs/c.test.ts', 'test/docs/helper.ts'])
    assert.deepEqual(running([file], 30), ['unit', 'docs']);
  for (const file of ['src/disk/b.test.ts', 'test/gone/d.test.ts'])
    assert.deepEqual(running([file], 30), running([], 30));
});

test('unchanged suites take turns by the commit', () => {
  assert.deepEqual(
    commits.map((commit) => running([], 30, commit)[1]),
    ['wide', 'narrow', 'docs', 'small'],
  );
});
