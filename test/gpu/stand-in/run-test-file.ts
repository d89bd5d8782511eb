/** Runs tests that compute on `cuda` in their own process, which must start on the stand-in. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { bundledFile } from '../../support/bundled-program.ts';
import { launch, root, temporaryDirectory } from '../../support/harness.ts';
import { type Machine, standIn } from './stand-in.ts';

/** Asserts that the file has tests, and that all of them pass. `file`: from the project's root. */
export async function assertPassesOnStandIn(
  t: TestContext,
  file: string,
  differences: Partial<Machine> = {},
): Promise<void> {
  const machine = await standIn(await temporaryDirectory(t), { computes: true, ...differences });
  const program = await bundledFile(join(root, file));
  // With this variable, Node would report to the test runner instead of printing.
  const environment = { ...machine, NODE_TEST_CONTEXT: undefined };
  const run = launch(
    t,
    [process.execPath, '--test-reporter=spec', '--test-force-exit', ...program],
    environment,
  );
  assert.equal((await run.exited).code, 0, run.output());
  // A skipped suite counts no test as skipped, but it passes none.
  const [, passed, skipped] = /pass (\d+)[^]*skipped (\d+)/.exec(run.output())!;
  assert.ok(Number(passed) > 0 && skipped === '0', run.output());
  for (const line of run.output().match(/(?<=^ *✔ ).*/gm) ?? []) t.diagnostic(line);
}
