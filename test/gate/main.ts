/**
 * Plans a run of `.ci/run`, whose options it takes. It explains the plan on standard error, and
 * prints three lines for the script: the installations, the suites beyond `npm test`, and the
 * suites that are left out.
 */
import { execFileSync } from 'node:child_process';
import { parseArgs } from 'node:util';
import { type Choice, isTestFile, selectSuites, suiteOf, totalSeconds } from './select.ts';
import { budgetSeconds, npmTest, setupSeconds, suites } from './suites.ts';

/**
 * CI gets no base to compare with, so the commits of this many hours up to HEAD count as the
 * change.
 */
const changeHours = 6;

const { values } = parseArgs({
  options: {
    all: { type: 'boolean', default: false },
    long: { type: 'boolean', default: false },
    since: { type: 'string' },
  },
});
const projectFiles = git('ls-files', '--cached', '--others', '--exclude-standard');
// A test file without a suite ends the run here.
for (const file of projectFiles.filter(isTestFile)) suiteOf(file, suites);

const base = values.since ?? commitBeforeChange();
const changedFiles =
  base === undefined
    ? projectFiles
    : [
        ...git('diff', '--name-only', '--no-renames', base, '--'),
        ...git('ls-files', '--others', '--exclude-standard'),
      ];
const change = { commit: git('rev-parse', 'HEAD')[0]!, changedFiles, projectFiles };
const choices = selectSuites(
  suites,
  change,
  values.all || values.long ? Infinity : budgetSeconds - setupSeconds,
);
const running = choices.filter(({ runs }) => runs).map(({ suite }) => suite);
const leftOut = choices.filter(({ runs }) => !runs).map(({ suite }) => suite);

console.error(
  base === undefined
    ? `No commit is ${changeHours} hours older than HEAD, so all files count as changed.`
    : `Files changed since ${base}: ${changedFiles.length}.`,
);
for (const choice of choices) console.error(describe(choice));
console.error(
  `The run should take about ${Math.round((setupSeconds + totalSeconds(running)) / 60)} minutes, installation included.`,
);

console.log([...new Set(running.flatMap(({ needs }) => needs))].join(' '));
for (const list of [running.filter((suite) => suite !== npmTest), leftOut])
  console.log(list.map(({ name }) => name).join(' '));

function describe({ suite, runs, changed }: Choice): string {
  const reason =
    suite.covers === 'always'
      ? 'always'
      : changed === undefined
        ? 'unchanged'
        : `${changed} changed`;
  return `  ${runs ? 'runs    ' : 'left out'}  ${suite.name.padEnd(18)}${String(suite.seconds).padStart(4)} s  ${reason}`;
}

function commitBeforeChange(): string | undefined {
  const headSeconds = Number(git('show', '--no-patch', '--format=%ct', 'HEAD')[0]);
  return git(
    'rev-list',
    '--first-parent',
    '--max-count=1',
    `--min-age=${headSeconds - changeHours * 3600}`,
    'HEAD',
  )[0];
}

/** Runs git and returns the lines of its output. */
function git(...args: string[]): string[] {
  const output = execFileSync('git', ['-c', 'core.quotePath=false', ...args], {
    encoding: 'utf8',
    maxBuffer: 2 ** 26,
  });
  return output.split('\n').filter(Boolean);
}
