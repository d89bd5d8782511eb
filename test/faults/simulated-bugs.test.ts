/**
 * Bugs that are planted in the simulated programs are found: by the world that is known for each,
 * or by another one. Without a bug, the worlds keep their rules.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { plantedBugs } from '../simulation/planted-bugs.ts';
import { huntPlantedBugs } from '../simulation/planted.ts';
import { simulate } from '../simulation/simulate.ts';

const worlds = 400;
/**
 * `npm run test:sim -- --planted` hunts the others too, which show in so few worlds that it takes
 * minutes to find them again.
 */
const bugs = plantedBugs.filter(({ world = Infinity }) => world <= worlds);

test('the simulator finds the bugs that are planted in the programs', async () => {
  const lines: string[] = [];
  const found = await huntPlantedBugs({ bugs, worlds, logLine: (line) => lines.push(line) });
  assert.equal(found, bugs.length, lines.join('\n'));
});

test('the hunt finds a bug that is planted, and none where nothing is', async () => {
  const bug = plantedBugs.find(({ name }) => name.startsWith('weights are sent'))!;
  const nothing = { ...bug, replace: bug.find };
  assert.equal(await huntPlantedBugs({ bugs: [bug, nothing], worlds: 3, logLine: () => {} }), 1);
});

test('worlds 21 to 100 keep their rules, as the first 20 do in npm test', async () => {
  for (let seed = 21; seed <= 100; seed += 1) await simulate(seed);
});
