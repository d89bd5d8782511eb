/**
 * The steps of docs/reference/upgrading.md, in a built clone of an earlier release that lies behind a
 * symbolic link. Copied files stand for `git pull`, and links to installed packages for `npm ci`.
 */
import assert from 'node:assert/strict';
import { appendFile, readdir, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { buildRelease, previousRelease } from '../compatibility/releases.ts';
import { assertEqualWithinRounding } from '../compatibility/rounding.ts';
import { copyProject, linkPackages, replaceCompiler } from '../support/clean-copy.ts';
import { longOnly } from '../support/form.ts';
import {
  endless,
  eventually,
  launch,
  root,
  startRun,
  temporaryDirectory,
  within,
} from '../support/harness.ts';
import { eventsNamed, stepsDone } from '../support/scenarios.ts';

const timeoutMs = 600_000;
const version = '99.0.0';

test('an upgrade by the steps of the manual', { skip: longOnly }, async (t) => {
  const bin = await buildRelease(t, previousRelease);
  if (bin === undefined) return;
  const clone = join(await temporaryDirectory(t), 'a link');
  await symlink(join(bin, '../../../..'), clone);
  const run = async (...args: string[]) => {
    const program = launch(t, [process.execPath, ...args], { PWD: clone }, clone);
    const { code } = await within(program, 'its end', program.exited, timeoutMs);
    return { code, output: program.output() };
  };
  const importLibrary = () => run('--eval', "require('@lockstep/coordinator')");
  const workers = ['--spawn', '--workers', '1'];
  const args = [...workers, '--steps', '3', '--checkpoint-every', '2', '--grid-every', '0'];
  const old = await startRun(t, { bin, args });
  await old.completed();
  const losses = await old.losses();

  const manual = await readFile(join(root, 'docs/reference/upgrading.md'), 'utf8');
  const steps = manual.match(/(?<=`)(git|npm) [^`]+/g);
  assert.deepEqual(steps, ['git pull', 'npm ci', 'npm run build']);
  await copyProject(clone);
  for (const folder of ['.', 'packages/shared']) {
    const file = join(clone, folder, 'package.json');
    const manifest = JSON.parse(await readFile(file, 'utf8')) as object;
    await writeFile(file, JSON.stringify({ ...manifest, version }));
  }
  const main = join(clone, 'packages/worker/src/main.ts');
  await writeFile(main, `console.log('new code');\n${await readFile(main, 'utf8')}`);
  await rm(join(clone, 'node_modules'), { recursive: true });
  await linkPackages(clone);

  await t.test('without the last step, workers that start at once build once', async () => {
    const started = [1, 2, 3].map(() => run('packages/worker/bin/worker.js', '--version'));
    const outputs = (await Promise.all(started)).map(({ output }) => output);
    for (const output of outputs) assert.ok(output.endsWith(`new code\n${version}\n`), output);
    assert.equal(outputs.filter((output) => output.includes('Building Lockstep')).length, 1);
  });

  await t.test('a compiler that is killed is named, and the old build does not run', async () => {
    await appendFile(main, '\n');
    await replaceCompiler(clone, 'kill -9 $$');
    const { code, output } = await run(bin, '--version');
    assert.match(output, /killed by SIGKILL, most likely for lack of memory/);
    assert.equal(code, 11);
  });

  await t.test('the library refuses a stale build until the last step', async () => {
    const { output } = await importLibrary();
    assert.match(output, /^Error: Lockstep has not been built .* run 'npm run build'/m);
    await replaceCompiler(clone, '');
    await run('scripts/build.mjs');
    assert.deepEqual(await importLibrary(), { code: 0, output: '' });
  });

  await t.test('a run of the old release resumes to its losses', async (inner) => {
    const args = ['--resume', '--step', '2', ...workers];
    const resumed = await startRun(inner, { bin, directory: old.directory, args });
    await resumed.completed();
    assert.equal((await eventsNamed(resumed, 'went-back')).length, 1);
    assertEqualWithinRounding(await resumed.losses(), losses);
    assert.doesNotMatch(resumed.output(), /Building Lockstep/);
  });

  await t.test('an edit of the manual causes no build', async () => {
    await appendFile(join(clone, 'docs/start/install.md'), 'An edit.\n');
    assert.equal((await run(bin, '--version')).output, `${version}\n`);
  });

  await t.test('a live run keeps its build through a rebuild, and until it ends', async (inner) => {
    const listBuilds = () => readdir(join(clone, 'packages/worker/dist/builds'));
    const live = await startRun(inner, { bin, args: [...workers, ...endless] });
    const listJoins = () => eventsNamed(live, 'worker-joined');
    await stepsDone(live, 1);
    await writeFile(main, "throw new Error('a worker of the new build');\n");
    assert.match((await run(bin, '--version')).output, /Building Lockstep/);
    assert.equal((await listBuilds()).length, 2);
    process.kill(Number((await listJoins())[0]!['pid']), 'SIGKILL');
    await eventually(live, 'a restarted worker', async () => (await listJoins()).length === 2);
    await stepsDone(live, (await live.losses()).length + 2);
    live.child.kill('SIGINT');
    assert.equal((await within(live, 'its end', live.exited)).code, 0);
    await run('scripts/build.mjs');
    assert.equal((await listBuilds()).length, 1);
  });
});
