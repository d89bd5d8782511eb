/** A script with `fit` gets the same weights and history, whatever its workers and crashes. */
import assert from 'node:assert/strict';
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import type { FitOptions } from '@lockstep/coordinator';
import { launch, root, temporaryDirectory } from '../support/harness.ts';
import { needsProc, processesNaming, until } from '../support/processes.ts';

async function runScript(
  t: TestContext,
  temporary: string,
  options: FitOptions,
  ...kill: string[]
) {
  const args = [
    join(root, 'test/fixtures/fit-script.cjs'),
    JSON.stringify({ backend: 'wasm', shards: 3, isPerShard: true, ...options }),
    ...kill,
  ];
  const script = launch(t, [process.execPath, ...args], { TMPDIR: temporary, WITH_OWN_LAYER: '1' });
  const { code } = await script.exited;
  return { code, output: script.output(), hash: /^hash (\w+)$/m.exec(script.output())?.[1] };
}

test(
  'fit gives the same weights with one worker, a killed worker and a restart',
  { skip: needsProc },
  async (t) => {
    const temporary = await temporaryDirectory(t);
    const one = await runScript(t, temporary, { workers: 1 });
    assert.equal(one.code, 0);
    assert.match(one.output, /Epoch 3\/3 .* val_loss=\S+ loss=\S+\n/);
    assert.deepEqual(await readdir(temporary), []);

    const lent = join(temporary, 'lent');
    const three = await runScript(
      t,
      temporary,
      { workers: 3, topology: 'mesh', runDir: lent },
      'worker',
      '2',
    );
    assert.equal(three.hash, one.hash);
    const events = await readFile(join(lent, 'workers-1/run/events.jsonl'), 'utf8');
    assert.match(events, /"way":"replicas"[^]*"worker-left"/);

    const options = { workers: 1, runDir: join(temporary, 'killed') };
    assert.equal((await runScript(t, temporary, options, 'script', '5')).code, null);
    await until(
      'the worker has ended',
      async () => (await processesNaming([temporary])).length === 0 || undefined,
    );
    const again = await runScript(t, temporary, options);
    assert.match(again.output, /Resuming after step (28|37),/);
    assert.equal(again.hash, one.hash);

    // Nothing is left to train, so no workers start.
    assert.equal((await runScript(t, temporary, options)).hash, one.hash);
    assert.ok(!(await readdir(options.runDir)).includes('workers-3'));
    assert.match(
      (await runScript(t, temporary, { ...options, seed: 2 })).output,
      /holds the training of a script with another model, other arguments/,
    );
  },
);
