/** A test of the fault suite itself: does it find bugs that are put into the project on purpose? */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { root } from '../support/harness.ts';
import { longOnly } from '../support/form.ts';
import { plantedBugs } from './planted-bugs.ts';
import { missedBugs } from './planted.ts';

describe('planted bugs in real processes', () => {
  test('every planted bug still matches the source and names an existing test', () => {
    for (const { name, file, find, replace, shownBy } of plantedBugs) {
      assert.equal(
        readFileSync(join(root, file), 'utf8').split(find).length,
        2,
        `${name}: ${file} must have exactly once: ${find}`,
      );
      assert.notEqual(find, replace);
      assert.ok(
        readFileSync(join(root, shownBy.file), 'utf8').includes(shownBy.name),
        `${name}: ${shownBy.file} has no '${shownBy.name}'`,
      );
    }
  });

  test('every planted bug fails its test', { skip: longOnly }, async (t) => {
    assert.deepEqual(await missedBugs(plantedBugs, (line) => t.diagnostic(line)), []);
  });
});
