/** How long a step of five recipes takes on one GPU, with their defaults for GPUs: on `jit`, and in PyTorch. */
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { quiet, temporaryDirectory } from '../../bench/coordinator.ts';
import { flagsOf, kill, lastLines, run, start } from '../../bench/processes.ts';
import { type Page, parsePage, total } from '../../bench/prometheus.ts';
import { peer } from '../../bench/pytorch.ts';
import { median } from '../../bench/statistics.ts';
import { flagsFor, type SubjectName, subjects } from '../../bench/subjects.ts';
import {
  attempt,
  type Check,
  type Found,
  reasonOf,
  sharing,
  type Subject,
  type TimedPrecision,
} from './checks.ts';
import { type Job, type Moment, spawnFlags, withJob } from './job.ts';

const timedSubjects = ['conv-gan', 'dcgan', 'gpt', 'pictures-32', 'stylegan'] as const;

/** A run that only trains, until it is stopped. */
const endless = [...quiet, ...flagsOf({ steps: 1_000_000, 'evaluate-every': 0 })];
/** Periods of `Sizes.periodMs`: those in which V8 still compiles, and those that are timed. */
const warmUpPeriods = 3;
const timedPeriods = 5;
/** What the peer needs beyond its own deadline, to start and to end its processes. */
const peerGraceMs = 10_000;

interface Case {
  readonly name: SubjectName;
  readonly precision: TimedPrecision;
}

export function casesOf({ recipes, precisions }: Subject): Case[] {
  return timedSubjects
    .filter((name) => recipes.includes(subjects[name].peer.recipe))
    .flatMap((name) => precisions.map((precision) => ({ name, precision })));
}

let caches: ReturnType<typeof temporaryDirectory> | undefined;

/** Lockstep's and the driver's caches for a case. They are empty at its first start, and then stay. */
export async function cacheOf({ name, precision }: Case): Promise<NodeJS.ProcessEnv> {
  const folder = join((await (caches ??= temporaryDirectory())).path, `${name}-${precision}`);
  return { XDG_CACHE_HOME: folder, CUDA_CACHE_PATH: `${folder}-driver` };
}

const inSeconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;
const describeStep = (ms: number, least: number, most: number, batch: number): string =>
  `${ms.toFixed(2)} ms a step (${least.toFixed(2)}-${most.toFixed(2)}): ${(1000 / ms).toFixed(1)} steps/s of ${batch} samples.`;
const msPerStep = (from: Moment, to: Moment): number =>
  (to.atMs - from.atMs) / (to.step - from.step);

/** Times the steps of a run that has just been started. */
async function timeSteps(job: Job, periodMs: number) {
  const first = await job.reach(1);
  // A period ends when a step does, and only then is the coordinator asked.
  const after = async (ms: number): Promise<Moment> => {
    await sleep(ms);
    return job.reach((await job.reach(1)).step + 1);
  };
  const moments = [await after(warmUpPeriods * periodMs)];
  const before = parsePage(await job.get('/metrics'));
  while (moments.length <= timedPeriods) moments.push(await after(periodMs));
  const page = parsePage(await job.get('/metrics'));
  const samples = moments.slice(1).map((each, index) => msPerStep(moments[index]!, each));
  const ms = median(samples);
  const batch = Math.round(
    total(page, 'lockstep_images_total') / total(page, 'lockstep_steps_total'),
  );
  const sentence = describeStep(ms, Math.min(...samples), Math.max(...samples), batch);
  return { ms, first, sentence: `${sentence} ${describeParts(before, page)}` };
}

/** Where the time between two scrapes went, as the coordinator sees it. */
function describeParts(before: Page, after: Page): string {
  const name = 'lockstep_phase_time_seconds_total';
  const parts = after
    .filter((sample) => sample.name === name)
    .map(({ labels }) => /part="(\w+)"/.exec(labels)![1]!);
  const secondsOf = (page: Page, label: string): number =>
    page
      .filter((sample) => sample.name === name && sample.labels.includes(label))
      .reduce((sum, { value }) => sum + value, 0);
  const growth = (label: string): number => secondsOf(after, label) - secondsOf(before, label);
  const shares = [...new Set(parts)]
    .map((part) => [part, Math.round((100 * growth(`part="${part}"`)) / growth(''))] as const)
    .filter(([, percent]) => percent > 0);
  return shares.length === 0
    ? ''
    : `Of that, ${shares.map(([part, percent]) => `${part} ${percent} %`).join(', ')}.`;
}

/** Times `coordinator --spawn` on the first GPU, and its first and second start. */
export const timeRecipes: Check = async function* (subject, timeoutMs) {
  const { backend, sizes } = subject;
  const nextMs = sharing(timeoutMs);
  for (const each of casesOf(subject)) {
    const { name, precision } = each;
    yield await attempt(`speed of ${name}, ${precision}`, async () => {
      const small =
        sizes.gan && (name === 'conv-gan' ? sizes.gan : { 'batch-size': sizes.batchSize });
      const own = flagsOf({ ...(await flagsFor(name)), precision, ...small });
      const cache = await cacheOf(each);
      const started = <T>(watch: (job: Job) => Promise<T>): Promise<T> => {
        const use = (job: Job): Promise<T> => {
          job.startCoordinator([...spawnFlags(backend), ...own, ...endless]);
          return watch(job);
        };
        return withJob(nextMs(), use, cache);
      };
      const { ms, first, sentence } = await started((job) => timeSteps(job, sizes.periodMs));
      const { state, again } = await started((job) => job.reach(1)).then(
        ({ atMs }) => ({ state: 'measured', again: `after ${inSeconds(atMs)}.` }) as const,
        (error: unknown) => ({ state: 'FAILS', again: `never: ${reasonOf(error)}` }) as const,
      );
      return {
        state,
        found: `${sentence} First step after ${inSeconds(first.atMs)}, and at a second start ${again}`,
        timing: { name, precision, form: backend, ms },
      };
    });
  }
};

