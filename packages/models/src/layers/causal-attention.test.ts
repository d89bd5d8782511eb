import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { describe, test } from 'node:test';
import fc from 'fast-check';
import { inputRows, streams, type Tensor, type Tf } from '@lockstep/shared';
import { causalAttention, registerLayers } from './causal-attention.ts';

const tf = createRequire(import.meta.url)('@tensorflow/tfjs') as Tf;
await tf.setBackend('cpu');

type Rows = readonly (readonly number[])[];

function run(heads: number, samples: readonly Rows[]): number[][][] {
  const layer = causalAttention(tf, { heads });
  return tf.tidy(
    () => (layer.apply(tf.tensor3d(samples as number[][][])) as Tensor).arraySync() as number[][][],
  );
}

/** Each position alone, as the formula has it. */
function plain(heads: number, rows: Rows): number[][] {
  const width = rows[0]!.length / 3;
  const size = width / heads;
  return rows.map((row, position) =>
    Array.from({ length: width }, (_, column) => {
      const first = Math.floor(column / size) * size;
      const seen = rows.slice(0, position + 1);
      const dot = (other: readonly number[]): number =>
        Array.from(
          { length: size },
          (_, index) => row[first + index]! * other[width + first + index]!,
        ).reduce((sum, each) => sum + each);
      const shares = seen.map((other) => Math.exp(dot(other) / Math.sqrt(size)));
      const all = shares.reduce((sum, share) => sum + share);
      return seen.reduce(
        (sum, other, index) => sum + (shares[index]! / all) * other[2 * width + column]!,
        0,
      );
    }),
  );
}

function normalRows(length: number, width: number, stream: number): Rows {
  const values = inputRows(
    { shape: [width], distribution: 'normal' },
    1,
    streams.fingerprint,
    stream,
    0,
    length,
  );
  return Array.from({ length }, (_, row) => [...values.subarray(row * width, (row + 1) * width)]);
}

describe('causal attention', () => {
  test('matches the attention formula over current and earlier positions', () => {
    const samples = [normalRows(5, 18, 0), normalRows(5, 18, 1)];
    for (const heads of [1, 2, 3]) {
      const wanted = samples.map((rows) => plain(heads, rows)).flat(2);
      for (const [index, value] of run(heads, samples).flat(2).entries())
        assert.ok(Math.abs(value - wanted[index]!) < 1e-5);
    }
  });

  test('is unaffected by later positions', () => {
    const length = 6;
    fc.assert(
      fc.property(
        fc.integer({ min: 1, max: length - 1 }),
        fc.integer({ min: 1, max: 1000 }),
        (kept, stream) => {
          const text = normalRows(length, 12, 0);
          const other = [...text.slice(0, kept), ...normalRows(length - kept, 12, stream)];
          const [found, changed] = run(2, [text, other]);
          assert.deepEqual(changed!.slice(0, kept), found!.slice(0, kept));
          assert.notDeepEqual(changed, found);
        },
      ),
      { numRuns: 30 },
    );
  });

  test('loads in an exported network once registered', async () => {
    registerLayers(tf);
    const model = tf.sequential({
      layers: [
        tf.layers.dense({ units: 12, inputShape: [null, 4] as number[], activation: 'gelu_new' }),
        causalAttention(tf, { name: 'heads', heads: 2 }),
      ],
    });
    const copy = await tf.models.modelFromJSON(
      JSON.parse(model.toJSON() as unknown as string) as Parameters<
        typeof tf.models.modelFromJSON
      >[0],
    );
    copy.setWeights(model.getWeights());
    const input = tf.ones([1, 3, 4]);
    assert.deepEqual(
      (copy.predict(input) as Tensor).arraySync(),
      (model.predict(input) as Tensor).arraySync(),
    );
  });

  test('rejects a width that is not divisible by the head count', () => {
    assert.throws(
      () => causalAttention(tf, { name: 'heads', heads: 4 }).apply(tf.input({ shape: [null, 30] })),
      /layer 'heads' takes queries, keys and values for 4 heads/,
    );
  });
});
