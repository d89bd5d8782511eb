/**
 * Weights that are never trained: those with `trainable: false`, which travel once, and bases,
 * which are files.
 */
import assert from 'node:assert/strict';
import { cp, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { startMockHub } from '../../packages/models/src/hub/testing.ts';
import {
  endless,
  eventually,
  type Finished,
  type Program,
  root,
  start,
  startRun,
  temporaryDirectory,
} from '../support/harness.ts';
import { cacheIn, trainBare, trainHere } from '../support/here.ts';
import { writeBase } from '../support/made-up-base.ts';
import { bytesPerStep, eventsNamed, stepsDone } from '../support/scenarios.ts';

const recipe = (name: string): string[] => ['--recipe', join(root, 'test/fixtures', `${name}.mjs`)];
const onBase = recipe('on-base');
const hashesOf = async (run: Finished): Promise<object> =>
  Object.fromEntries(
    Object.entries(await run.completed()).filter(([name]) => name.endsWith('Sha256')),
  );

async function folderWithCache(t: TestContext): Promise<string> {
  const folder = await temporaryDirectory(t);
  cacheIn(t, join(folder, 'cache'));
  return folder;
}

describe('frozen weights', () => {
  test('frozen layers are not sent in every step', async (t) => {
    const run = await startRun(t, {
      args: [
        ...recipe('frozen-wide'),
        ...endless,
        '--workers',
        '1',
        '--spawn',
        '--backend',
        'jit',
        '--carrier',
        'inline',
        '--topology',
        'star',
      ],
    });
    assert.ok((await bytesPerStep(run)) < 20_000);
  });

  test('a run of 0.6.2 with frozen layers resumes to the same weights in both topologies', async (t) => {
    const resume = async (topology: string) => {
      const directory = join(await temporaryDirectory(t), 'run');
      await cp(join(root, 'test/fixtures/stored-runs/frozen'), directory, { recursive: true });
      const args = [
        '--resume',
        ...recipe('frozen'),
        '--steps',
        '8',
        '--workers',
        '2',
        '--topology',
        topology,
      ];
      return hashesOf(await trainHere(t, { directory, args }));
    };
    assert.deepEqual(await resume('mesh'), await resume('star'));
  });

  test('late and restarted workers get the base model from the coordinator', async (t) => {
    const folder = await folderWithCache(t);
    // Workers open a path of the coordinator only if it ends in .safetensors: so these have no way to
    // the files, as on another machine.
    const base = writeBase(join(folder, 'base'), { ending: 'tensors' });
    const args = [...onBase, '--init-from', base];
    const run = await startRun(t, { args: [...args, ...endless, '--workers', '1'] });
    const worker = async (name: string, ...more: string[]): Promise<Program> =>
      start(
        t,
        'worker',
        ['--connect', await run.endpoint(), '--backend', 'jit', '--name', name, ...onBase, ...more],
        {
          XDG_CACHE_HOME: join(folder, name),
        },
      );
    const joins = (count: number) =>
      eventually(
        run,
        `${count} joins`,
        async () => (await eventsNamed(run, 'worker-joined')).length >= count,
      );
    const first = await worker('first');
    await stepsDone(run, 2);
    first.child.kill('SIGKILL');
    const late = await worker('late', '--processes', '2');
    await joins(2);
    const back = await worker('first');
    await joins(3);
    await stepsDone(run, (await run.losses()).length + 3);
    run.child.kill('SIGKILL');
    await run.exited;
    for (const { output } of [first, late])
      assert.match(
        output(),
        /Fetching model-2-of-2.tensors of the base \(17 kB\) from the coordinator/,
      );
    assert.doesNotMatch(back.output(), /Fetching/);
    const losses = await run.losses();
    const alone = await trainBare(t, { args: [...args, '--steps', String(losses.length)] });
    assert.deepEqual(losses, await alone.losses());
  });

  test('a resume reports a missing or changed base model, and accepts a moved one', async (t) => {
    const folder = await folderWithCache(t);
    const base = writeBase(join(folder, 'base'));
    const moved = join(folder, 'moved');
    const whole = await trainHere(t, {
      args: [...onBase, '--init-from', base, '--steps', '4', '--workers', '2'],
    });
    const { directory } = await trainHere(t, {
      args: [...onBase, '--init-from', base, '--steps', '2'],
    });
    const header = await readFile(
      join(directory, 'checkpoints/step-000002/checkpoint.json'),
      'utf8',
    );
    assert.match(header, /"bases": \{\s*"backbone": \{\s*"sha256": "[0-9a-f]{64}"/);
    const resume = (...more: string[]) =>
      trainHere(t, { directory, args: ['--resume', '--steps', '4', ...more] });
    await rename(base, moved);
    await assert.rejects(resume(), {
      code: 'resume-invalid',
      message: /base model 'backbone' .* is gone: there is no .*--init-from backbone=PLACE/,
    });
    writeBase(base, { seed: 2 });
    await assert.rejects(resume(), {
      code: 'resume-invalid',
      message: /base model 'backbone' .* is not the model at /,
    });
    assert.deepEqual(
      await hashesOf(await resume('--init-from', `backbone=${moved}`)),
      await hashesOf(whole),
    );
    const to = join(folder, 'export');
    const exporting = start(t, 'coordinator', ['export', '--run-dir', directory, '--to', to]);
    assert.equal((await exporting.exited).code, 0, exporting.output());
    const fromCopy = await trainHere(t, {
      args: [...onBase, '--init-from', join(to, 'bases/backbone'), '--steps', '4'],
    });
    assert.deepEqual(await hashesOf(fromCopy), await hashesOf(whole));
    await assert.rejects(trainHere(t, { args: onBase }), {
      message: /The recipe reads `base`: name a pretrained model/,
    });
    // A run that starts from this one's weights has its base too.
    assert.match(
      (
        await trainHere(t, { args: [...onBase, '--init-from', directory, '--steps', '1'] })
      ).output(),
      /adapter takes all 2; head takes all 2/,
    );
  });

  test("a recipe's base models come from the hub or disk, pinned across resumes", async (t) => {
    const folder = await temporaryDirectory(t);
    const filesOf = async (seed: number) => {
      const base = writeBase(join(folder, `seed-${seed}`), { seed });
      return Object.fromEntries(
        await Promise.all(
          (await readdir(base)).map(
            async (name) => [name, await readFile(join(base, name))] as const,
          ),
        ),
      );
    };
    const hub = await startMockHub(t, { 'some/base': await filesOf(1) });
    const file = join(folder, 'two.mjs');
    await cp(onBase[1]!, join(folder, 'one.mjs'));
    await writeFile(
      file,
      `import one from './one.mjs';
    export default { ...one({ base: { config: { width: 64, layers: 3 } } }), bases: { backbone: { from: 'hf:some/base' }, other: { from: 'seed-1' } } };`,
    );
    const train = async (directory: string, ...args: string[]) => {
      const run = await startRun(t, {
        directory,
        args: [...args, '--workers', '1', '--spawn', '--backend', 'jit'],
        environment: hub.environment,
      });
      return hashesOf(run);
    };
    await train(join(folder, 'run'), '--recipe', file, '--steps', '2');
    hub.publish('some/base', await filesOf(2));
    await rm(hub.environment.HF_HOME, { recursive: true });
    cacheIn(t, join(folder, 'cache'));
    const local = await trainHere(t, {
      args: [...onBase, '--init-from', join(folder, 'seed-1'), '--steps', '4'],
    });
    assert.deepEqual(
      await train(join(folder, 'run'), '--resume', '--steps', '4'),
      await hashesOf(local),
    );
    await assert.rejects(
      trainHere(t, { args: ['--recipe', file, '--init-from', `backbone=${folder}`] }),
      {
        message: /a base model must be a safetensors or GGUF file, or a folder with/,
      },
    );
    await assert.rejects(
      trainHere(t, { args: ['--recipe', file, '--init-from', join(folder, 'seed-2')] }),
      {
        message: /has the base models backbone, other: say which/,
      },
    );
  });
});
