/** The kernels of `jit` on a card: whether they have their defined bits, and how long each takes. */
import { fileURLToPath } from 'node:url';
import { run } from '../../bench/processes.ts';
import type { Table } from '../../bench/report.ts';
import { attempt, type Check, sharing } from './checks.ts';
import { cacheOf, casesOf } from './step-times.ts';

const program = fileURLToPath(new URL('on-card.ts', import.meta.url));
const shownProblems = 3;

async function askCard<Answer>(
  args: readonly (string | number)[],
  timeoutMs: number,
  environment: NodeJS.ProcessEnv = {},
): Promise<Answer> {
  const all = [...process.execArgv, program, ...args.map(String)];
  const output = await run(process.execPath, all, { timeoutMs, environment });
  return JSON.parse(output.trim().split('\n').at(-1)!) as Answer;
}

export const checkPrimitives: Check = async function* ({ graphs }, timeoutMs) {
  const seed = process.env['LOCKSTEP_FUZZ_SEED'] ?? 1;
  yield await attempt(`primitives, bad indices and ${graphs} random graphs`, async () => {
    const problems = await askCard<string[]>(['check', seed, graphs], timeoutMs);
    if (problems.length === 0)
      return { state: 'holds', found: `No difference, with seed ${seed}.` };
    return {
      state: 'FAILS',
      found: [
        `${problems.length} problems, with seed ${seed}:`,
        ...problems.slice(0, shownProblems),
      ].join('\n'),
      output: problems.join('\n'),
    };
  });
};

export const timeKernels: Check = async function* (subject, timeoutMs) {
  // A profile has the recipe's size for GPUs, which is too much for a software driver.
  if (subject.sizes.gan !== undefined) return;
  const nextMs = sharing(timeoutMs);
  for (const each of casesOf(subject))
    yield await attempt(`kernels of ${each.name}, ${each.precision}`, async () => {
      const args = ['profile', each.name, each.precision];
      const table = await askCard<Table>(args, nextMs(), await cacheOf(each));
      return { state: 'measured', found: `${table.caption}.`, table };
    });
};
