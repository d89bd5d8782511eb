/** A short run that tests repeat with other workers, addresses and faults. */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import type { Finished } from './harness.ts';
import { trainBare } from './here.ts';
import { usualBackend } from './numerics.ts';
import { eventsNamed, type Outcome } from './scenarios.ts';

export const steps = 40;
/** Two phases of four shards. */
export const shardsInStep = 2 * 4;
export const short = ['--grid-every', '0', '--checkpoint-every', '0'];
export const training = [...short, '--batch-size', '16', '--steps', String(steps)];
export const spawned = ['--spawn', '--backend', usualBackend()];
export const localCarrier = process.platform === 'darwin' ? 'inline' : 'shm';

export async function outcomeOf(run: Finished): Promise<Outcome> {
  const { weightsSha256 } = await run.completed();
  return { weightsSha256, losses: await run.losses() };
}

export const shardsCommitted = async (run: Finished): Promise<Record<string, number>> =>
  (await eventsNamed(run, 'coordinator-ended')).at(-1)!['shardsCommitted'] as Record<
    string,
    number
  >;

/**
 * Checks that each worker of the run's last coordinator used this carrier and had shards committed.
 * Returns the number of those shards.
 */
export async function assertAllWorked(
  run: Finished,
  workers: number,
  carrier: string,
): Promise<number> {
  const committed = await shardsCommitted(run);
  assert.equal(Object.keys(committed).length, workers);
  for (const [worker, count] of Object.entries(committed))
    assert.ok(count > 0, `${worker} committed nothing`);
  for (const joined of (await eventsNamed(run, 'worker-joined')).slice(-workers))
    assert.equal(joined['carrier'], carrier);
  return Object.values(committed).reduce((sum, count) => sum + count, 0);
}

let reference: Promise<Outcome> | undefined;
/** Weights and losses of a run with one worker that nothing disturbs; computed once. */
export const undisturbed = (t: TestContext): Promise<Outcome> =>
  (reference ??= trainBare(t, { args: training }).then(outcomeOf));
