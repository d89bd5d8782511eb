/**
 * Today's `fit` resumes the run directories of earlier ones. `script.cjs` in `test/fixtures/stored-runs/fit`
 * wrote them with two epochs: on 84d03c83, on 457bedde, and with the present form of the journal's
 * hashes. `expected.json` is what all three print for four epochs.
 *
 * If the last is refused, the form of the copy has changed: give `setupPrefix` of `journal.ts` the next
 * number, and store another run.
 */
import assert from 'node:assert/strict';
import { cp, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { launch, root, temporaryDirectory } from '../support/harness.ts';
import { assertEqualWithinRounding } from './rounding.ts';

const stored = join(root, 'test/fixtures/stored-runs/fit');

async function resume(t: TestContext, name: string, ...more: string[]): Promise<string> {
  const directory = join(await temporaryDirectory(t), 'run');
  await cp(join(stored, name), directory, { recursive: true });
  const script = launch(t, [process.execPath, join(stored, 'script.cjs'), directory, '4', ...more]);
  await script.exited;
  return script.output();
}

describe('a stored run of fit, with a layer and a loss of its own', () => {
  for (const name of ['0.16.0', '0.17.0', 'form-3'])
    test(`of ${name} resumes to its losses and weights`, async (t) => {
      const isChecked = name === 'form-3';
      const output = await resume(t, name, ...(isChecked ? [] : ['1.5', '7', 'unchecked']));
      assert.match(output, /Resuming after step 4/);
      assertEqualWithinRounding(
        JSON.parse(/^\{"losses".*/m.exec(output)?.[0] ?? assert.fail(output)),
        JSON.parse(await readFile(join(stored, 'expected.json'), 'utf8')),
      );
    });

  test('refuses a script that it cannot check, unless that is allowed', async (t) =>
    assert.match(await resume(t, '0.17.0'), /"message":"An earlier release .*allowUnchecked/));

  test('refuses a script whose layer has another setting', async (t) =>
    assert.match(await resume(t, 'form-3', '2'), /a script with another model/));

  test('refuses a script with other samples', async (t) =>
    assert.match(await resume(t, 'form-3', '1.5', '3'), /a training on other samples/));
});
