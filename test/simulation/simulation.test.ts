/**
 * A short form of `npm run test:sim`: worlds of whole programs, none of which may break its rules
 * (I1, I2, I4, I6, I7, I8). test/faults/simulated-bugs.test.ts has more.
 */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { scaleRuns } from '../support/form.ts';
import { plantedBugs } from './planted-bugs.ts';
import { simulate, WorldFailure } from './simulate.ts';
import { drawsLazyPhases, drawsMixedMachines } from './world.ts';

const root = dirname(dirname(dirname(fileURLToPath(import.meta.url))));
const worlds = scaleRuns(40);

describe('deterministic simulation', () => {
  test(`${worlds} simulated runs keep their invariants`, async () => {
    for (let seed = 1; seed <= worlds; seed += 1) await simulate(seed);
  });

  test('runs whose phases skip steps and share batches keep their invariants', async () => {
    // World 37 is a pool whose first step leaves out the first phase.
    const seeds = [37, ...Array.from({ length: 2 * worlds }, (_, index) => worlds + 1 + index)];
    for (const seed of seeds.filter(drawsLazyPhases)) await simulate(seed);
  });

  test('runs on mixed machines take the majority, in whatever order they come', async () => {
    const seeds = Array.from({ length: 5 * worlds }, (_, index) => worlds + 1 + index);
    for (const seed of seeds.filter(drawsMixedMachines)) await simulate(seed);
  });

  test('a run replays exactly from its seed, and differs for another seed', async () => {
    const hashes: string[] = [];
    for (const seed of [40, 41, 40]) hashes.push((await simulate(seed)).hash);
    assert.equal(hashes[0], hashes[2]);
    assert.notEqual(hashes[0], hashes[1]);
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
