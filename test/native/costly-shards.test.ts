import assert from 'node:assert/strict';
import { test } from 'node:test';
import { writeModel } from '../../bench/tutorial-models.ts';
import { startRun, temporaryDirectory } from '../support/harness.ts';
import { requireBuild } from '../support/tensorflow.ts';

test('a small LSTM on one worker is advised once to use one shard', async (t) => {
  if (!requireBuild(t)) return;
  const layers = [{ kind: 'lstm', units: 2 }];
  const model = writeModel({ batchSize: 4, shape: [50, 1], layers }, await temporaryDirectory(t));
  async function adviceWith(shards: number) {
    const flags = `--spawn --backend tensorflow --workers 1 --steps 250 --batch-size 4 --shards ${shards}`;
    const run = await startRun(t, { args: [...model, ...flags.split(' ')] });
    await run.completed();
    return run.output().match(/(?<=new run with ).*(?= is faster. It gets other weights)/g);
  }
  assert.deepEqual(await adviceWith(4), ['--shards 1']);
  assert.equal(await adviceWith(1), null);
});
