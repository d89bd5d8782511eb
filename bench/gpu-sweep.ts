/**
 * The default GAN with the options that people type, on the timed stand-in. Unlike in `gpu.ts`, every
 * worker is real, so this shows what replayed ones hide: compiling, and shards that move.
 */
import { readFile } from 'node:fs/promises';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { standIn, withoutCuda } from '../test/gpu/stand-in/stand-in.ts';
import { bins, quiet, temporaryDirectory } from './coordinator.ts';
import { a100 } from './gpu-prediction.ts';
import { startTimedWorker } from './gpu-step.ts';
import type { Options } from './options.ts';
import { flagsOf, kill, lastLines, start } from './processes.ts';
import type { Report } from './report.ts';
import { whole } from './statistics.ts';

interface Setting {
  readonly gpus: number;
  readonly flags: string;
  /** `kill`: the last worker is killed, and later started again. `slow`: its GPU is a third slower. */
  readonly trouble?: 'kill' | 'slow';
}

const settings: Readonly<Record<string, Setting>> = {
  '128': { gpus: 1, flags: '--batch-size 128' },
  '1024': { gpus: 1, flags: '--batch-size 1024' },
  default: { gpus: 1, flags: '' },
  spares: { gpus: 4, flags: '--batch-size 1024' },
  star: { gpus: 4, flags: '--batch-size 1024 --shards 16', trouble: 'kill' },
  mesh: { gpus: 3, flags: '--batch-size 128 --shards 4 --topology mesh', trouble: 'kill' },
  'slow-star': { gpus: 2, flags: '--shards 16', trouble: 'slow' },
  'slow-mesh': { gpus: 2, flags: '--topology mesh', trouble: 'slow' },
};

/** The steps after a start, a kill or a join that are not timed. */
const settlingSteps = 50;
const patienceMs = 1_800_000;
const nowSeconds = (): number => performance.now() / 1000;

type Run = Awaited<ReturnType<typeof startRun>>;

async function startRun(
  { gpus, flags, trouble }: Setting,
  more: readonly string[],
  slowdown: number,
) {
  const { path, remove } = await temporaryDirectory();
  const machineOf = (factor: number) =>
    standIn(path, { gpus, timing: { ...a100, slowdown: factor * slowdown } });
  const [usual, last] = [await machineOf(1), await machineOf(trouble === 'slow' ? 4 / 3 : 1)];
  const bind = `ipc://${path}/coordinator`;
  const places = flagsOf({ workers: gpus, bind, 'run-dir': join(path, 'run') });
  const args = [bins.coordinator, ...places, ...flags.split(' ').filter(Boolean), ...more];
  const coordinator = start(process.execPath, args, { environment: { PATH: usual['PATH'] } });
  const startWorker = (gpu: number) => startTimedWorker(gpu, bind, gpu === gpus - 1 ? last : usual);
  const workers = Array.from({ length: gpus }, (_, gpu) => startWorker(gpu));
  const readLines = async (file: string): Promise<string[]> =>
    (await readFile(join(path, file), 'utf8').catch(() => '')).split('\n').slice(0, -1);
  const countSteps = async (): Promise<number> => (await readLines('run/losses.jsonl')).length;
  async function until(holds: () => Promise<boolean>): Promise<void> {
    for (const endMs = performance.now() + patienceMs; !(await holds()); await sleep(100))
      if (coordinator.child.exitCode !== null || performance.now() > endMs)
        throw new Error(
          `The run does not go on:\n${lastLines(coordinator)}\n${lastLines(workers[0]!)}`,
        );
  }
  return {
    coordinator,
    readLines,
    /** Waits for so many steps. Returns how many there are, and when. */
    async reach(wanted: number) {
      let steps = 0;
      await until(async () => (steps = await countSteps()) >= wanted);
      return { steps, seconds: nowSeconds() };
    },
    /** These return the step of the event. */
    async kill(): Promise<number> {
      workers.at(-1)!.child.kill('SIGKILL');
      return countSteps();
    },
    async join(): Promise<number> {
      workers.push(startWorker(gpus - 1));
      await until(
        async () =>
          (await readLines('run/events.jsonl')).filter((line) => line.includes('"worker-joined"'))
            .length > gpus,
      );
      return countSteps();
    },
    async close(): Promise<void> {
      await Promise.all([coordinator, ...workers].map(({ child, ended }) => kill(child, ended, 0)));
      await remove();
    },
  };
}

