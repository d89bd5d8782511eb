/**
 * Free axes and loops, on small functions: what they become in ONNX Runtime, and what is refused.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { iterate, type Tensor } from '@lockstep/shared';
import { type AxisSizes, toOnnx, tracedSizes } from '@lockstep/tensorflow';
import { temporaryDirectory } from '../support/harness.ts';
import { wasm } from '../support/numerics.ts';
import { check, noRuntime, writeModel } from './runtimes.ts';

const { tf } = await wasm();
const { fill } = tf;

/** A function of [batch, length, 4]. */
type Sampler = (x: Tensor, batch: number, length: number) => Tensor;
const inputsFor = ({ batch, length }: AxisSizes) => ({
  x: tf.randomNormal([batch, length, 4], 0, 1, 'float32', 1),
});
const runOf =
  (sampler: Sampler) =>
  ({ x }: Readonly<Record<string, Tensor>>) => ({ y: sampler(x!, x!.shape[0], x!.shape[1]!) });
const modelOf = (sampler: Sampler) => toOnnx(tf, { name: 'test', inputsFor, run: runOf(sampler) });

/** Each with its number of loops. */
const exportable: Readonly<Record<string, readonly [number, Sampler]>> = {
  'the last token': [0, (x, _, length) => tf.slice(x, [0, length - 1, 0], [-1, 1, -1])],
  'all tokens but the first': [0, (x) => tf.slice(x, [0, 1, 0])],
  'a division by the length': [0, (x, _, length) => tf.div(x, length)],
  'ones for each sample': [0, (x, batch) => tf.concat([tf.mean(x, 1), tf.ones([batch, 2])], 1)],
  'all pairs of tokens in a row': [
    0,
    (x, batch, length) => tf.reshape(tf.matMul(x, x, false, true), [batch * length * length]),
  ],
  'an operation without translation whose result is unused': [
    0,
    (x) => [tf.atan2(x, x), tf.neg(x)][1]!,
  ],
  'a number of each step': [
    1,
    (x) => iterate(tf, 5, x, (y, step) => tf.mul(tf.sin(y), Math.cos(step))),
  ],
  'a list of each step': [
    1,
    (x) => iterate(tf, 3, x, (y, step) => tf.add(tf.tanh(y), [0, step, step * step, 1])),
  ],
  'tf.fill with the step': [
    1,
    (x, batch) => iterate(tf, 3, x, (y, step) => tf.add(y, fill([batch, 1, 1], step / 3))),
  ],
  'ones within each step': [
    1,
    (x, batch) => iterate(tf, 3, x, (y) => tf.add(tf.sin(y), tf.ones([batch, 1, 1]))),
  ],
  'a slice of noise for each step': [
    1,
    (x) => iterate(tf, 4, x, (y, step) => tf.mul(y, tf.slice(x, [0, 0, step], [-1, -1, 1]))),
  ],
  'the first state in every step': [1, (x) => iterate(tf, 3, x, (y) => tf.add(tf.sin(y), x))],
  'two states that begin alike': [
    1,
    (x) => iterate(tf, 5, { a: x, b: x }, ({ a, b }) => ({ b: tf.add(a, b), a: b })).a,
  ],
  'a state that never changes': [
    1,
    (x) => iterate(tf, 3, { a: x, b: tf.cos(x) }, ({ a, b }) => ({ a: tf.mul(a, b), b })).a,
  ],
  'one step': [1, (x) => iterate(tf, 1, x, (y) => tf.sin(y))],
  'no step': [0, (x) => iterate(tf, 0, x, (y) => tf.sin(y))],
  'two loops': [
    2,
    (x) =>
      iterate(
        tf,
        2,
        iterate(tf, 3, x, (y) => tf.sin(y)),
        (y) => tf.mul(y, y),
      ),
  ],
  'a loop in a loop': [
    1,
    (x) =>
      iterate(tf, 3, x, (y, outer) =>
        iterate(tf, 2, y, (z, inner) => tf.add(tf.sin(z), outer * inner)),
      ),
  ],
};

