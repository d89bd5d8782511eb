/**
 * Workers on Windows and on arm64 train one run with a coordinator on Linux, and it ends with the
 * hashes that Linux on x64 recorded.
 */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { bins, root, startRun } from '../support/harness.ts';
import { until } from '../support/processes.ts';
import { eventsNamed, waitForLate } from '../support/scenarios.ts';
import { longOnly } from '../support/form.ts';
import { arm64, timeoutMs, startOn, windows } from './systems.ts';

const reference = JSON.parse(
  readFileSync(join(root, 'test/fixtures/reference-runs.json'), 'utf8'),
) as {
  readonly arguments: readonly string[];
  readonly runs: Readonly<Record<string, object>>;
};
/** Without `--spawn`, the backend is a flag of each worker. */
const settings = reference.arguments.filter((word) => word !== '--backend' && word !== 'wasm');
const systems = { windows, arm64 };

// The emulated processor is the slower one, so the short form kills that worker.
for (const [killed, form] of [
  ['arm64', false],
  ['windows', longOnly],
] as const) {
  const skip = form || windows.skip || arm64.skip;
  test(
    `Windows and arm64 workers give the reference hashes when the one on ${killed} is killed`,
    { skip },
    async (t) => {
      const patient = [
        '--worker-timeout',
        String(timeoutMs / 1000),
        '--join-timeout',
        String(timeoutMs / 1000),
      ];
      // Without `waitForLate`, the faster worker would compute the shards of the slower one too.
      const flags = [
        '--recipe',
        'gan',
        '--workers',
        '2',
        '--grid-every',
        '0',
        ...patient,
        ...waitForLate,
      ];
      // Wine has a home folder of its own, without the run's default key.
      const run = await startRun(t, { args: [...settings, ...flags, '--insecure'], timeoutMs });
      const connect = ['--connect', await run.endpoint(), '--backend', 'wasm'];
      const start = (name: keyof typeof systems) =>
        startOn(t, systems[name], [bins.worker, '--name', name, ...connect]);
      const workers = { windows: await start('windows'), arm64: await start('arm64') };

      const hasEnded = (): boolean =>
        [run, workers.windows, workers.arm64].some(({ child }) => child.exitCode !== null);
      await until(
        'two steps',
        async () => hasEnded() || (await run.losses()).length >= 2,
        timeoutMs,
      );
      workers[killed].child.kill('SIGKILL');
      const stepsBeforeKill = (await run.losses()).length;

      const { weightsSha256 } = await run.completed();
      const losses = readFileSync(join(run.directory, 'losses.jsonl'));
      assert.deepEqual(
        { weightsSha256, lossesSha256: createHash('sha256').update(losses).digest('hex') },
        reference.runs['gan'],
      );
      assert.ok(stepsBeforeKill < (await run.losses()).length, 'the kill came before the end');
      const fingerprints = (await eventsNamed(run, 'worker-joined')).map(
        ({ fingerprint }) => fingerprint,
      );
      assert.equal(
        new Set(fingerprints).size,
        1,
        'both would be admitted without --allow-mixed-numerics',
      );
      const [ended] = await eventsNamed(run, 'coordinator-ended');
      const committed = ended!['shardsCommitted'] as Record<string, number>;
      for (const name of Object.keys(systems))
        assert.ok(committed[name]! > 0, `${name} committed nothing`);
    },
  );
}
