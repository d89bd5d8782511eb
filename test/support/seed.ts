/**
 * The seed of all random test inputs. scripts/test.mjs imports this file into each test process,
 * and draws a new seed for the long form. So a property fails only after a change, and
 * LOCKSTEP_FUZZ_SEED replays a failure of the long form.
 */
import fc from 'fast-check';
import { scaleRuns } from './form.ts';

export const seed = Number(process.env['LOCKSTEP_FUZZ_SEED'] ?? 1);
if (!Number.isSafeInteger(seed))
  throw new Error(
    `LOCKSTEP_FUZZ_SEED must be a whole number, not '${process.env['LOCKSTEP_FUZZ_SEED']}'.`,
  );

// The number of runs is for properties that name none.
fc.configureGlobal({ seed, numRuns: scaleRuns(160) });