/**
 * Times the main job with one worker, in which the coordinator averages and updates. Then it compares
 * the job's first steps with all defaults, in two halves, since only the first one compiles what
 * generates images.
 */
export const timeStar: Check = async function* (subject, timeoutMs) {
  const { backend, sizes } = subject;
  const nextMs = sharing(timeoutMs);
  for (const each of casesOf(subject).filter(({ name }) => name === 'conv-gan')) {
    const { name, precision } = each;
    const cache = await cacheOf(each);
    const own = flagsOf({ workers: 1, topology: 'star', precision, ...sizes.gan });
    const started = <T>(flags: readonly string[], watch: (job: Job) => Promise<T>): Promise<T> => {
      const use = async (job: Job): Promise<T> => {
        job.startCoordinator([...own, ...flags]);
        await job.startWorker(backend, 0);
        return watch(job);
      };
      return withJob(nextMs(), use, cache);
    };
    const alone = await attempt(`speed of ${name} in a star, ${precision}`, async () => {
      const { ms, sentence } = await started(endless, (job) => timeSteps(job, sizes.periodMs));
      const timing = { name, precision, form: `${backend} in a star`, ms };
      return { state: 'measured', found: sentence, timing };
    });
    yield alone;
    if (alone.timing === undefined) continue;
    const stepMs = alone.timing.ms;
    const describe = (from: Moment, to: Moment): string => {
      const lostMs = to.atMs - from.atMs - stepMs * (to.step - from.step);
      const percent = (100 * lostMs) / (to.atMs - from.atMs);
      return `${percent.toFixed(1)} % (${inSeconds(lostMs)}) of steps ${from.step} to ${to.step}`;
    };
    yield await attempt(`evaluations, previews and checkpoints, ${precision}`, () =>
      started([], async (job) => {
        const first = await job.reach(1);
        const half = await job.reach(first.step + sizes.stepsPerEvaluation);
        const end = await job.reach(half.step + sizes.stepsPerEvaluation);
        const found = `They take ${describe(first, half)}, and ${describe(half, end)}, in a run of ${end.steps}.`;
        return { state: 'measured', found };
      }),
    );
  }
};

/** A line of bench/peers/pytorch_gpu.py. */
type PeerLine = { readonly recipe: string; readonly precision: string; readonly form: string } & (
  | { readonly error: string }
  | ({ readonly torch: string } & Readonly<
      Record<'medianMs' | 'leastMs' | 'mostMs' | 'firstStepSeconds' | 'batch', number>
    >)
);

/** Times the same steps in each form of PyTorch, if `python` has one with CUDA. */
export const timePyTorch: Check = async function* (subject, timeoutMs) {
  const { python, precisions, sizes } = subject;
  const endMs = performance.now() + timeoutMs;
  const absent = (found: string): Found => ({ subject: 'PyTorch', state: 'absent', found });
  const probe = 'import torch; assert torch.cuda.is_available(), "PyTorch finds no GPU"';
  const problem = await run(python, ['-c', probe], { timeoutMs: timeoutMs / 2 }).then(
    () => undefined,
    reasonOf,
  );
  if (problem !== undefined) return yield absent(`--python has no PyTorch with CUDA: ${problem}`);
  const names = new Set<string>(casesOf(subject).map(({ name }) => name));
  if (names.size === 0) return;
  if (names.has('conv-gan')) names.add('conv-gan-autograd');
  const leftMs = endMs - performance.now();
  const flags = flagsOf({
    recipes: [...names].join(),
    precisions: precisions.join(),
    seconds: Math.max(1, leftMs - peerGraceMs) / 1000,
    ...(sizes.gan && { batch: sizes.batchSize }),
  });
  const program = start(python, [peer('pytorch_gpu.py'), ...flags]);
  await kill(program.child, program.ended, leftMs);
  for (const text of program.stdout().match(/^\{.*\}$/gm) ?? [])
    yield describePeer(JSON.parse(text) as PeerLine);
  if (program.child.exitCode !== 0) yield absent(`It ended early:\n${lastLines(program)}`);
};

function describePeer(line: PeerLine): Found {
  const { recipe: name, precision, form } = line;
  const subject = `PyTorch's speed of ${name}, ${precision}, ${form}`;
  if ('error' in line) return { subject, state: 'absent', found: line.error };
  const { medianMs: ms, leastMs, mostMs, batch, firstStepSeconds, torch } = line;
  return {
    subject,
    state: 'measured',
    found: `${describeStep(ms, leastMs, mostMs, batch)} First step after ${firstStepSeconds} s, beside other processes. PyTorch ${torch}.`,
    timing: { name, precision, form: `PyTorch, ${form}`, ms },
  };
}
