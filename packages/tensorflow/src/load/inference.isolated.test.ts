import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import * as tf from '@tensorflow/tfjs';
import { compileInference, prepareInference } from './inference.ts';

test('compiles for a program on another backend, which notices nothing', async () => {
  await tf.setBackend('cpu');
  const weight = tf.variable(tf.tensor([2, 3]));
  const offset = tf.tensor([10, 20]);
  const environment = { ...process.env };
  const preparing = Promise.all([prepareInference(tf), prepareInference(tf)]);
  while ((await Promise.race([preparing, setImmediate(true)])) === true) {
    tf.tidy(() => assert.deepEqual(tf.neg(offset).arraySync(), [-10, -20]));
    assert.equal(tf.getBackend(), 'cpu');
  }
  const tensors = tf.memory().numTensors;
  let calls = 0;
  const { run, dispose } = compileInference(
    tf,
    ({ x }) => ((calls += 1), [tf.add(tf.mul(x!, weight), offset)]),
    () => [weight],
  );
  for (const count of [1, 3, 3])
    tf.tidy(() => {
      const [found] = run({ x: tf.ones([count, 2]) });
      assert.equal(tf.getBackend(), 'cpu');
      // The program goes on with the result and the weight.
      assert.deepEqual(
        tf.sub(found!, weight).arraySync(),
        Array.from({ length: count }, () => [10, 20]),
      );
    });
  assert.equal(calls, 2, 'it was traced, and never ran eagerly');
  dispose();
  assert.equal(tf.memory().numTensors, tensors);
  assert.equal(tf.findBackend('wasm').numDataIds(), 1, 'only the constant is still there');
  assert.deepEqual({ ...process.env }, environment);
});
