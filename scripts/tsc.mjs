// Runs TypeScript's compiler in the clone: `node scripts/tsc.mjs FLAGS...`.
import { spawnSync } from 'node:child_process';
import { realpathSync } from 'node:fs';
import { createRequire } from 'node:module';
import { fileURLToPath, pathToFileURL } from 'node:url';

const root = realpathSync(fileURLToPath(new URL('..', import.meta.url)));
// The package's own launcher would turn a signal into a stack trace.
const manifest = pathToFileURL(createRequire(import.meta.url).resolve('typescript/package.json'));
const { default: findCompiler } = await import(new URL('lib/getExePath.js', manifest).href);
const { status, signal, error } = spawnSync(findCompiler(), process.argv.slice(2), {
  cwd: root,
  // The compiler takes its folder from PWD, where a shell keeps the symbolic links of the path. It
  // finds the workspaces at their real paths, and would take their files for other ones.
  env: { ...process.env, PWD: root },
  stdio: 'inherit',
});
if (error !== undefined) throw error;
if (signal !== null) {
  const cause =
    signal === 'SIGKILL'
      ? ', most likely for lack of memory: a build needs 500 MB. Raise the limit of the container or job, or end other programs'
      : '';
  console.error(`TypeScript's compiler was killed by ${signal}${cause}.`);
}
process.exit(status ?? 1);
