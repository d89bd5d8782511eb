/**
 * Decides which suite a test file belongs to, and which suites run for a change. The functions are
 * pure.
 */
import type { Suite } from './suites.ts';

export interface Change {
  /** The hash of the commit, which decides where the rotation starts. */
  readonly commit: string;
  readonly changedFiles: readonly string[];
  readonly projectFiles: readonly string[];
}

export interface Choice {
  readonly suite: Suite;
  readonly runs: boolean;
  /** The changed path that asks for the suite, if there is one. */
  readonly changed: string | undefined;
}

export function isTestFile(file: string): boolean {
  return file.endsWith('.test.ts');
}

export function contains(path: string, file: string): boolean {
  return path.endsWith('/') ? file.startsWith(path) : file === path;
}

/** Returns the suite that names a test file with the longest path, and throws if none names it. */
export function suiteOf(file: string, suites: readonly Suite[]): Suite {
  const [owner] = suites
    .flatMap((suite) =>
      suite.tests.filter((path) => contains(path, file)).map((path) => ({ suite, path })),
    )
    .toSorted((a, b) => b.path.length - a.path.length);
  if (owner === undefined)
    throw new Error(`${file} is in no suite: add it or its folder to test/gate/suites.ts.`);
  return owner.suite;
}

/**
 * Returns a choice for each suite. Those that always run and those whose paths changed run whatever
 * the budget is. Each other one runs if it still fits into it, from a place in the table that the
 * commit decides.
 */
export function selectSuites(
  suites: readonly Suite[],
  change: Change,
  budgetSeconds: number,
): Choice[] {
  const always = suites.filter(({ covers }) => covers === 'always');
  const others = suites.filter(({ covers }) => covers !== 'always');
  const start = Number.parseInt(change.commit.slice(0, 8), 16) % others.length;
  const rotated = [...others.slice(start), ...others.slice(0, start)].map((suite) => ({
    suite,
    changed: changedPath(suite, suites, change),
  }));

  const choices: Choice[] = [
    ...always.map((suite) => ({ suite, changed: undefined })),
    ...rotated.filter(({ changed }) => changed !== undefined),
  ].map((choice) => ({ ...choice, runs: true }));
  let leftSeconds = budgetSeconds - totalSeconds(choices.map(({ suite }) => suite));
  for (const { suite } of rotated.filter(({ changed }) => changed === undefined)) {
    const runs = suite.seconds <= leftSeconds;
    if (runs) leftSeconds -= suite.seconds;
    choices.push({ suite, runs, changed: undefined });
  }
  return choices;
}

export function totalSeconds(suites: readonly Suite[]): number {
  return suites.reduce((sum, { seconds }) => sum + seconds, 0);
}

/** Returns a changed path of a suite. A changed test file selects only the suite that runs it. */
function changedPath(suite: Suite, suites: readonly Suite[], change: Change): string | undefined {
  const { changedFiles, projectFiles } = change;
  const sources = changedFiles.filter((file) => !isTestFile(file));
  // A deleted test file may have lain in a folder that the table no longer names.
  const ownTests = changedFiles.filter(
    (file) => isTestFile(file) && projectFiles.includes(file) && suiteOf(file, suites) === suite,
  );
  const paths = suite.covers === 'always' ? [] : [...suite.covers, ...suite.tests];
  return paths.find((path) => sources.some((file) => contains(path, file))) ?? ownTests[0];
}
