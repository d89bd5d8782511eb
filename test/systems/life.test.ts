/**
 * The life of a run on each system, in a folder whose name has a space and an accent. It needs no
 * shell, and no signal but a kill.
 */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { errorTable } from '@lockstep/shared';
import { isLong, longOnly } from '../support/form.ts';
import {
  bins,
  filesOf,
  pauseVariable,
  type Program,
  temporaryDirectory,
  tinyRecipe,
  within,
} from '../support/harness.ts';
import { trainHere } from '../support/here.ts';
import { until } from '../support/processes.ts';
import { eventsNamed, quick, spawnTwo } from '../support/scenarios.ts';
import { macos, timeoutMs, type PlayedSystem, real, startOn, windows } from './systems.ts';

const systems = {
  'Windows, under Wine': windows,
  'a faked macOS': macos,
  'this system': {
    ...real,
    skip: process.platform === 'linux' && 'test/lifecycle has all of this for Linux',
  },
};
const free = ['--bind', 'tcp://127.0.0.1:0', '--metrics-port', '0'];

async function outputOf(program: Program, expectedCode = 0): Promise<string> {
  assert.equal(
    (await within(program, 'the end', program.exited, timeoutMs)).code,
    expectedCode,
    program.output(),
  );
  return program.output();
}

/** A user's project, with a recipe that has the line ends of Windows. */
async function projectOn(t: TestContext, system: PlayedSystem) {
  const cwd = join(await temporaryDirectory(t), 'mon café');
  await mkdir(cwd);
  await writeFile(
    join(cwd, 'recipe.mjs'),
    (await readFile(tinyRecipe, 'utf8')).replaceAll('\n', '\r\n'),
  );
  const coordinator = (
    args: readonly string[],
    variables: NodeJS.ProcessEnv = {},
  ): Promise<Program> =>
    startOn(t, system, [bins.coordinator, ...args], {
      cwd,
      variables: { XDG_CACHE_HOME: join(cwd, 'cache'), ...variables },
    });
  return { cwd, coordinator };
}

// Wine never tells a process that its console closes, so Node's event for that is raised by hand.
const closing = `import { existsSync } from 'node:fs';
  const timer = setInterval(() => existsSync('closed') && (clearInterval(timer), process.emit('SIGHUP')), 50).unref();`;

describe('other operating systems', () => {
  for (const [name, system] of Object.entries(systems)) {
    test(
      `on ${name}, a run survives kills with the same bits, and is sampled and exported`,
      // Under Wine, this takes minutes.
      { skip: system.skip || (system === windows && longOnly) },
      async (t) => {
        const { cwd, coordinator } = await projectOn(t, system);
        const here = ['--run-dir', 'le run'];
        const files = filesOf(join(cwd, 'le run'));
        const flags = [
          '--recipe',
          './recipe.mjs',
          ...quick,
          ...spawnTwo,
          '--steps',
          '100000',
          '--checkpoint-every',
          '2',
        ];
        const run = await coordinator([...flags, ...here, ...free], { [pauseVariable]: '100' });
        const event = (kind: string, count: number) =>
          until(
            `${count} x ${kind}`,
            async () => {
              assert.equal(run.child.exitCode, null, run.output());
              return (await eventsNamed(files, kind))[count - 1];
            },
            timeoutMs,
          );
        await event('checkpoint', 1);

        const page = /http:\/\/127\.0\.0\.1:\d+\//.exec(run.output())![0];
        for (const path of ['', 'page.js', 'metrics'])
          assert.equal((await fetch(page + path)).status, 200, path);
        assert.match(
          await outputOf(
            await coordinator(['--resume', ...here, ...free]),
            errorTable['address-in-use'].exitCode,
          ),
          /is in use by (process \d+|another process): stop it/,
        );

        const { pid, carrier } = await event('worker-joined', 1);
        assert.equal(carrier, system === macos || process.platform === 'darwin' ? 'inline' : 'shm');
        await outputOf(
          await startOn(t, system, ['--eval', `process.kill(${String(pid)}, 'SIGKILL')`]),
        );
        await event('worker-joined', 3);
        run.child.kill('SIGKILL');
        await run.exited;

        const steps = ['--steps', String((await files.losses()).length + 4)];
        const resumed = await outputOf(await coordinator(['--resume', ...steps, ...here, ...free]));
        assert.doesNotMatch(
          resumed,
          /Waiting up to/,
          'the lock has told that the former coordinator is dead',
        );
        const undisturbed = await trainHere(t, { args: [...quick, ...steps] });
        assert.deepEqual(
          (await files.summary()).weightsSha256,
          (await undisturbed.summary()).weightsSha256,
        );

        // A faked macOS has the paths of Linux.
        if (system === macos && !isLong) return;
        await outputOf(await coordinator(['sample', ...here, '--count', '4']));
        assert.ok(
          (await readdir(join(cwd, 'le run/samples'), { recursive: true })).some((file) =>
            file.endsWith('all.png'),
          ),
        );
        await outputOf(await coordinator(['export', ...here, '--to', 'la page']));
        assert.ok(existsSync(join(cwd, 'la page/index.html')));
      },
    );

    test(
      `on ${name}, doctor gives no Linux-only advice`,
      { skip: system.skip || (system === windows && longOnly) },
      async (t) => {
        const { cwd, coordinator } = await projectOn(t, system);
        // Without a GPU in software, on which doctor would train for half a minute.
        const variables = { LOCKSTEP_NATIVE_DIR: cwd, VK_DRIVER_FILES: cwd };
        const output = await outputOf(await coordinator(['doctor'], variables));
        assert.match(output, /^This machine can train with jit, wasm/m);
        assert.doesNotMatch(output, /lockstep-native --cuda|apt-get/);
      },
    );
  }

  test(
    'on Windows, a run whose console is closed stops with a checkpoint',
    { skip: process.platform !== 'win32' && windows.skip },
    async (t) => {
      const system = process.platform === 'win32' ? real : windows;
      const { cwd } = await projectOn(t, system);
      await writeFile(join(cwd, 'closing.mjs'), closing);
      const flags = [
        '--recipe',
        './recipe.mjs',
        ...quick,
        '--workers',
        '1',
        '--spawn',
        '--backend',
        'wasm',
        '--steps',
        '100000',
      ];
      const run = await startOn(
        t,
        system,
        ['--import', './closing.mjs', bins.coordinator, ...flags, '--run-dir', 'run', ...free],
        { cwd },
      );
      const files = filesOf(join(cwd, 'run'));
      await until(
        'a step',
        async () => run.child.exitCode !== null || (await files.losses()).length > 0,
        timeoutMs,
      );
      await writeFile(join(cwd, 'closed'), '');
      assert.match(
        await outputOf(run, errorTable.stopped.exitCode),
        /its console was closed\. Resume with: /,
      );
      const lastStep = String((await files.losses()).length).padStart(6, '0');
      // One from the middle of the next step has more in its name.
      assert.match(
        (await readdir(join(cwd, 'run/checkpoints'))).join(),
        new RegExp(`step-${lastStep}`),
      );
    },
  );
});
