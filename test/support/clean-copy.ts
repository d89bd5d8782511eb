/** The project as a clone has it, for tests that build it, or type commands into it. */
import { execFile, spawnSync } from 'node:child_process';
import { cp, mkdir, readdir, rm, symlink, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { root } from './harness.ts';

const execute = promisify(execFile);

/**
 * Why tests that list the project's files are skipped, for their `skip` option; false in a
 * repository of git that has them.
 */
export const withoutGit =
  spawnSync('git', ['ls-files', '--error-unmatch', 'package.json'], { cwd: root }).status !== 0 &&
  'needs a clone, and git';

/** Paths of the files that a clone would have: tracked files, and new ones that are not ignored. */
export async function projectFiles(): Promise<string[]> {
  const { stdout } = await execute('git', ['ls-files', '-co', '--exclude-standard', '-z'], {
    cwd: root,
    maxBuffer: 1e7,
  });
  return stdout.split('\0').filter(Boolean);
}

export async function copyProject(directory: string): Promise<void> {
  for (const file of await projectFiles()) {
    await mkdir(dirname(join(directory, file)), { recursive: true });
    // A file deleted in the work tree and not yet in the index is not part of the project.
    await cp(join(root, file), join(directory, file)).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== 'ENOENT') throw error;
    });
  }
  await execute('git', ['init', '-q'], { cwd: directory });
}

/**
 * Gives the copy the packages that `npm ci` would install, as links to where they are installed
 * already: a gigabyte less to write.
 */
export async function linkPackages(directory: string): Promise<void> {
  const [from, to] = [root, directory].map((each) => join(each, 'node_modules')) as [
    string,
    string,
  ];
  await mkdir(to);
  // Links of the project to itself: they lead into the copy.
  for (const name of ['@lockstep', '.bin'])
    await cp(join(from, name), join(to, name), { recursive: true, verbatimSymlinks: true });
  for (const name of await readdir(from))
    if (!['@lockstep', '.bin', '.cache'].includes(name))
      await symlink(join(from, name), join(to, name));
}

/** Puts a shell command in the place of TypeScript's compiler, in a copy with linked packages. */
export async function replaceCompiler(directory: string, command: string): Promise<void> {
  const folder = join(directory, 'node_modules/typescript');
  await rm(folder, { recursive: true });
  const files = {
    'package.json': '{}',
    compiler: `#!/bin/sh\n${command}\n`,
    'lib/getExePath.js': `module.exports = () => ${JSON.stringify(join(folder, 'compiler'))};`,
    // What releases up to 0.16.0 run.
    'bin/tsc': '',
  };
  for (const [name, text] of Object.entries(files)) {
    await mkdir(dirname(join(folder, name)), { recursive: true });
    await writeFile(join(folder, name), text, { mode: 0o755 });
  }
}
