/**
 * A process of its own that runs kernels of `jit` on the first GPU, since a faulty kernel ruins its
 * process's context. Its last line is the answer, as JSON.
 *
 * Arguments: `check SEED GRAPHS`, or `profile SUBJECT PRECISION`.
 */
import { runProgram } from '@lockstep/shared';
import type { SubjectName } from '../../bench/subjects.ts';
import type { TimedPrecision } from './checks.ts';

const [task, first, second] = process.argv.slice(2);
const code = await runProgram('on-card', async () => {
  const answer =
    task === 'check'
      ? await (await import('../jit/on-gpu.ts')).checkGpu(Number(first), Number(second))
      : await (
          await import('../../bench/calls.ts')
        ).profileOnGpu(first as SubjectName, second as TimedPrecision);
  console.log(JSON.stringify(answer));
  return 0;
});
// Threads of the runtime would keep it alive.
process.stdout.write('', () => process.exit(code));
