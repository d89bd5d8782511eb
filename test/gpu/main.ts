/**
 * `npm run test:gpu`: whether Lockstep keeps its promises on this machine's GPUs, in at most 20
 * minutes and one report.
 *
 * Responsible for: what is tried in which order, the time for it, and the exit code: 0 if all of it
 * held. Not responsible for: the checks.
 */
import { writeFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { backendNames, LockstepError, runProgram } from '@lockstep/shared';
import { recipeNames } from '@lockstep/models';
import {
  describeFinding,
  type Finding,
} from '../../packages/coordinator/src/commands/doctor/finding.ts';
import { bins } from '../../bench/coordinator.ts';
import { describeMachine, machineLine } from '../../bench/machine.ts';
import { run } from '../../bench/processes.ts';
import { gpt2s } from '../support/recipe-files.ts';
import { writeArchive } from './archive.ts';
import { checkCard } from './card.ts';
import {
  type Check,
  checkGradients,
  checkRecipes,
  checkWorkers,
  failureOf,
  type Found,
  reasonOf,
  type Subject,
  timedPrecisions,
} from './checks.ts';
import { checkPrimitives, timeKernels } from './kernels.ts';
import { markdownOf, type Result } from './report.ts';
import { checkHash, checkKill } from './same-bits.ts';
import { measurePyTorch, measureSpeed } from './speed.ts';
import { timePyTorch, timeRecipes, timeStar } from './step-times.ts';

const minuteMs = 60_000;
/** Share of the time limit that checks may use. The rest is for what has to be stopped. */
const usable = 0.9;
const defaultGraphs = 30;
const doctorShare = 0.3;
const pyTorchShare = 0.15;
/** How long a check may go on after its time, while it stops its programs. */
const graceMs = 20_000;

interface Part {
  readonly name: string;
  readonly check: Check;
  /** Of the time, at most. */
  readonly share: number;
  /** Whether it runs only if `--checks` names it. */
  readonly isOptional?: boolean;
}

const gradients = { name: 'gradients', check: checkGradients, share: 0.3 };
const workers = { name: 'workers', check: checkWorkers, share: 0.15 };
const recipes = { name: 'recipes', check: checkRecipes, share: 0.35 };
const kill = { name: 'kill', check: checkKill, share: 0.2 };
const optional = (part: Part): Part => ({ ...part, isOptional: true });
/**
 * The checks in their order: promises first, since what comes last is what a slow machine has no
 * time for.
 */
const partsOfJit: readonly Part[] = [
  { name: 'primitives', check: checkPrimitives, share: 0.15 },
  { name: 'hash', check: checkHash, share: 0.15 },
  kill,
  ...[gradients, workers, recipes].map(optional),
  { name: 'speed', check: timeRecipes, share: 0.4 },
  { name: 'star', check: timeStar, share: 0.2 },
  { name: 'kernels', check: timeKernels, share: 0.3 },
  { name: 'pytorch', check: timePyTorch, share: 0.4 },
];
const partsOfOthers: readonly Part[] = [
  gradients,
  workers,
  optional(kill),
  { name: 'card', check: checkCard, share: 0.25 },
  recipes,
  { name: 'speed', check: measureSpeed, share: 0.5 },
];
const checkNames = [
  ...new Set(['doctor', ...[...partsOfJit, ...partsOfOthers].map(({ name }) => name)]),
];
const describeParts = (parts: readonly Part[]): string =>
  parts.map(({ name, isOptional }) => (isOptional === true ? `(${name})` : name)).join(', ');

const allSizes = {
  full: {
    batchSize: 32,
    steps: 5,
    measuredSteps: 110,
    periodMs: 500,
    stepsBetweenKills: 50,
    stepsPerEvaluation: 760,
  },
  quick: {
    batchSize: 2,
    steps: 2,
    measuredSteps: 12,
    periodMs: 50,
    stepsBetweenKills: 4,
    stepsPerEvaluation: 4,
    gan: { 'batch-size': 32, shards: 2, set: 'width=2', 'quality-images': 16 },
  },
};

const help = `npm run test:gpu -- [options]

  --report FILE       where the report goes [gpu-report.md]
  --backends NAMES    to test, with commas [cuda, or else jit on an NVIDIA GPU, and webgpu, as far as they work]
  --recipes NAMES     to test, with commas [all that are built in, but for the GPT-2s]
  --checks NAMES      with commas [all but those in parentheses]
                      for jit: doctor, ${describeParts(partsOfJit)}
                      for others, always after doctor: ${describeParts(partsOfOthers)}
  --precisions NAMES  in which jit and PyTorch are timed [${timedPrecisions.join()}]
  --graphs N          random graphs of the check primitives [${defaultGraphs}]
  --minutes N         for all of it, at most [20]
  --python PATH       an interpreter with PyTorch, whose speed is measured too [python3]
  --quick             small batches and few steps, for a software driver
  --archive FILE      tests nothing: writes all of this into a .tar.xz, .tar.gz or .tar for machines without internet and npm, with what
                      --backends need [all that are installed here]
`;

const textOption = (value: string) => ({ type: 'string', default: value }) as const;

function parse(args: string[]) {
  const options = {
    report: textOption('gpu-report.md'),
    backends: { type: 'string' },
    recipes: textOption(recipeNames.filter((name) => !gpt2s.includes(name)).join()),
    checks: { type: 'string' },
    precisions: textOption(timedPrecisions.join()),
    graphs: textOption(String(defaultGraphs)),
    minutes: textOption('20'),
    python: textOption('python3'),
    quick: { type: 'boolean', default: false },
    archive: { type: 'string' },
    help: { type: 'boolean', default: false },
  } as const;
  try {
    const { values } = parseArgs({ args, options });
    const totalMs = Number(values.minutes) * minuteMs;
    if (!(totalMs > 0 && totalMs <= 1440 * minuteMs))
      throw new LockstepError('usage', `--minutes takes 1 to 1440, not '${values.minutes}'.`);
    if (!/^[1-9]\d*$/.test(values.graphs))
      throw new LockstepError(
        'usage',
        `--graphs takes a whole number from 1 on, not '${values.graphs}'.`,
      );
    return {
      ...values,
      graphs: Number(values.graphs),
      totalMs,
      backends:
        values.backends === undefined
          ? undefined
          : namesIn('--backends', values.backends, backendNames),
      recipes: namesIn('--recipes', values.recipes, recipeNames),
      checks:
        values.checks === undefined ? undefined : namesIn('--checks', values.checks, checkNames),
      precisions: namesIn('--precisions', values.precisions, timedPrecisions),
    };
  } catch (error) {
    throw error instanceof LockstepError
      ? error
      : new LockstepError('usage', (error as Error).message);
  }
}

function namesIn<Name extends string>(flag: string, text: string, known: readonly Name[]): Name[] {
  const names = text.split(',') as Name[];
  const unknown = names.find((name) => !known.includes(name));
  if (unknown === undefined) return names;
  throw new LockstepError(
    'usage',
    `${flag} takes ${known.join(', ')}, or several with commas, not '${unknown}'.`,
  );
}

/**
 * Runs `coordinator doctor`: its findings, and the backends that work. If it fails, both that run
 * on GPUs are tried, and say for themselves what is wrong.
 */
async function askDoctor(
  timeoutMs: number,
): Promise<{ lines: string; working: readonly string[]; hasNvidiaGpu?: boolean }> {
  try {
    const answer = await run(process.execPath, [bins.coordinator, 'doctor', '--json'], {
      timeoutMs,
    });
    const { findings, backends, gpus } = JSON.parse(answer) as {
      findings: Finding[];
      backends: string[];
      gpus: unknown[];
    };
    return {
      lines: findings.map(describeFinding).join('\n'),
      working: backends,
      hasNvidiaGpu: gpus.length > 0,
    };
  } catch (error) {
    return {
      lines: `coordinator doctor failed: ${reasonOf(error)}`,
      working: ['cuda', 'webgpu', 'wasm'],
    };
  }
}

/** Runs a check to its end, or to its failure. One that hangs is left behind, so that the others run. */
async function* resultsOf(
  { name, check }: Part,
  subject: Subject,
  timeoutMs: number,
): AsyncGenerator<Found> {
  try {
    if (timeoutMs < 1000) throw new Error('There was no time left for it.');
    const results = check(subject, timeoutMs);
    const late = sleep(timeoutMs + graceMs, undefined, { ref: false });
    for (;;) {
      const next = await Promise.race([results.next(), late]);
      if (next === undefined) throw new Error('It did not end in its time.');
      if (next.done === true) return;
      yield next.value;
    }
  } catch (error) {
    yield failureOf(name, error);
  }
}

async function main(): Promise<number> {
  const args = process.argv.slice(2);
  const options = parse(args);
  if (options.help) {
    process.stdout.write(help);
    return 0;
  }
  if (options.archive !== undefined) {
    process.stdout.write(`${await writeArchive(options.archive, options.backends)}\n`);
    return 0;
  }
  const startMs = performance.now();
  const machine = machineLine(describeMachine());
  const skipsDoctor =
    options.backends?.join() === 'jit' && options.checks?.includes('doctor') === false;
  const {
    lines: doctor,
    working,
    hasNvidiaGpu,
  }: Awaited<ReturnType<typeof askDoctor>> = skipsDoctor
    ? { lines: '', working: [] }
    : await askDoctor(doctorShare * options.totalMs);
  if (!skipsDoctor) process.stdout.write(`${doctor}\n\n`);
  const results: Result[] = [];
  const report = async (found: readonly Result[]): Promise<void> => {
    results.push(...found);
    const seconds = Math.round((performance.now() - startMs) / 1000);
    for (const each of found)
      process.stdout.write(
        `${each.state.padEnd(9)} ${each.backend}, ${each.subject}: ${each.found} [${seconds} s]\n`,
      );
    // After each result, so that a machine that hangs leaves what was found until then.
    await writeFile(
      options.report,
      markdownOf({
        machine,
        command: ['npm run test:gpu --', ...args].join(' '),
        doctor,
        results,
        seconds,
      }),
    );
  };
  const onNvidia = hasNvidiaGpu === true && !working.includes('cuda') ? 'jit' : 'cuda';
  const backends =
    options.backends ?? [onNvidia, 'webgpu'].filter((name) => working.includes(name));
  if (backends.length === 0)
    await report([
      {
        backend: '-',
        subject: 'GPUs',
        state: 'FAILS',
        found: 'No backend for GPUs works here: the lines above say why.',
      },
    ]);
  const sizes = options.quick ? allSizes.quick : allSizes.full;
  const chosen = backends
    .flatMap((backend) =>
      (backend === 'jit' ? partsOfJit : partsOfOthers)
        .filter(({ name, isOptional }) => options.checks?.includes(name) ?? isOptional !== true)
        .map((part, place) => ({ backend, part, place })),
    )
    // Backends take turns, so that the promises of each come before the speed of any.
    .toSorted((left, right) => left.place - right.place);
  if (backends.length > 0 && chosen.length === 0 && options.checks?.includes('doctor') === false)
    throw new LockstepError(
      'usage',
      `--checks names no check of ${backends.join(' or ')}: --help lists them.`,
    );
  const comparesWithDdp = chosen.some(({ part }) => part.check === measureSpeed);
  // A few checks that were chosen have all of the time between them.
  const allShares = chosen.reduce(
    (sum, { part }) => sum + part.share,
    comparesWithDdp ? pyTorchShare : 0,
  );
  const timeFor = (share: number): number =>
    Math.min(
      (share / Math.min(1, allShares)) * options.totalMs,
      startMs + usable * options.totalMs - performance.now(),
    );
  await report([]);
  for (const { backend, part } of chosen) {
    const reference =
      working.includes('tensorflow') && backend !== 'tensorflow' ? 'tensorflow' : 'wasm';
    const subject = { ...options, backend, reference, sizes };
    for await (const found of resultsOf(part, subject, timeFor(part.share)))
      await report([{ backend, ...found }]);
  }
  if (comparesWithDdp)
    await report(
      await measurePyTorch(
        options.python,
        options.recipes,
        sizes,
        Math.max(0, timeFor(pyTorchShare)),
      ),
    );
  process.stdout.write(`\nThe report is in ${options.report}.\n`);
  return results.some(({ state }) => state === 'FAILS') ? 1 : 0;
}

const code = await runProgram('test:gpu', main);
// A check that was left behind would keep this process alive.
process.stdout.write('', () => process.exit(code));
