/**
 * What `npm run native` built works. Skipped by name if it was not run; a failure if
 * LOCKSTEP_REQUIRE_NATIVE=1 demands it (CI).
 */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { describe, test } from 'node:test';
import { checkBackend } from '../../packages/coordinator/src/machine/local-workers/backend-check.ts';
import { repository, requireBuild } from '../support/tensorflow.ts';

const trainingProgram = `
  import { createRequire } from 'node:module';
  import { readdirSync } from 'node:fs';
  import { findInstallation } from './packages/tensorflow/src/native/store/installation.ts';
  import { requireTfjsNode } from './packages/tensorflow/src/native/binding/require-tfjs-node.ts';
  const tasks = () => readdirSync('/proc/self/task').length;
  const require = createRequire(process.cwd() + '/packages/worker/package.json');
  require('node:util').isNullOrUndefined = (value) => value === null || value === undefined;
  const before = tasks();
  requireTfjsNode('@tensorflow/tfjs-node', findInstallation('tensorflow').libraries);
  const tf = require('@tensorflow/tfjs-node');
  const x = tf.randomNormal([256, 512], 0, 1, 'float32', 1);
  const weights = tf.variable(tf.randomNormal([512, 512], 0, 0.05, 'float32', 2));
  const optimizer = tf.train.sgd(1);
  const losses = [1, 2, 3].map(() => optimizer.minimize(() => tf.mean(tf.square(tf.matMul(x, weights))), true).dataSync()[0]);
  const loaded = Object.keys(require.cache).filter((path) => path.endsWith('.node'));
  console.log(JSON.stringify({ version: tf.backend().binding.TF_Version, losses, loaded, threads: tasks() - before }));
`;

interface Training {
  readonly version: string;
  readonly losses: readonly [number, number, number];
  /** Paths of native addons that Node loaded by require. */
  readonly loaded: readonly string[];
  /** Number of threads that loading and training started. */
  readonly threads: number;
}

function train(intraOpThreads: number): Training {
  const flags = [
    '--conditions=source',
    '--import',
    'tsx',
    '--input-type=module',
    '--eval',
    trainingProgram,
  ];
  const env = {
    ...process.env,
    TF_CPP_MIN_LOG_LEVEL: '2',
    TF_NUM_INTEROP_THREADS: '1',
    TF_NUM_INTRAOP_THREADS: String(intraOpThreads),
  };
  const { stdout, stderr } = spawnSync(process.execPath, flags, {
    cwd: repository,
    encoding: 'utf8',
    timeout: 120_000,
    env,
  });
  assert.notEqual(stdout, '', stderr);
  return JSON.parse(stdout) as Training;
}

describe('installed native TensorFlow', () => {
  test('a second npm run native reports that it has nothing to do', (context) => {
    if (!requireBuild(context)) return;
    const { status, stdout, stderr } = spawnSync(
      process.execPath,
      ['packages/worker/bin/lockstep-native.js'],
      {
        cwd: repository,
        encoding: 'utf8',
        timeout: 60_000,
      },
    );
    assert.match(stdout, /^Nothing to do: .* is TensorFlow 2\.21\.0\.\n$/, stderr);
    assert.equal(status, 0);
  });

  test('is found by the bundled worker', async (context) => {
    if (!requireBuild(context)) return;
    const { reason, tensorflow } = await checkBackend('tensorflow', {
      environment: process.env,
      trains: true,
    });
    assert.deepEqual({ reason, tensorflow }, { reason: undefined, tensorflow: '2.21.0' });
  });

  test('is used by tfjs-node, which loads no addon of its own', (context) => {
    if (!requireBuild(context)) return;
    const { version, losses, loaded } = train(1);
    assert.equal(version, '2.21.0');
    assert.ok(losses[2] < losses[1] && losses[1] < losses[0], `losses ${losses.join(', ')}`);
    assert.deepEqual(
      loaded.filter((path) => path.includes('node_modules/@tensorflow')),
      [],
    );
  });

  test('TF_NUM_INTRAOP_THREADS controls the number of threads', (context) => {
    if (!requireBuild(context)) return;
    assert.equal(train(3).threads - train(1).threads, 2);
  });
});
