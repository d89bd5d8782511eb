/** The table of suites agrees with the project's files and with `.ci/run`. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { projectFiles } from '../e2e/clean-copy.ts';
import { root } from '../e2e/harness.ts';
import { plantedBugs } from '../faults/planted-bugs.ts';
import { contains, isTestFile, selectSuites, suiteOf, totalSeconds } from './select.ts';
import { budgetSeconds, setupSeconds, slowFiles, suites } from './suites.ts';

const files = await projectFiles();
const testSeconds = budgetSeconds - setupSeconds;
const covered = suites.flatMap(({ covers }) => (covers === 'always' ? [] : covers));

test('every test file is in packages/ or test/, ends in .test.ts, and has a suite', () => {
  const testFiles = files.filter((file) => /\.(test|spec)\.\w+$/.test(file));
  assert.deepEqual(
    testFiles.filter((file) => !/^(packages|test)\//.test(file) || !isTestFile(file)),
    [],
  );
  assert.deepEqual(new Set(testFiles.map((file) => suiteOf(file, suites))), new Set(suites));
});

test('every path of the table exists, and no two suites share a name or a path of tests', () => {
  const tests = suites.flatMap((suite) => suite.tests);
  const paths = [...tests, ...covered, ...Object.keys(slowFiles)];
  assert.deepEqual(
    paths.filter((path) => !files.some((file) => contains(path, file))),
    [],
  );
  assert.equal(new Set(tests).size, tests.length);
  assert.equal(new Set(suites.map(({ name }) => name)).size, suites.length);
});

test('a change of any source selects a suite', () => {
  assert.deepEqual(
    files.filter(
      (file) => file.startsWith('packages/') && !covered.some((path) => contains(path, file)),
    ),
    [],
  );
});

test('every suite fits into the budget beside those that always run', () => {
  const leftSeconds =
    testSeconds - totalSeconds(suites.filter(({ covers }) => covers === 'always'));
  assert.deepEqual(
    suites.filter(({ covers, seconds }) => covers !== 'always' && seconds > leftSeconds),
    [],
  );
});

test('a change that plants a known bug runs the test that finds it, wherever the rotation starts', () => {
  for (const { name, file, shownBy } of plantedBugs) {
    const suite = suiteOf(shownBy.file, suites);
    for (const start of suites.keys()) {
      const choices = selectSuites(
        suites,
        { commit: start.toString(16), changedFiles: [file], projectFiles: files },
        testSeconds,
      );
      assert.ok(
        choices.find((choice) => choice.suite === suite)?.runs,
        `${name}: a change of ${file} leaves out ${suite.name}`,
      );
    }
  }
});

test('.ci/run can install exactly what the suites need', () => {
  const installers = readFileSync(join(root, '.ci/run'), 'utf8').match(
    /(?<=^install_)\w+(?=\(\))/gm,
  );
  assert.deepEqual(new Set(installers), new Set(suites.flatMap(({ needs }) => needs)));
});
