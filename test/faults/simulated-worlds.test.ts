/** Many worlds of the simulator (test/simulation). The long form has new ones each time. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { simulate } from '../simulation/simulate.ts';
import { isLong } from '../support/form.ts';
import { seed as firstSeed } from '../support/seed.ts';

const worlds = isLong ? 2000 : 60;
const worldsOfTest = 50;

describe('simulated worlds', () => {
  for (let from = firstSeed; from < firstSeed + worlds; from += worldsOfTest)
    test(`${from} to ${from + worldsOfTest - 1} keep their invariants, and one replays exactly`, async () => {
      const { hash } = await simulate(from);
      for (let seed = from + 1; seed < from + worldsOfTest; seed += 1) await simulate(seed);
      assert.equal((await simulate(from)).hash, hash, `world ${from} has changed`);
    });
});
