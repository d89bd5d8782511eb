/**
 * The ways to ask a real Slurm for GPUs and memory, in the manual and in sbatch's manual page. In
 * each, the run must train on all GPUs of the job, which a stand-in for the driver plays.
 */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { longOnly } from '../support/form.ts';
import { gpus, library, machine } from '../support/gpu-machine.ts';
import { eventually, launch, root, tinyRecipe, within } from '../support/harness.ts';
import { gpusPerNode, skipWithoutSlurm, startSlurm } from './slurm.ts';
import { followed, keys, runFiles } from './slurm-runs.ts';
import { fewDigits } from '../support/few-digits.ts';

interface Layout {
  readonly flags: string;
  /** The GPUs of each worker, from the fewest to the most. */
  readonly gpus: readonly number[];
  /** The step of the batch script that reaches Slurm first. */
  readonly first?: 'coordinator' | 'workers';
}

/** A total that the nodes share unevenly fails if either step asks Slurm for the wrong thing. */
const decisive: Layout = { flags: '--nodes=2 --gpus=3', gpus: [1, 2] };
const ofManual = '--nodes=2 --ntasks-per-node=1 --gpus-per-node=2 --cpus-per-task=8';
const batchLayouts: readonly Layout[] = [
  decisive,
  { flags: ofManual, gpus: [2, 2] },
  { flags: ofManual, gpus: [2, 2], first: 'coordinator' },
  { flags: '--gpus=fake:5 --mem=2G', gpus: [1, 4], first: 'coordinator' },
  { flags: '--nodes=2 --gres=gpu:2 --mem-per-cpu=1G', gpus: [2, 2] },
  { flags: '--nodes=2 --gpus-per-node=1 --cpus-per-gpu=2 --mem-per-gpu=1G', gpus: [1, 1] },
  { flags: '--nodes=1 --gpus-per-node=4 --exclusive --mem=0', gpus: [4] },
  { flags: '--nodes=1 --ntasks=1 --sockets-per-node=1 --gpus-per-socket=2', gpus: [2] },
  { flags: '--nodes=1 --ntasks-per-node=2 --gpus-per-node=4', gpus: [2, 2] },
  { flags: '--ntasks=3 --gpus-per-task=2', gpus: [2, 2, 2] },
  { flags: '--gpus=4 --gpus-per-task=2', gpus: [2, 2] },
  { flags: '--nodes=2 --gpus=4 --ntasks-per-gpu=1', gpus: [1, 1, 1, 1] },
  { flags: '--nodes=1 --ntasks=2 --gpus-per-task=2 --gpu-bind=none', gpus: [2, 2] },
  { flags: '--nodes=1 --ntasks=2 --gres=gpu:4 --gpu-bind=closest', gpus: [2, 2] },
  { flags: '--nodes=1 --ntasks=2 --gres=gpu:4 --gpu-bind=mask_gpu:0x1,0xe', gpus: [1, 3] },
];

async function prepare(t: TestContext) {
  const { environment, run } = await startSlurm(t);
  const { PATH, ...others } = await machine(t, gpus(gpusPerNode));
  const bin = PATH!.split(':')[0]!;
  const files = await runFiles(t);
  const settings = '--shards 8 --batch-size 16 --execution eager --steps 2 --grid-every 0';
  const own = ['--keys', await keys(t), '--run-dir', files.directory];
  return {
    run,
    bin,
    logPath: join(files.directory, '../job.log'),
    variables: { ...environment, ...others, ...library, PATH: `${bin}:${environment.PATH}` },
    options: [...fewDigits, '--recipe', tinyRecipe, ...settings.split(' '), ...own],
    async gpusOfWorkers(): Promise<number[]> {
      const counts = (await files.named('worker-joined')).map(({ device }) => {
        const [isGpu, count = 1] = /^(?:(\d+) x )?Fake GPU/.exec(String(device)) ?? [];
        return isGpu === undefined ? 0 : Number(count);
      });
      return counts.toSorted((a, b) => a - b);
    },
  };
}

/** An srun that holds back other steps until Slurm has the one of this name. */
const orderedSrun = (first: string): string => `#!/bin/sh
[ "$1" = --job-name=${first} ] || until squeue --steps -h -o %j | grep -qx ${first}; do sleep 0.1; done
exec "$(PATH=\${PATH#*:}; command -v srun)" "$@"
`;

describe("Slurm's layouts of GPUs", { skip: skipWithoutSlurm, concurrency: false }, () => {
  for (const layout of batchLayouts) {
    const { flags, first = 'workers' } = layout;
    const skip = layout !== decisive && longOnly;
    test(`sbatch ${flags} uses all, ${first} first`, { skip }, async (t) => {
      const { run, bin, logPath, variables, options, gpusOfWorkers } = await prepare(t);
      await writeFile(join(bin, 'srun'), orderedSrun(first), { mode: 0o755 });
      const script = join(root, 'deploy/slurm/lockstep.sbatch');
      const own = [`--chdir=${root}`, `--output=${logPath}`, ...flags.split(' ')];
      const sbatch = launch(t, ['sbatch', ...own, script, ...options], variables);
      assert.equal((await within(sbatch, 'its end', sbatch.exited)).code, 0, sbatch.output());
      const log = followed(t, logPath);
      await eventually(log, 'the end of the job', async () => (await run('squeue', '-h')) === '');
      assert.equal(
        await run('squeue', '-h', '--states=all', '-o', '%T'),
        'COMPLETED',
        log.output(),
      );
      assert.deepEqual(await gpusOfWorkers(), layout.gpus, log.output());
    });
  }

  // Slurm tells these tasks of their GPUs in other variables than those of a batch job.
  test('srun --ntasks=2 --gpus-per-task=2 uses all', { skip: longOnly }, async (t) => {
    const { variables, options, gpusOfWorkers } = await prepare(t);
    const layout = ['--nodes=1', '--ntasks=2', '--gpus-per-task=2'];
    const coordinator = join(root, 'node_modules/.bin/coordinator');
    const step = launch(t, ['srun', ...layout, coordinator, 'slurm', ...options], variables);
    assert.equal((await within(step, 'its end', step.exited)).code, 0, step.output());
    assert.deepEqual(await gpusOfWorkers(), [2, 2]);
  });
});
