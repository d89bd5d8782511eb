/**
 * Plants one bug after the other in a copy of the project, builds it, and looks whether the test
 * that is named for it fails.
 */
import { spawnSync } from 'node:child_process';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { copyProject, linkPackages } from '../support/clean-copy.ts';
import { patternOf } from './outcomes.ts';
import type { PlantedProcessBug } from './planted-bugs.ts';
import type { TestReference } from './table.ts';

/** Longest time that a test may take: longer than any waits for what never comes. */
const limitMs = 600_000;

/** Plants each bug, runs its test, and returns the names of the bugs that no test found. */
export async function missedBugs(
  bugs: readonly PlantedProcessBug[],
  logLine: (line: string) => void,
): Promise<string[]> {
  const copy = await mkdtemp(join(tmpdir(), 'lockstep-planted-'));
  try {
    await copyProject(copy);
    await linkPackages(copy);
    build(copy);
    for (const { shownBy } of bugs) {
      const why = whyItFails(copy, shownBy);
      if (why !== undefined)
        throw new Error(`'${shownBy.name}' fails where no bug is planted: ${why}`);
    }
    const missed: string[] = [];
    for (const bug of bugs) {
      const why = await whatFails(copy, bug);
      logLine(
        `${why === undefined ? 'NOT FOUND' : 'found    '} ${bug.name}${why === undefined ? '' : `\n${' '.repeat(10)}${why.slice(0, 160)}`}`,
      );
      if (why === undefined) missed.push(bug.name);
    }
    return missed;
  } finally {
    await rm(copy, { recursive: true, force: true, maxRetries: 10 });
  }
}

async function whatFails(
  copy: string,
  { file, find, replace, shownBy }: PlantedProcessBug,
): Promise<string | undefined> {
  const path = join(copy, file);
  const source = await readFile(path, 'utf8');
  await writeFile(
    path,
    source.replace(find, () => replace),
  );
  try {
    build(copy);
    return whyItFails(copy, shownBy);
  } finally {
    await writeFile(path, source);
  }
}

function build(copy: string): void {
  const { status, stderr } = spawnSync(process.execPath, ['scripts/build.mjs'], {
    cwd: copy,
    encoding: 'utf8',
  });
  if (status !== 0) throw new Error(`It cannot be built with this bug:\n${stderr}`);
}

function whyItFails(copy: string, test: TestReference): string | undefined {
  const imports = ['--conditions=source', '--import', './scripts/run-sources.mjs'];
  const only = ['--test-reporter=spec', `--test-name-pattern=${patternOf(test).source}`];
  // Within a test, Node would write for that one, and not for people.
  const env = { ...process.env, NODE_TEST_CONTEXT: undefined };
  const options = { cwd: copy, encoding: 'utf8', timeout: limitMs, env } as const;
  const { status, stdout } = spawnSync(process.execPath, [...imports, ...only, test.file], options);
  if (!/^ℹ pass [1-9]/m.test(stdout) && status === 0)
    throw new Error(`no test in ${test.file} is called '${test.name}'`);
  return status === 0 ? undefined : (/✖ .*/.exec(stdout)?.[0] ?? 'It does not end.');
}
