/**
 * `npm run test:gpu`: whether Lockstep keeps its promises on this machine's GPUs, in at most 20
 * minutes and one report.
 *
 * Responsible for: what is tried in which order, the time for it, and the exit code: 0 if all of it
 * held. Not responsible for: the checks.
 */
import { writeFile } from 'node:fs/promises';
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
import { type Check, checkGradients, checkRecipes, checkWorkers, reasonOf } from './checks.ts';
import { markdownOf, type Result } from './report.ts';
import { measurePyTorch, measureSpeed } from './speed.ts';

const minuteMs = 60_000;
/** Share of the time limit that checks may use. The rest is for what has to be stopped. */
const usable = 0.9;
const doctorShare = 0.3;
const pyTorchShare = 0.15;
/**
 * The checks in their order: promises first, since what comes last is what a slow machine has no
 * time for. `share`: of the time, at most.
 */
const checks: readonly { readonly name: string; readonly check: Check; readonly share: number }[] =
  [
    { name: 'gradients', check: checkGradients, share: 0.3 },
    { name: 'workers', check: checkWorkers, share: 0.15 },
    { name: 'card', check: checkCard, share: 0.25 },
    { name: 'recipes', check: checkRecipes, share: 0.35 },
    { name: 'speed', check: measureSpeed, share: 0.5 },
  ];
const allSizes = {
  full: { batchSize: 32, steps: 5, measuredSteps: 110 },
  quick: {
    batchSize: 2,
    steps: 2,
    measuredSteps: 12,
    gan: { 'batch-size': 32, shards: 2, set: 'width=2', 'quality-images': 16 },
  },
};

const help = `npm run test:gpu -- [options]

  --report FILE     where the report goes [gpu-report.md]
  --backends NAMES  to test, with commas [cuda,webgpu, as far as they work]
  --recipes NAMES   to test, with commas [all that are built in, but for the GPT-2s]
  --checks NAMES    ${checks.map(({ name }) => name).join(', ')} [all]
  --minutes N       for all of it, at most [20]
  --python PATH     an interpreter with PyTorch, whose speed is measured too [python3]
  --quick           small batches and few steps, for a software driver
  --archive FILE    tests nothing: writes all of this into a .tar.gz for machines without internet and npm, with the TensorFlow of --backends
                    [of all that are installed here]
`;

const textOption = (value: string) => ({ type: 'string', default: value }) as const;

function parse(args: string[]) {
  const options = {
    report: textOption('gpu-report.md'),
    backends: { type: 'string' },
    recipes: textOption(recipeNames.filter((name) => !gpt2s.includes(name)).join()),
    checks: textOption(checks.map(({ name }) => name).join()),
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
    return {
      ...values,
      totalMs,
      backends:
        values.backends === undefined
          ? undefined
          : namesIn('--backends', values.backends, backendNames),
      recipes: namesIn('--recipes', values.recipes, recipeNames),
      checks: namesIn(
        '--checks',
        values.checks,
        checks.map(({ name }) => name),
      ),
    };
  } catch (error) {
    throw error instanceof LockstepError
      ? error
      : new LockstepError('usage', (error as Error).message);
  }
}

function namesIn(flag: string, text: string, known: readonly string[]): string[] {
  const names = text.split(',');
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
): Promise<{ lines: string; working: readonly string[] }> {
  try {
    const answer = await run(process.execPath, [bins.coordinator, 'doctor', '--json'], {
      timeoutMs,
    });
    const { findings, backends } = JSON.parse(answer) as {
      findings: Finding[];
      backends: string[];
    };
    return { lines: findings.map(describeFinding).join('\n'), working: backends };
  } catch (error) {
    return {
      lines: `coordinator doctor failed: ${reasonOf(error)}`,
      working: ['cuda', 'webgpu', 'wasm'],
    };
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
  const { lines: doctor, working } = await askDoctor(doctorShare * options.totalMs);
  process.stdout.write(`${doctor}\n\n`);
  const results: Result[] = [];
  const report = async (found: readonly Result[]): Promise<void> => {
    results.push(...found);
    for (const each of found)
      process.stdout.write(
        `${each.state.padEnd(9)} ${each.backend}, ${each.subject}: ${each.found}\n`,
      );
    const seconds = Math.round((performance.now() - startMs) / 1000);
    // After each check, so that a machine that hangs leaves what was found until then.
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
  const backends = options.backends ?? ['cuda', 'webgpu'].filter((name) => working.includes(name));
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
  const timeFor = (share: number): number =>
    Math.min(share * options.totalMs, startMs + usable * options.totalMs - performance.now());
  for (const { name, check, share } of checks.filter((each) =>
    options.checks.includes(each.name),
  )) {
    for (const backend of backends) {
      const timeoutMs = timeFor(share);
      const reference =
        working.includes('tensorflow') && backend !== 'tensorflow' ? 'tensorflow' : 'wasm';
      const subject = { backend, reference, recipes: options.recipes, sizes };
      const found =
        timeoutMs < 1000
          ? Promise.reject(new Error('There was no time left for it.'))
          : check(subject, timeoutMs);
      await report(
        await found.then(
          (all) => all.map((each) => ({ backend, ...each })),
          (error: unknown): Result[] => [
            { backend, subject: name, state: 'FAILS', found: reasonOf(error) },
          ],
        ),
      );
    }
  }
  if (options.checks.includes('speed'))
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

process.exitCode = await runProgram('test:gpu', main);
