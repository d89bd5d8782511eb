/**
 * The order of a run's log lines and events, on which people and their scripts rely.
 * UPDATE_GOLDEN=1 stores it anew.
 */
import assert from 'node:assert/strict';
import { readdir, readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { describe, test } from 'node:test';
import { fewDigits } from '../support/few-digits.ts';
import { filesOf, launch, root, temporaryDirectory } from '../support/harness.ts';
import { trainHere } from '../support/here.ts';
import { listGpus, needsShell } from '../support/listed-gpus.ts';

const file = join(root, 'test/fixtures/orders.json');

/** Whether and when these appear depends on the speed of the machine and of its disk. */
const timedLines = /^\w+ (step N|Waiting for|Still waiting|Images of)/;
const timedEvents = new Set(['checkpoint', 'waiting']);

async function checkOrder(name: string, directory: string) {
  const log = await readFile(join(directory, 'coordinator.log'), 'utf8');
  const lines = [...log.matchAll(/(?:INFO|WARN|ERROR) .*/g)].map(([line]) =>
    line
      .split(/ +/, 4)
      .map((word) => (/[\d/\\]/.test(word) ? 'N' : word))
      .join(' '),
  );
  const events = (await filesOf(directory).events()).map(({ event }) => String(event));
  const order = {
    log: lines.filter((line) => !timedLines.test(line)),
    events: events.filter((event) => !timedEvents.has(event)),
  };
  const stored = JSON.parse(await readFile(file, 'utf8')) as Record<string, typeof order>;
  if (process.env['UPDATE_GOLDEN'] === '1')
    return writeFile(file, `${JSON.stringify({ ...stored, [name]: order }, undefined, 2)}\n`);
  // Other machines have lines of their own, such as on their cores or on a late worker.
  for (const part of ['log', 'events'] as const) {
    const expected = stored[name]![part];
    assert.deepEqual(
      order[part].filter((line) => expected.includes(line)),
      expected,
    );
  }
}

const smallGan = [...fewDigits, ...'--set width=2 --batch-size 8 --steps 2'.split(' ')];

describe('order of log lines and events', () => {
  test('matches the stored order for a new, a resumed and a finished run', async (t) => {
    const scored = '--shards 2 --quality-images 64 --keep-best fid'.split(' ');
    await listGpus(t, 0);
    const { directory } = await trainHere(t, { args: [...smallGan, ...scored], inherits: true });
    await checkOrder('new', directory);
    for (const args of [['--resume', '--steps', '3'], ['--resume']])
      await trainHere(t, { args, directory, inherits: true });
    await checkOrder('resumed', directory);
  });

  test('matches the stored order for a private run', async (t) => {
    const { directory } = await trainHere(t, { args: ['--epsilon', '3', '--steps', '2'] });
    await checkOrder('private', directory);
  });

  test(
    'matches the stored order for a run replanned for other devices',
    { skip: needsShell },
    async (t) => {
      await listGpus(t, 1);
      const { directory } = await trainHere(t, { args: smallGan, inherits: true });
      await checkOrder('replanned', directory);
    },
  );

  test('matches the stored order for the worker pool of fit', async (t) => {
    const runDir = await temporaryDirectory(t);
    const lockstep = JSON.stringify({ runDir, workers: 1, backend: 'wasm' });
    const script = `(async () => {
    const tf = require('@tensorflow/tfjs');
    const { fit } = await import('@lockstep/coordinator');
    const model = tf.sequential({ layers: [tf.layers.dense({ units: 1, inputShape: [2] })] });
    model.compile({ optimizer: 'sgd', loss: 'meanSquaredError' });
    await fit(model, tf.ones([8, 2]), tf.ones([8, 1]), { batchSize: 4, lockstep: ${lockstep} });
  })()`;
    assert.equal((await launch(t, [process.execPath, '-e', script]).exited).code, 0);
    const names = await readdir(runDir, { recursive: true });
    const log = names.find((name) => name.endsWith('coordinator.log'))!;
    await checkOrder('pool', join(runDir, dirname(log)));
  });
});
