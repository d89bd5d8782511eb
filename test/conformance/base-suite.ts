/**
 * What a base computes, on any backend and in each type: the numbers of plain float32 tensors with
 * the same values.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { float32Of, readValues, tensorsOfBase } from '@lockstep/models';
import type { Base, Tensor } from '@lockstep/shared';
import type { Backend, PhaseFunction } from '@lockstep/tensorflow';
import { writeSafetensors } from '../../packages/models/src/formats/testing.ts';
import { scratchDirectory } from '../../packages/shared/src/disk/testing.ts';
import { openBases } from '../../packages/worker/src/networks/base.ts';

/**
 * Bits of numbers near 1 and -1 in both types of 16 bits. As float32, two of them together may be
 * anything.
 */
const halves = (count: number): Buffer =>
  Buffer.from(
    Uint16Array.from(
      { length: count },
      (_, index) => 0x3c00 + index * 37 + (index % 3 === 0 ? 0x8000 : 0),
    ).buffer,
  );

export async function checkBase(t: TestContext, { tf, compile }: Backend): Promise<void> {
  const path = join(scratchDirectory(t), 'model.safetensors');
  const matrices = {
    'bf16.weight': { dtype: 'BF16', shape: [5, 4], bytes: halves(20) },
    'f16.weight': { dtype: 'F16', shape: [5, 4], bytes: halves(20) },
    'odd.weight': { dtype: 'BF16', shape: [5, 3], bytes: halves(15) },
    'f32.weight': { dtype: 'F32', shape: [5, 4], bytes: halves(40) },
  };
  const kernel = { dtype: 'BF16', shape: [2, 1, 3, 2], bytes: halves(12) };
  writeSafetensors(path, {
    ...matrices,
    kernel,
    batches: { dtype: 'I64', shape: [], bytes: Buffer.alloc(8) },
  });
  const tensorCount = tf.memory().numTensors;
  const network = (
    await openBases(tf, { base: { sha256: '', files: [{ name: '', bytes: 0, sha256: '', path }] } })
  )['base']!;
  const baseOf = (weights = network.frozen!): Base =>
    network.withWeights(weights) as unknown as Base;
  for (const [name, { dtype, shape, bytes }] of Object.entries(matrices)) {
    const phaseWith =
      (
        of: (weights: readonly Tensor[]) => Pick<Base, 'linear' | 'linearTransposed' | 'embedding'>,
      ): PhaseFunction =>
      ({ weights, inputs }) => {
        const base = of(weights['base']!);
        const loss = (x: Tensor): Tensor =>
          tf.sum(
            tf.square(
              base.linearTransposed(
                tf.tanh(base.linear(tf.add(x, base.embedding(inputs['ids']!, name)), name)),
                name,
              ),
            ),
          );
        const { value, grad } = tf.valueAndGrad(loss)(inputs['x']!);
        return { gradient: grad, loss: value, metrics: {} };
      };
    const matrix = (): Tensor => tf.tensor(float32Of(dtype, bytes), shape);
    const product = (x: Tensor, isTransposed: boolean): Tensor =>
      tf.reshape(tf.matMul(tf.reshape(x, [6, -1]), matrix(), false, isTransposed), [2, 3, -1]);
    const plain = phaseWith(() => ({
      linear: (x) => product(x, true),
      linearTransposed: (x) => product(x, false),
      embedding: (ids) => tf.reshape(tf.gather(matrix(), tf.reshape(ids, [-1])), [2, 3, -1]),
    }));
    const resultOf = (phase: PhaseFunction): number[] =>
      tf.tidy(() => {
        const inputs = {
          x: tf.randomNormal([2, 3, shape[1]!], 0, 0.1, 'float32', 1),
          ids: tf.tensor([4, 0, 1, 1, 3, 2], [2, 3], 'int32'),
        };
        const { gradient, loss } = phase({ weights: { base: network.frozen! }, inputs });
        return [...loss.dataSync(), ...gradient.dataSync()];
      });
    const compiled = compile(phaseWith(baseOf));
    const wanted = resultOf(plain);
    assert.ok(wanted.some((value) => value !== 0) && wanted.every(Number.isFinite), name);
    for (const phase of [phaseWith(baseOf), compiled, compiled])
      assert.deepEqual(resultOf(phase), wanted, name);
    compiled.close?.();
    assert.deepEqual(
      tf.tidy(() => baseOf().weight(name).dataSync()),
      float32Of(dtype, bytes),
      name,
    );
  }
  tf.tidy(() => {
    assert.deepEqual(baseOf().weight('kernel').shape, kernel.shape);
    assert.throws(
      () => baseOf().weight('f16.weigth'),
      /the base model 'base' has no weight 'f16.weigth'. It has 5 others, such as 'f16.weight'/,
    );
    assert.throws(
      () => baseOf().linear(tf.ones([1, 5]), 'f16.weight'),
      /linear takes float32 \[..., 4\] for it, not float32 \[1, 5\]/,
    );
    assert.throws(() => baseOf().linear(tf.ones([1, 2]), 'kernel'), /but a matrix is needed/);
  });
  network.dispose();
  assert.equal(tf.memory().numTensors, tensorCount);
}