const refused: readonly (readonly [RegExp, Sampler])[] = [
  [/no ONNX translation for Atan2, Cumprod\. /, (x) => tf.cumprod(tf.atan2(x, x), 2)],
  [
    /no ONNX translation for MirrorPad with the mode 'symmetric'/,
    (x) =>
      tf.mirrorPad(
        x,
        [
          [0, 0],
          [0, 0],
          [1, 1],
        ],
        'symmetric',
      ),
  ],
  [/reads a tensor's value/, (x) => tf.mul(x, tf.sum(x).dataSync()[0]!)],
  [/a constant of shape \[2, 3, 4\] is random/, (x) => tf.add(x, tf.randomNormal(x.shape))],
  [/a constant of shape \[\] is random, or changes/, (x, batch) => tf.mul(x, 1 / batch)],
  [
    /the operations change with the batch size/,
    (x) => tf.stack(tf.unstack(x).map((row) => tf.neg(row))),
  ],
  [
    /its Slice changes with the batch size or the sequence length/,
    (x, _, length) => tf.slice(x, [0, 0, 0], [-1, Math.min(length, 4), 2]),
  ],
  [
    /step 0 has Sin where step 2 has Cos/,
    (x) => iterate(tf, 3, x, (y, step) => (step < 2 ? tf.sin(y) : tf.cos(y))),
  ],
  [
    /the steps of iterate call Concat with different shapes/,
    (x) => iterate(tf, 3, x, (y) => tf.concat([y, x], 2)),
  ],
  [
    /an attribute that must be constant in ONNX/,
    (x) => iterate(tf, 3, x, (y, step) => tf.leakyRelu(y, step / 4)),
  ],
  [
    /take different tensors from outside/,
    (x) => {
      const all = [tf.sin(x), tf.cos(x)];
      return iterate(tf, 2, x, (y, step) => tf.add(y, all[step]!));
    },
  ],
];

describe('ONNX tracing', () => {
  test(
    'supports sizes that were not traced, and keeps loops as loops',
    { skip: noRuntime },
    async (t) => {
      const directory = await temporaryDirectory(t);
      const cases = Object.entries(exportable);
      const inputs = [
        { ...tracedSizes[0]!, batch: 1, length: 2 },
        { ...tracedSizes[0]!, batch: 7, length: 9 },
      ].map((sizes) => () => inputsFor(sizes));
      for (const [name, [, sampler]] of cases)
        await writeModel(tf, join(directory, name), modelOf(sampler), runOf(sampler), inputs);
      const checked = await check(cases.map(([name]) => join(directory, name)));
      assert.deepEqual(
        cases.map(([name], index) => [
          name,
          checked[index]!.problem,
          checked[index]!.operators?.['Loop'] ?? 0,
        ]),
        cases.map(([name, [loops]]) => [name, '', loops]),
      );
    },
  );

  test('model size does not grow with the number of loop steps', () => {
    const sizeAt = (steps: number): number =>
      modelOf((x) => iterate(tf, steps, x, (y) => tf.sin(y))).bytes.length;
    assert.equal(sizeAt(100), sizeAt(2));
  });

  for (const [message, sampler] of refused)
    test(`rejects an untraceable sampler: ${message.source}`, () =>
      assert.throws(() => modelOf(sampler), { code: 'recipe-invalid', message }));

  test("iterate frees each step's tensors and requires an integer step count", () => {
    tf.tidy(() => {
      const made: Tensor[] = [];
      const last = iterate(tf, 3, tf.scalar(1), (x, step) =>
        tf.add((made[step] = tf.mul(x, 2)), step),
      );
      assert.deepEqual(
        [last.arraySync(), made.map(({ isDisposed }) => isDisposed)],
        [12, [true, true, true]],
      );
      assert.throws(() => iterate(tf, 2.5, last, (x) => x), /whole number of steps, not 2\.5/);
    });
  });
});
