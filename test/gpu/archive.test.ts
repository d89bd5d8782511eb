/** The archive for `jit`, from an empty folder, on a machine that has only NVIDIA's driver. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { isLong } from '../support/form.ts';
import { temporaryDirectory } from '../support/harness.ts';
import { writeArchive } from './archive.ts';
import { standIn, withoutDriver } from './stand-in/stand-in.ts';

const timeout = isLong ? 3_600_000 : 280_000;
const execute = promisify(execFile);

test('the archive for jit tests a GPU from an empty folder', { skip: withoutDriver }, async (t) => {
  const [directory, machine] = [await temporaryDirectory(t), await temporaryDirectory(t)];
  // Compressing takes minutes.
  const archive = join(directory, isLong ? 'gpu.tar.xz' : 'gpu.tar');
  await writeArchive(archive, ['jit']);
  // Later releases of Node are larger.
  if (isLong && process.version.startsWith('v20.')) assert.ok((await stat(archive)).size <= 45e6);
  await execute('tar', ['-xf', archive, '-C', directory], { timeout });

  const checks = isLong ? '--graphs 3' : '--checks hash,speed,pytorch';
  const args = `--quick --minutes 100 --recipes conv-gan --precisions float32 --python none ${checks}`;
  const env = {
    ...(await standIn(machine, { driverOnly: true, computes: true })),
    PATH: `${machine}:/usr/bin:/bin`,
    HOME: directory,
    TMPDIR: directory,
  };
  const folder = join(directory, 'lockstep-gpu');
  await execute(join(folder, 'test-gpu'), args.split(' '), { cwd: '/', env, timeout }).catch(
    (error: Error & { stdout: string }) => assert.fail(`${error.message}\n${error.stdout}`),
  );
  const report = await readFile(join(folder, 'gpu-report.md'), 'utf8');
  const rows = [
    /^\| jit \| the stored hash .* \| holds \|/m,
    /^\| jit \| speed of conv-gan, float32 \| measured \| .* of 32 samples\..* second start after/m,
    /^\| jit \| PyTorch \| absent \|/m,
    /^\| conv-gan, float32 \| \d+\.\d\d \|/m,
  ];
  const longRows = [
    /^\| jit \| primitives.* \| holds \|/m,
    /^\| jit \| the main job through kills .* \| holds \| .* on Stand-in A100/m,
    /^\| jit \| Prometheus's metrics \| holds \|/m,
    /^\| jit \| evaluations, previews and checkpoints, float32 \| measured \|/m,
  ];
  for (const row of isLong ? [...rows, ...longRows] : rows) assert.match(report, row);
});
