/** The releases that tests compare with, and their programs. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { promisify } from 'node:util';
import { extract } from 'tar';
import { version as todaysVersion } from '@lockstep/shared';
import { linkPackages, replaceCompiler } from '../support/clean-copy.ts';
import { root, temporaryDirectory } from '../support/harness.ts';

/** Oldest first. Each has a run in test/fixtures/stored-runs/releases. */
export const releases = [
  { version: '0.13.0', commit: '5303ff929bb0293fad54ece0c4fe96483b86ba84' },
  { version: '0.14.0', commit: 'ab362b29c16a44e820b58708861ba4367ff2fb28' },
  { version: '0.15.0', commit: '49e1b91ec6a2cbc8dd4b449ac654ca026c7a8361' },
  { version: '0.16.0', commit: '84d03c83f859e2ab33012c5091008e811fb003ea' },
  { version: '0.17.0', commit: '457bedde206130a919d2fc76571b2fcb8b8404f1' },
  { version: '0.18.0', commit: '09ab4fb7db190735a287018683acf340b97c6e42' },
  { version: '0.19.0', commit: '7d475f74a97c8d814327f990fa7998be9223da2c' },
  { version: '0.20.0', commit: 'f620840b9118200c13fb3ee72c1923469d6d610b' },
] as const;

export type Release = (typeof releases)[number];

export const lastRelease = releases.at(-1)!;

/** The release that users upgrade from. When one is made, `lastRelease` is today's code itself. */
export const previousRelease = releases.findLast((release) => release.version !== todaysVersion)!;

const execute = (program: string, ...args: string[]): Promise<unknown> =>
  promisify(execFile)(program, args, { cwd: root, timeout: 600_000 });

/**
 * Builds a release with today's dependencies, and returns the path of its coordinator. In a
 * checkout without that commit, it skips the test and returns undefined. `es-module-lexer` is among
 * the devDependencies only because releases up to 0.18.0 import it.
 */
export async function buildRelease(
  t: TestContext,
  { version, commit }: Release,
): Promise<string | undefined> {
  try {
    await execute('git', 'cat-file', '-e', commit);
  } catch {
    t.skip(`git does not have the commit of ${version} here: git fetch --unshallow`);
    return undefined;
  }
  const directory = await temporaryDirectory(t);
  const file = join(directory, 'release.tar');
  await execute('git', 'archive', '--output', file, commit);
  await extract({ file, cwd: directory });
  await linkPackages(directory);
  // TypeScript only writes the declarations, which take most of a build and which no program needs.
  await replaceCompiler(directory, '');
  await execute(process.execPath, join(directory, 'scripts/build.mjs'));
  return join(directory, 'packages/coordinator/bin/coordinator.js');
}
