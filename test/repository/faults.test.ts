/**
 * test/faults/README.md says what the table of faults says, and every test that the table names
 * exists.
 */
import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { root } from '../support/harness.ts';
import { documentFaults, outcomesIn } from '../faults/document.ts';
import { faults } from '../faults/table.ts';

const file = join(root, 'test/faults/README.md');

describe('fault table', () => {
  test('lists every fault once, each with a test or a reason', () => {
    assert.deepEqual(
      faults.map(({ id }) => id),
      Array.from({ length: 51 }, (_, index) => index + 1),
    );
    for (const { id, scenarios = {}, tests = [], untested } of faults)
      assert.ok(
        Object.keys(scenarios).length + tests.length > 0 || untested !== undefined,
        `fault ${id} has no test`,
      );
  });

  test('names only tests that exist', () => {
    for (const { id, tests = [] } of faults) {
      for (const { file, name } of tests) {
        assert.ok(existsSync(join(root, file)), `fault ${id}: ${file}`);
        const source = readFileSync(join(root, file), 'utf8');
        assert.ok(source.includes(name), `fault ${id}: ${file} has no test '${name}'`);
      }
    }
  });

  test('test/faults/README.md is up to date (npm run test:faults -- --write)', () => {
    const text = readFileSync(file, 'utf8');
    const outcomes = outcomesIn(text);
    assert.equal(text, documentFaults(faults, outcomes));
    for (const { id } of faults)
      assert.match(outcomes.get(id)!, /^(survived|skipped: .+|not tested|not run)$/, `fault ${id}`);
  });
});
