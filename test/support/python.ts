/**
 * Programs from PyPI that tests talk to, each in a virtual environment that is kept in
 * node_modules/.cache. requirements/NAME.txt pins all packages of an environment, as `pip freeze`
 * lists them.
 *
 * Where Python, pip 22.3 or PyPI is missing the test is skipped by name; LOCKSTEP_REQUIRE_PYPI=1
 * (CI) makes it fail instead.
 */
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { promisify } from 'node:util';
import { root } from './harness.ts';

const run = promisify(execFile);

/**
 * Installs packages from PyPI and returns the directory of their programs; undefined where that
 * cannot be done: the test is skipped.
 */
export async function pythonPrograms(t: TestContext, name: string): Promise<string | undefined> {
  const requirements = join(root, 'test/support/requirements', `${name}.txt`);
  const hash = createHash('sha256').update(readFileSync(requirements)).digest('hex');
  const environment = join(root, 'node_modules/.cache', `${name}-${hash.slice(0, 8)}`);
  const programs = join(environment, 'bin');
  if (existsSync(join(programs, 'python'))) return programs;
  try {
    // Installing a pip of its own would take seconds for each environment.
    await run('python3', ['-m', 'venv', '--without-pip', environment]);
    const pip = ['-m', 'pip', '--python', join(programs, 'python')];
    // Tests import few of the modules, and compiling them all takes most of pip's time.
    const flags = ['--quiet', '--no-compile', '--requirement', requirements];
    await run('python3', [...pip, 'install', ...flags], { timeout: 300_000 });
    return programs;
  } catch (error) {
    await rm(environment, { recursive: true, force: true });
    if (process.env['LOCKSTEP_REQUIRE_PYPI'] === '1') throw error;
    t.skip(`no ${name} from PyPI: ${(error as Error).message.split('\n')[0]}`);
    return undefined;
  }
}
