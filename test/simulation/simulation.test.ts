/**
 * A short form of `npm run test:sim`: worlds of whole programs, none of which may break its rules
 * (I1, I2, I4, I5, I6, I7, I8). test/faults/simulated-worlds.test.ts has more.
 */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { plantedBugs } from './planted-bugs.ts';
import { type SimulationResult, simulate, WorldFailure } from './simulate.ts';
import { passes } from './training.ts';

const root = dirname(dirname(dirname(fileURLToPath(import.meta.url))));
/** The rare orders of events are in the worlds that notice a planted bug, or have noticed a real one. */
const seeds = new Set([
  1,
  // A pool whose first step leaves out the first phase.
  37,
  // A run that resumes within a step keeps the losses of its earlier rounds.
  67,
  // Short rounds, which take each fast path.
  259,
  // Machines with different backends.
  16,
  ...plantedBugs.flatMap(({ world }) => world ?? []),
]);

describe('deterministic simulation', () => {
  const results = new Map<number, SimulationResult>();

  test(`the ${seeds.size} chosen worlds keep their invariants`, async () => {
    for (const seed of seeds) results.set(seed, await simulate(seed));
    for (const [path, count] of Object.entries(passes))
      assert.ok(count > 0, `no world has ${path}`);
  });

  // The first world has loaded modules and compiled networks, which the same one now finds ready.
  test('a run replays exactly from its seed, and differs for another seed', async () => {
    const { hash } = await simulate(1);
    assert.equal(hash, (results.get(1) ?? (await simulate(1))).hash);
    assert.notEqual(hash, (results.get(37) ?? (await simulate(37))).hash);
  });

  test('a failure prints the seed, the replay command and the last events', () => {
    const { message } = new WorldFailure(7, new Error('the reason'), ['what happened last']);
    assert.match(
      message,
      /World 7 .*npm run test:sim -- --seed 7\nwhat happened last\nError: the reason/s,
    );
  });

  test('at least twenty planted bugs still match the source', async () => {
    assert.ok(plantedBugs.length >= 20);
    for (const { name, file, find, replace } of plantedBugs) {
      const source = await readFile(join(root, file), 'utf8');
      assert.equal(
        source.split(find).length,
        2,
        `${name}: ${file} must have exactly once: ${find}`,
      );
      assert.notEqual(find, replace);
    }
  });
});
