/**
 * `coordinator export`: what it writes, and what it refuses. The page itself:
 * test/browser/drawing-page.test.ts.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { promisify } from 'node:util';
import { exportModel } from '../../packages/coordinator/src/commands/exporting/export.ts';
import { root, start, temporaryDirectory } from '../support/harness.ts';
import { pythonPrograms } from '../support/python.ts';
import { mountSmallDisk } from '../support/small-disk.ts';
import { trainedRun } from './trained-run.ts';

async function exported(
  t: TestContext,
  ...args: string[]
): Promise<{ code: number | null; output: string }> {
  const program = start(t, 'coordinator', ['export', ...args]);
  const { code } = await program.exited;
  return { code, output: program.output() };
}

describe('coordinator export', { concurrency: 1 }, () => {
  test("writes a step's models and the demo page, and rejects invalid requests", async (t) => {
    const run = await trainedRun(t);
    const scratch = await temporaryDirectory(t);
    const to = join(scratch, 'new', 'export');
    const done = await exported(t, '--run-dir', run.directory, '--to', to);
    assert.equal(done.code, 0, done.output);
    // TF.js likes to advise people to install another package.
    assert.doesNotMatch(done.output, /tfjs-node/);
    assert.deepEqual(
      (await readdir(to)).toSorted(),
      'authoring.js export.json icon.svg index.html model page.css page.js recipe.js tfjs-backend-wasm-simd.wasm'.split(
        ' ',
      ),
    );
    for (const name of ['generator', 'discriminator']) {
      const file = (of: string): Promise<Buffer> =>
        readFile(join(of, 'model', name, 'weights.bin'));
      assert.deepEqual(await file(to), await file(run.directory));
    }
    const earlier = join(scratch, 'earlier');
    assert.equal(
      (await exported(t, '--run-dir', run.directory, '--step', '2', '--to', earlier)).code,
      0,
    );
    assert.equal(
      (JSON.parse(await readFile(join(earlier, 'export.json'), 'utf8')) as { step: number }).step,
      2,
    );

    for (const [args, code, sentence] of [
      [['--run-dir', run.directory], 2, /needs a directory that is new or empty: add --to DIR\./],
      [
        ['--run-dir', run.directory, '--to', to],
        2,
        /is not empty \(authoring\.js\): give --to a directory that is new or empty\./,
      ],
      [
        ['--run-dir', run.directory, '--step', '3', '--to', join(scratch, 'x')],
        9,
        /There is no checkpoint of step 3/,
      ],
      [
        ['--run-dir', join(scratch, 'nowhere'), '--to', join(scratch, 'x')],
        2,
        /holds no run: give the directory of one with --run-dir/,
      ],
    ] as const) {
      await assert.rejects(exportModel(args), { exitCode: code, message: sentence });
    }
    await writeFile(join(scratch, 'file'), '');
    await assert.rejects(
      exportModel(['--run-dir', run.directory, '--to', join(scratch, 'file')]),
      /a file where a directory is needed/,
    );
    await rm(join(run.directory, 'checkpoints'), { recursive: true });
    await mkdir(join(run.directory, 'checkpoints'));
    const none = await exported(t, '--run-dir', run.directory, '--to', join(scratch, 'x'));
    assert.match(none.output, /has no checkpoint yet: let the run train until it has one\./);
    assert.deepEqual((await readdir(scratch)).toSorted(), ['earlier', 'file', 'new']);
  });

  test('leaves nothing on a disk that fills up half-way, and succeeds there once it has room', async (t) => {
    const disk = await mountSmallDisk(t, 8);
    if (disk === undefined) return t.skip('needs to mount a tmpfs (root)');
    const run = await trainedRun(t);
    const filler = join(disk, 'filler');
    const to = join(disk, 'export');
    // Room for the networks, but not for the page.
    await writeFile(filler, Buffer.alloc(7.5 * 2 ** 20));
    const failed = await exported(t, '--run-dir', run.directory, '--to', to);
    assert.equal(failed.code, 10, failed.output);
    assert.match(failed.output, /page\.js: the disk is full/);
    assert.deepEqual(await readdir(to), []);
    await rm(filler);
    const done = await exported(t, '--run-dir', run.directory, '--to', to);
    assert.equal(done.code, 0, done.output);
    assert.ok(
      done.output.includes(`Model: ${join(to, 'model/generator/model.json')}`),
      done.output,
    );
  });

  test("the manual's Python program reads the exported weights by name", async (t) => {
    const programs = await pythonPrograms(t, 'numpy');
    if (programs === undefined) return;
    const run = await trainedRun(t);
    const program = /```python\n(.*?)```/s.exec(
      await readFile(join(root, 'docs/guides/using-a-model.md'), 'utf8'),
    )![1]!;
    const folder = join(run.directory, 'model/discriminator');
    const { stdout } = await promisify(execFile)(join(programs, 'python'), ['-c', program, folder]);
    const { weightsManifest } = JSON.parse(await readFile(join(folder, 'model.json'), 'utf8')) as {
      weightsManifest: { weights: { name: string }[] }[];
    };
    const names = weightsManifest.flatMap(({ weights }) => weights.map(({ name }) => name));
    assert.deepEqual(
      [...stdout.matchAll(/'([^']+)': \(/g)].map(([, name]) => name),
      names,
    );
  });
});
