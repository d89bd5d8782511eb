/**
 * `npm run test:soak`: trains a narrow GAN for a long time, with previews, scores, a mirror and killed
 * workers, and fails if a process still grows in the second half. It needs Linux.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { readOptions, real } from '@lockstep/shared';
import { readLastLoss } from '../../packages/coordinator/src/storage/run/line-files.ts';
import { startObjectStore } from '../support/object-store.ts';

const { minutes } = await readOptions(
  process.argv.slice(2),
  { minutes: { default: 60, describe: 'How long to train', check: real(1, 10_000) } },
  { name: 'npm run test:soak --', purpose: 'Looks for memory leaks in a long run.', examples: [] },
);
/** The run is cut into so many windows, and a worker is killed in each. */
const windows = 20;
const samplesPerWindow = 30;
const allowedGrowth = 0.02;

const folder = await mkdtemp(join(tmpdir(), 'lockstep-soak-'));
const directory = join(folder, 'run');
const address = `ipc://${join(folder, 'socket')}`;
const store = await startObjectStore();

function start(program: 'coordinator' | 'worker', args: string): ChildProcess {
  const bin = fileURLToPath(
    new URL(`../../packages/${program}/bin/${program}.js`, import.meta.url),
  );
  return spawn(
    process.execPath,
    [bin, ...args.split(' '), '--metrics-port', '0', '--log-level', 'warn'],
    {
      env: { ...process.env, ...store.environment },
      stdio: ['ignore', 'inherit', 'inherit'],
    },
  );
}
const startWorker = (): ChildProcess => start('worker', `--connect ${address} --threads 1`);

async function residentMegabytes({ pid }: ChildProcess): Promise<number> {
  const status = await readFile(`/proc/${pid}/status`, 'utf8');
  return Number(/VmRSS:\s*(\d+)/.exec(status)![1]) / 1024;
}
const medianOf = (values: readonly number[]): number =>
  values.toSorted((a, b) => a - b)[values.length >> 1]!;

const watched = {
  coordinator: start(
    'coordinator',
    `--recipe conv-gan --set width=2 --batch-size 8 --shards 2 --workers 2 --steps 1000000000 --evaluate-every 1000 --quality-images 64 --tensorboard --mirror-to s3://runs/soak --bind ${address} --run-dir ${directory}`,
  ),
  worker: startWorker(),
};
let victim = startWorker();
const medians: number[][] = [];
try {
  console.log('minute     step  coordinator  worker (resident MB)');
  for (let window = 1; window <= windows; window += 1) {
    const samples: number[][] = [];
    for (let count = 0; count < samplesPerWindow; count += 1) {
      await sleep((minutes * 60_000) / windows / samplesPerWindow);
      samples.push(await Promise.all(Object.values(watched).map(residentMegabytes)));
    }
    const row = Object.keys(watched).map((_, at) => medianOf(samples.map((each) => each[at]!)));
    medians.push(row);
    const cells = [(window * minutes) / windows, (await readLastLoss(directory))?.step ?? 0];
    console.log(
      [...cells, ...row.map((each) => each.toFixed(1))]
        .map((each) => String(each).padStart(8))
        .join(' '),
    );
    victim.kill('SIGKILL');
    victim = startWorker();
  }
  watched.coordinator.kill('SIGINT');
  await once(watched.coordinator, 'exit', { signal: AbortSignal.timeout(120_000) });
  const { step } = (await readLastLoss(directory))!;
  const mirrored = [...store.objects.keys()].flatMap(
    (name) => /step-0*(\d+).*checkpoint\.json$/.exec(name)?.[1] ?? [],
  );
  console.log(
    `${step} steps in ${minutes} minutes. The mirror has the steps ${mirrored.join(', ')}.`,
  );
  const growths = Object.keys(watched).map((name, at) => {
    const growth = medians.at(-1)![at]! / medians[windows / 2]![at]! - 1;
    console.log(`The ${name} has grown by ${(100 * growth).toFixed(1)} % in the second half.`);
    return growth;
  });
  const holds = growths.every((each) => each <= allowedGrowth) && mirrored.includes(String(step));
  process.exitCode = holds ? 0 : 1;
} finally {
  for (const child of [...Object.values(watched), victim]) child.kill('SIGKILL');
  store.close();
  await rm(folder, { recursive: true, force: true, maxRetries: 10 });
}
