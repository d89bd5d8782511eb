/** How long a run waits for its workers. Pure. */
import type { RunSettings } from '@lockstep/shared';
import type { Options } from '../../options/option-table.ts';
import type { Plan } from '../../training/core/plan.ts';

/**
 * With a base of a billion parameters, even in 4 bits, loading, recording and compiling take
 * minutes, and so does a step on a CPU.
 */
const largeBaseBytes = 5e8;
const timesForLargeBases = 10;

export function timeoutsOf(
  options: Pick<Options, 'joinTimeout' | 'workerTimeout' | 'stopTimeout'>,
  { bases = {} }: Pick<RunSettings, 'bases'>,
): Pick<Plan, 'joinTimeoutMs' | 'workerTimeoutMs' | 'stopTimeoutMs'> {
  const baseBytes = Object.values(bases).reduce(
    (sum, { files }) => files.reduce((all, { bytes }) => all + bytes, sum),
    0,
  );
  const factor = baseBytes > largeBaseBytes ? timesForLargeBases : 1;
  return {
    joinTimeoutMs: factor * options.joinTimeout * 1000,
    workerTimeoutMs: factor * options.workerTimeout * 1000,
    // The scheduler does not wait longer for a large base.
    stopTimeoutMs: options.stopTimeout * 1000,
  };
}
