import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { type Apply, inputRows } from '@lockstep/shared';
import * as tf from '@tensorflow/tfjs';
import { createClassCodes } from './class-codes.ts';

const length = 12;
tf.env().set('PROD', true);

/** A generator that has only the frozen layers, and so returns what trained ones would get. */
function build(counts: number[]) {
  const codes = createClassCodes(counts, length);
  const inputs = tf.input({ shape: [length] });
  const model = tf.model({ inputs, outputs: codes.addCode(tf, inputs) });
  const frozenWeights = Object.fromEntries(
    model.nonTrainableWeights.map((weight) => [weight.originalName, weight.read()]),
  );
  const generator = Object.assign((z: tf.Tensor) => model.apply(z), { frozenWeights });
  return { codes, generator: generator as unknown as Apply };
}

const noise = (count: number) =>
  tf.tensor(inputRows({ shape: [length], distribution: 'normal' }, 1, 0, 0, 0, count), [
    count,
    length,
  ]);
const largestDifference = (a: tf.Tensor, b: tf.Tensor) =>
  tf.max(tf.abs(tf.sub(a, b))).dataSync()[0]!;

describe('GAN class codes', () => {
  test("noise selects classes with the data's frequencies, and never an absent class", () => {
    const counts = [0, 700, 250, 0, 45, 5, 0];
    const { codes, generator } = build(counts);
    const drawn = 5000;
    const shares = tf
      .mean(codes.encodeNoise(tf, generator, noise(drawn)), 0)
      .dataSync()
      .slice(1);
    for (const [label, count] of counts.entries()) {
      const share = count / 1000;
      const deviation = Math.sqrt((share * (1 - share)) / drawn);
      assert.ok(Math.abs(shares[label]! - share) <= 4 * deviation, `${label}: ${shares[label]}`);
    }
  });

  for (const [name, counts] of Object.entries({
    'two classes': [1, 1],
    'uneven classes': [5000, 3, 40, 1],
    'a thousand classes': Array<number>(1000).fill(3),
  }))
    test(`steers a latent vector to the requested class: ${name}`, () => {
      const { codes, generator } = build(counts);
      const labels = tf.range(0, counts.length, Math.ceil(counts.length / 10), 'int32');
      const z = noise(labels.size);
      const steered = codes.steer(tf, generator, z, codes.center(tf, labels));
      const selected = codes.encodeNoise(tf, generator, steered);
      assert.ok(largestDifference(selected, codes.encodeLabel(tf, labels)) < 0.01);
      assert.ok(largestDifference(tf.slice(steered, [0, 1]), tf.slice(z, [0, 1])) < 0.01);
    });

  test('interpolates directly between two classes without passing through others', () => {
    const { codes, generator } = build([1, 1, 1, 1, 1]);
    const [first, last] = tf.split(codes.center(tf, tf.tensor1d([0, 4], 'int32')), 2);
    const centers = tf.add(
      first!,
      tf.mul(tf.linspace(0, 1, 20).expandDims(1), tf.sub(last!, first!)),
    );
    const latent = generator(codes.steer(tf, generator, tf.zeros([20, length]), centers));
    assert.ok(largestDifference(latent, centers) < 1e-5);
  });
});
