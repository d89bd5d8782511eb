/** A fault of the model or its data ends `fit` with its cause, and starts no worker again. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { fit, type FitOptions } from '@lockstep/coordinator';
import type { LayersModel, Tensor } from '@tensorflow/tfjs';
import { normal, quiet, tf, warningsOf } from './models.ts';

type Layer = LayersModel['layers'][number];

function own(compute: (ids: Tensor) => Tensor): Layer {
  class Own extends tf.layers.Layer {
    static className = 'Own';
    override call(inputs: Tensor | Tensor[]): Tensor {
      return compute([inputs].flat()[0]!);
    }
  }
  return new Own({ name: 'mine', inputShape: [2] });
}

const embedding = (): Layer[] => [
  tf.layers.embedding({ name: 'words', inputDim: 10, outputDim: 3, inputLength: 2 }),
  tf.layers.flatten(),
];
const ofEmbedding = /layer 'words' \(Embedding\) has got the index 77, and takes only 0 to 9\./;
const table = tf.range(0, 12);

const faults: Record<string, [layers: () => Layer[], says: RegExp, options: FitOptions]> = {
  'an id outside an embedding, on jit': [embedding, ofEmbedding, { backend: 'jit' }],
  'an id outside an embedding, with replicas on wasm': [
    embedding,
    ofEmbedding,
    { backend: 'wasm', workers: 2, topology: 'mesh' },
  ],
  "an index outside the table of a script's layer": [
    () => [own((ids) => tf.gather(table, tf.cast(ids, 'int32')))],
    /layer 'mine' \(Own\) has got the index 77, and takes only 0 to 11\./,
    { backend: 'jit' },
  ],
  'an exception that depends on the samples': [
    () => [
      own((ids) => {
        tf.util.assert(!ids.dataSync().includes(77), () => 'unknown id 77');
        return ids;
      }),
    ],
    /unknown id 77\. This is in layer 'mine'/,
    { backend: 'wasm', execution: 'eager' },
  ],
};

describe('fit, with a fault in a late batch', () => {
  const x = tf.tensor(Array.from({ length: 64 }, (_, at) => [at === 50 ? 77 : at % 10, 1]));
  for (const [name, [layers, message, options]] of Object.entries(faults))
    test(`names ${name}`, async (t) => {
      warningsOf(t);
      const model = tf.sequential({ layers: [...layers(), tf.layers.dense({ units: 1 })] });
      model.compile({ optimizer: 'sgd', loss: 'meanSquaredError' });
      const lines: string[] = [];
      const lockstep = { workers: 1, ...options, log: (line: string) => void lines.push(line) };
      const training = fit(model, x, normal([64, 1], 1), { ...quiet, batchSize: 16, lockstep });
      await assert.rejects(training, { code: 'recipe-invalid', message });
      assert.doesNotMatch(lines.join('\n'), /starting it again/);
    });
});
