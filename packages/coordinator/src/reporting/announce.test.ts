import assert from 'node:assert/strict';
import { resolve } from 'node:path';
import { describe, test } from 'node:test';
import { createLogger } from '@lockstep/shared';
import { type Announcement, announce } from './announce.ts';

const defaults = {
  bind: 'tcp://127.0.0.1:5555',
  metricsPort: 9464,
  data: undefined,
  learningRate: undefined,
  spawn: true,
};

function linesOf(
  options: Partial<Announcement['options']> & { learningRate?: number },
  others: Partial<Announcement['addresses']> = {},
  set?: readonly string[],
): string[] {
  let text = '';
  const log = createLogger({
    level: 'info',
    destination: { write: (line) => void (text += line) },
  });
  const prepared = {
    recipe: { name: 'digits' },
    dataset: {
      count: 60_000,
      source: 'MNIST',
      fields: [{ name: 'image', shape: [28, 28], dtype: 'uint8' }],
    },
    plan: {
      run: { batchSize: 64, shardCount: 4, seed: 1 },
      totalSteps: 937,
      values: {
        batchSize: { value: 64, origin: 'typed' },
        epochs: { value: 1, origin: 'recipe' },
        steps: { value: 937, origin: 'derived', from: ['epochs', 'batchSize'] },
        learningRate: { value: options.learningRate ?? 0.001, origin: 'recipe' },
      },
      resolvedFlags: { set, learningRate: options.learningRate },
    },
  } as unknown as Announcement['prepared'];
  const links = {
    endpoint: 'tcp://127.0.0.1:5555',
    url: 'http://127.0.0.1:9464',
    link: 'http://127.0.0.1:9464/',
  };
  const run = { checkpoint: undefined, directory: { path: resolve('run') } } as Announcement['run'];
  announce({
    addresses: { ...links, metricsPort: 9464, isOpenToRead: false, hasKeys: false, ...others },
    options: { ...defaults, ...options },
    devices: { workers: 1 },
    prepared,
    run,
    log,
  });
  return text
    .trimEnd()
    .split('\n')
    .map((line) => line.replace(/^\S+ /, ''));
}

describe('startup log', () => {
  test('names what is trained and where to watch it', () => {
    assert.deepEqual(linesOf({}), [
      'INFO Recipe digits: 937 steps (1 epoch of 60000 MNIST samples), batch size 64 in 4 shards (micro-batches), learning rate 0.001, seed 1.',
      'INFO Run directory: run',
      'INFO Live page at http://127.0.0.1:9464/',
    ]);
  });

  test("shows a learning rate that overrides the recipe's", () => {
    assert.match(linesOf({ learningRate: 1.41e-4 })[0]!, /, learning rate 0\.000141, seed 1\.$/);
  });

  test("shows the recipe's settings, including GPU defaults", () => {
    assert.match(
      linesOf({}, {}, ['width=32', 'depth=1'])[0]!,
      /, --set width=32 depth=1, seed 1\.$/,
    );
  });

  test('adds a line for non-default addresses and data', () => {
    const listening =
      'INFO Listening at tcp://127.0.0.1:5555. Metrics at http://127.0.0.1:9464/metrics';
    for (const [options, line] of [
      [{ spawn: false }, listening],
      [{ metricsPort: 0 }, listening],
      [{ bind: 'tcp://127.0.0.1:0' }, listening],
    ] as const)
      assert.equal(linesOf(options)[2], line);
    assert.equal(linesOf({ data: 'pictures' })[1], 'INFO Data: MNIST: image 28 x 28');
    assert.match(linesOf({}, { isOpenToRead: true }).at(-1)!, /^WARN .*--metrics-token/);
  });

  test('warns only if a host name in --bind resolves to loopback', () => {
    const warningsOf = (bind: string, endpoint: string): string[] =>
      linesOf({ bind }, { endpoint, hasKeys: true }).filter((line) => line.startsWith('WARN'));
    for (const endpoint of ['tcp://127.0.1.1:5555', 'tcp://[::1]:5555'])
      assert.match(
        warningsOf('tcp://trainer:5555', endpoint).join(),
        /other hosts cannot reach\. .* --bind tcp:\/\/0\.0\.0\.0:5555,/,
      );
    assert.deepEqual(warningsOf('tcp://trainer:5555', 'tcp://10.0.0.7:5555'), []);
    assert.deepEqual(warningsOf('tcp://localhost:5555', 'tcp://127.0.0.1:5555'), []);
    assert.deepEqual(warningsOf('ipc:///tmp/run', 'ipc:///tmp/run'), []);
  });
});