/** Measures the steps that follow an event at the step `from`. */
async function measureStretch(run: Run, from: number, { steps, slowdown }: Options) {
  const before = await run.reach(from + settlingSteps);
  const after = await run.reach(before.steps + steps);
  const graphs = (await run.readLines('graphs')).map(Number).filter((step) => step >= from);
  return {
    stepMs: (1000 * (after.seconds - before.seconds)) / (after.steps - before.steps) / slowdown,
    graphs: graphs.length,
    compilingSteps: Math.max(from, ...graphs) - from,
  };
}

const skipped = (name: string): Report => ({
  name,
  title: `Skipped: ${withoutCuda}.`,
  tables: [],
  notes: [],
  results: [],
});
const sharingNote = `All processes share this host's ${availableParallelism()} cores. With more workers than that, a time says what the host can launch, and predicts no machine with several GPUs.`;

export async function gpuSweep(options: Options, logLine: (line: string) => void): Promise<Report> {
  if (withoutCuda !== false) return skipped('gpu-sweep');
  const results = [];
  for (const [row, setting] of Object.entries(settings)) {
    if (options.rows?.includes(row) === false) continue;
    const endless = [...quiet, ...flagsOf({ steps: 1_000_000, 'quality-images': 0 })];
    const run = await startRun(setting, endless, options.slowdown);
    const events = {
      start: async () => 0,
      ...(setting.trouble === 'kill' && { kill: run.kill, join: run.join }),
    };
    try {
      for (const [event, cause] of Object.entries(events)) {
        results.push({ ...setting, event, ...(await measureStretch(run, await cause(), options)) });
        logLine(JSON.stringify(results.at(-1)));
      }
    } finally {
      await run.close();
    }
  }
  const rows = results.map(({ gpus, flags, trouble, event, stepMs, graphs, compilingSteps }) => [
    flags === '' ? 'none' : `\`${flags}\``,
    `${gpus}${trouble === 'slow' ? ', one a third slower' : ''}`,
    event,
    stepMs.toFixed(1),
    String(graphs),
    graphs === 0 ? '-' : String(compilingSteps),
  ]);
  const columns = [
    'options',
    'GPUs',
    'after the',
    'a step, ms',
    'new graphs',
    'steps until the last',
  ];
  return {
    name: 'gpu-sweep',
    title: 'The default GAN with other options, and real workers on the stand-in.',
    tables: [
      {
        caption: `${options.steps} steps, from the ${settlingSteps}th after each event on`,
        columns,
        rows,
      },
    ],
    notes: [
      sharingNote,
      "Graphs are those with a network's layers, of all workers, also for their checks at the start.",
    ],
    results,
  };
}

/** The README's job from its start to its end, with grids, scores and checkpoints. */
export async function gpuRun(
  { workers = [1, 4], slowdown }: Options,
  logLine: (line: string) => void,
): Promise<Report> {
  if (withoutCuda !== false) return skipped('gpu-run');
  const results = [];
  for (const gpus of workers) {
    const run = await startRun({ gpus, flags: '' }, ['--metrics-port', '0'], slowdown);
    const begunSeconds = nowSeconds();
    try {
      const first = await run.reach(1);
      await kill(run.coordinator.child, run.coordinator.ended, patienceMs);
      if (run.coordinator.child.exitCode !== 0) throw new Error(lastLines(run.coordinator));
      const { steps, seconds } = await run.reach(1);
      results.push({
        gpus,
        steps,
        startSeconds: (first.seconds - begunSeconds) / slowdown,
        totalSeconds: (seconds - begunSeconds) / slowdown,
      });
      logLine(JSON.stringify(results.at(-1)));
    } finally {
      await run.close();
    }
  }
  const rows = results.map(({ gpus, steps, startSeconds, totalSeconds }) => [
    String(gpus),
    whole(steps),
    whole(startSeconds),
    whole(totalSeconds),
    ((1000 * (totalSeconds - startSeconds)) / steps).toFixed(1),
  ]);
  const columns = [
    'GPUs',
    'steps',
    'until the first, s',
    'in all, s',
    'a step with its share of pauses, ms',
  ];
  return {
    name: 'gpu-run',
    title: 'The whole default run on the stand-in, with its start, grids, scores and checkpoints.',
    tables: [{ caption: 'Predicted for A100s', columns, rows }],
    notes: workers.some((count) => count > 1) ? [sharingNote] : [],
    results,
  };
}