/** A matrix of 200 rows in 16, 8 and 4 bits, whole and in slices of 64 rows. */
export async function checkQuantizedBase(t: TestContext, { tf, compile }: Backend): Promise<void> {
  const path = join(scratchDirectory(t), 'model.safetensors');
  const shape = [200, 64];
  const numbers = Uint16Array.from(
    { length: 200 * 64 },
    (_, index) => 0x3c00 + ((index * index) % 509) + (index % 3 === 0 ? 0x8000 : 0),
  );
  writeSafetensors(path, {
    matrix: { dtype: 'BF16', shape, bytes: new Uint8Array(numbers.buffer) },
  });
  const tensorCount = tf.memory().numTensors;
  for (const bits of [undefined, 8, 4] as const)
    for (const largestWhole of [Infinity, 4096]) {
      const files = [{ name: '', bytes: 0, sha256: '', path }];
      const network = (
        await openBases(
          tf,
          { base: { sha256: '', files } },
          { base: { bits: () => bits } },
          { largestWhole },
        )
      )['base']!;
      const values = await readValues((await tensorsOfBase([path]))[0]!, bits);
      const compiled = compile(({ weights, inputs }) => {
        const base = network.withWeights(weights['base']!) as unknown as Base;
        const loss = (x: Tensor): Tensor =>
          tf.sum(
            tf.tanh(base.linear(tf.add(x, base.embedding(inputs['ids']!, 'matrix')), 'matrix')),
          );
        const { value, grad } = tf.valueAndGrad(loss)(inputs['x']!);
        return { gradient: grad, loss: value, metrics: {} };
      });
      tf.tidy(() => {
        assert.deepEqual(
          (network.withWeights(network.frozen!) as unknown as Base).weight('matrix').dataSync(),
          values,
          `${bits} bits`,
        );
        const matrix = tf.tensor(values, shape);
        const ids = tf.tensor([199, 0, 64], [3], 'int32');
        const x = tf.randomNormal([3, 64], 0, 1, 'float32', 1);
        const wanted = tf.grad((each) =>
          tf.sum(tf.tanh(tf.matMul(tf.add(each, tf.gather(matrix, ids)), matrix, false, true))),
        )(x);
        const { gradient } = compiled({ weights: { base: network.frozen! }, inputs: { x, ids } });
        const error = tf.div(tf.norm(tf.sub(gradient, wanted)), tf.norm(wanted)).dataSync()[0]!;
        assert.ok(error < 1e-5, `${bits} bits, whole up to ${largestWhole}: ${error}`);
      });
      compiled.close?.();
      network.dispose();
    }
  assert.equal(tf.memory().numTensors, tensorCount);
}
