/**
 * The binding to TensorFlow's C interface (packages/tensorflow/src/native/binding), where it does more
 * than pass a call on.
 */
import assert from 'node:assert/strict';
import { describe, test, type TestContext } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import type { Tensor } from '@lockstep/shared';
import { bindingOf, tensorHandle } from '../../packages/tensorflow/src/native/binding/binding.ts';
import { addFunction } from '../../packages/tensorflow/src/native/binding/graphs.ts';
import { loadNative } from '../support/tensorflow.ts';

async function load(t: TestContext) {
  const tf = await loadNative(t);
  return tf && { tf, binding: bindingOf(tf)! };
}

/** An array that begins `offset` elements behind a multiple of 64 bytes. */
function arrayAt(
  addressOf: (values: ArrayBufferView) => bigint,
  length: number,
  offset = 0,
): Float32Array {
  const memory = new Float32Array(length + 16 + offset);
  const start = Number(-addressOf(memory) & 63n) / 4 + offset;
  return memory.subarray(start, start + length);
}

async function collectGarbage(): Promise<void> {
  setFlagsFromString('--expose-gc');
  await setImmediate();
  (runInNewContext('gc') as () => void)();
}

describe('native binding', () => {
  test('an aligned array is read in place, and any other is copied', async (t) => {
    const { tf, binding } = (await load(t)) ?? {};
    if (!tf || !binding) return;
    const { c, status, checked, addressOf } = binding.runtime;
    const seen = [0, 1].map((offset) => {
      const values = arrayAt(addressOf, 32, offset);
      const tensor = tf.tensor(values);
      const start = checked(c.TFE_TensorHandleDevicePointer(tensorHandle(tf, tensor), status));
      values[0] = 7;
      return { isZeroCopy: start === addressOf(values), first: tensor.dataSync()[0] };
    });
    assert.deepEqual(seen, [
      { isZeroCopy: true, first: 7 },
      { isZeroCopy: false, first: 0 },
    ]);
  });

  test('a borrowed array lives exactly as long as a result that aliases it', async (t) => {
    const { tf, binding } = (await load(t)) ?? {};
    if (!tf || !binding) return;
    const make = () => {
      const values = arrayAt(binding.runtime.addressOf, 1024).fill(3);
      const input = tf.tensor(values);
      const part = tf.tidy(() => tf.slice(tf.reshape(input, [4, 256]), 2));
      const sum = tf.add(input, input);
      input.dispose();
      return { memory: new WeakRef(values.buffer), part, sum };
    };
    const { memory, part, sum } = make();
    await collectGarbage();
    assert.ok(memory.deref());
    assert.deepEqual(part.dataSync(), new Float32Array(512).fill(3));
    part.dispose();
    await collectGarbage();
    assert.equal(memory.deref(), undefined);
    assert.equal(sum.dataSync()[1023], 6);
  });

  test('tensors of every dtype round-trip, including empty and string tensors', async (t) => {
    const { tf } = (await load(t)) ?? {};
    if (!tf) return;
    const texts = ['', 'ä', 'longer than the 22 bytes that lie within a TF_TString'];
    for (const [values, dtype] of [
      [[1.5, -0, NaN], 'float32'],
      [[], 'float32'],
      [[-(2 ** 31), 5], 'int32'],
      [[1, 0], 'bool'],
      [texts, 'string'],
      [[], 'string'],
    ] as const) {
      const reshaped: Tensor = tf.tidy(() =>
        tf.reshape(tf.tensor([...values] as number[], [values.length], dtype), [1, values.length]),
      );
      assert.deepEqual(Array.from<unknown>(reshaped.dataSync()), values);
    }
  });

  test('a string operation accepts a borrowed input', async (t) => {
    const { binding } = (await load(t)) ?? {};
    if (!binding) return;
    const numbers = binding.createTensor(
      [1],
      binding.TF_FLOAT,
      arrayAt(binding.runtime.addressOf, 1).fill(2.5),
    );
    const [text] = binding.executeOp(
      'AsString',
      [{ name: 'precision', type: binding.TF_ATTR_INT, value: 1 }],
      [numbers],
      1,
    );
    assert.deepEqual(binding.tensorDataSync(text!.id), [new TextEncoder().encode('2.5')]);
  });

  test('an invalid call throws, and the next call works', async (t) => {
    const { tf, binding } = (await load(t)) ?? {};
    if (!tf || !binding) return;
    const before = binding.getNumOfTensors();
    assert.throws(
      () => binding.createTensor([3], binding.TF_FLOAT, new Float32Array(2)),
      /needs 12 bytes, but the array has 8/,
    );
    assert.throws(
      () => binding.createTensor([2], binding.TF_FLOAT, new Int32Array(2)),
      /does not match Int32Array/,
    );
    assert.throws(
      () => binding.createTensor([2], binding.TF_STRING, [new Uint8Array(1)]),
      /cannot be created from 1 strings/,
    );
    assert.throws(() => binding.executeOp('NoSuchOp', [], [], 1), /'NoSuchOp' is neither/);
    assert.throws(() => binding.executeOp('Neg', [], [-5], 1), /not referenced/);
    assert.throws(
      () => binding.loadSavedModel('ram://nowhere', 'serve'),
      /^Error: Failed to load SavedModel: /,
    );
    assert.throws(
      () => addFunction(binding.runtime, 'broken', Uint8Array.of(255), '', ''),
      /Invalid GraphDef/,
    );
    assert.equal(binding.getNumOfTensors(), before);
    assert.deepEqual(tf.neg(2).dataSync(), Float32Array.of(-2));
  });
});
