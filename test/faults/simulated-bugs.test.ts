/**
 * Bugs that are planted in the simulated programs are found: by the world that is known for each,
 * or by another one.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { plantedBugs } from '../simulation/planted-bugs.ts';
import { huntPlantedBugs } from '../simulation/planted.ts';

const worlds = 400;
/**
 * `npm run test:sim -- --planted` hunts the others too, which show in so few worlds that it takes
 * minutes to find them again.
 */
const bugs = plantedBugs.filter(({ world = Infinity }) => world <= worlds);

test('the simulator finds the bugs that are planted in the programs', async () => {
  const lines: string[] = [];
  const found = await huntPlantedBugs({ bugs, worlds, say: (line) => lines.push(line) });
  assert.equal(found, bugs.length, lines.join('\n'));
});
