/**
 * `gpu-host`: what a step of the default GAN costs a worker's CPU, with each backend for GPUs. The
 * stand-in counts kernels and runs none, so the worker's time is all its own.
 */
import { fileURLToPath } from 'node:url';
import { standIn, withoutCuda, withoutDriver } from '../test/gpu/stand-in/stand-in.ts';
import { bins, serve, temporaryDirectory } from './coordinator.ts';
import { measureRepeats, type StepCosts } from './gpu-step.ts';
import type { Options } from './options.ts';
import { flagsOf, kill, start } from './processes.ts';
import type { Report } from './report.ts';

/** Of the warm-up, and of each repeat. */
const steps = 1000;
/** What one of four workers computes in the main job. */
const quarter = { workers: 1, shards: 1, 'batch-size': 2048, topology: 'star' };
const withoutPauses = { 'quality-images': 0, 'grid-every': 0, 'checkpoint-every': 0 };
const trusting = fileURLToPath(new URL('trust-card.mjs', import.meta.url));

async function measure(backend: string, repeats: number): Promise<StepCosts> {
  const { path, remove } = await temporaryDirectory();
  const environment = await standIn(path, { driverOnly: backend === 'jit' });
  const coordinator = await serve(
    flagsOf({ ...quarter, ...withoutPauses, steps: 1_000_000, 'worker-timeout': 600 }),
    `ipc://${path}/coordinator`,
    path,
    { enter: ['env', `PATH=${environment['PATH']}`] },
  );
  const flags = flagsOf({ gpu: 0, backend, connect: coordinator.endpoint });
  const worker = start(process.execPath, ['--import', trusting, bins.worker, ...flags], {
    environment,
  });
  try {
    const workers = { programs: [worker], real: [worker] };
    const run = { steps, directory: path };
    return (await measureRepeats(coordinator, workers, run, { repeats, slowdown: 1 })).costs;
  } finally {
    await kill(worker.child, worker.ended, 0);
    await coordinator.stop();
    await remove();
  }
}

export async function gpuHost({ repeats, rows }: Options): Promise<Report> {
  const backends = Object.entries({ jit: withoutDriver, cuda: withoutCuda }).filter(
    ([backend]) => rows?.includes(backend) ?? true,
  );
  const results: (StepCosts & { readonly backend: string })[] = [];
  for (const [backend, skip] of backends)
    if (skip === false) results.push({ backend, ...(await measure(backend, repeats)) });
  const counted = ['launches', 'uploads', 'downloads', 'waits'] as const;
  return {
    name: 'gpu-host',
    title: "A worker's part of a step of the default GAN on four GPUs: two rounds of 2,048 images.",
    tables: [
      {
        caption: 'On the stand-in',
        columns: ['backend', ...counted, 'processor time, ms'],
        rows: results.map((each) => [
          each.backend,
          ...counted.map((name) => each[name].toFixed(0)),
          (1000 * each.workerSeconds).toFixed(2),
        ]),
      },
    ],
    notes: backends.flatMap(([backend, skip]) => (skip ? [`${backend} is skipped: ${skip}.`] : [])),
    results,
  };
}
