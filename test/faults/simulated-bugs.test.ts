/**
 * Bugs that are planted in the simulated programs are found: by the world that is known for each,
 * or by another one.
 */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { transform } from 'esbuild';
import { type PlantedBug, plantedBugs } from '../simulation/planted-bugs.ts';
import { huntPlantedBugs } from '../simulation/planted.ts';
import { isLong } from '../support/form.ts';
import { root } from '../support/harness.ts';

const worlds = 400;
/**
 * The short form hunts one bug of a star and one of replicas, since each needs a build of its own.
 * Only `npm run test:sim -- --planted` hunts those that show in so few worlds that it takes minutes
 * to find them again.
 */
const bugs = isLong
  ? plantedBugs.filter(({ world = Infinity }) => world <= worlds)
  : ['weights are sent', 'a replica adds slices'].map(findBug);

function findBug(firstWords: string): PlantedBug {
  return plantedBugs.find(({ name }) => name.startsWith(firstWords))!;
}

describe('planted bugs in the simulator', () => {
  test('the simulator finds the bugs that are planted in the programs', async () => {
    const lines: string[] = [];
    const found = await huntPlantedBugs({ bugs, worlds, logLine: (line) => lines.push(line) });
    assert.equal(found, bugs.length, lines.join('\n'));
  });

  test('every planted bug leaves code that compiles', async () => {
    for (const { name, file, find, replace } of plantedBugs) {
      const source = (await readFile(join(root, file), 'utf8')).replace(find, () => replace);
      await assert.doesNotReject(transform(source, { loader: 'ts' }), name);
    }
  });

  test('the bug hunt reports nothing for unchanged source', async () => {
    const bug = findBug('weights are sent');
    const nothing = { ...bug, replace: bug.find };
    assert.equal(await huntPlantedBugs({ bugs: [nothing], worlds: 3, logLine: () => {} }), 0);
  });
});
