/**
 * A seventh kind of output, which only tests have: time series, with flags, files, a preview and a
 * score of their own. It is written as a contributor would write one, against the interface alone.
 */
import { loadDataset, readColumns } from '@lockstep/data';
import { type OptionTable, real } from '@lockstep/shared';
import { describeModel } from '../../packages/outputs/src/common/describe-model.ts';
import { checkSampleFlags, refuseOtherFlags } from '../../packages/outputs/src/common/flags.ts';
import type { OutputKind } from '../../packages/outputs/src/common/output-kind.ts';

const length = 25;

/** A recipe that learns the mean of examples/waves-data.mjs, and adds noise to it. */
export const seriesRecipe = `export default {
  name: 'series', batchSize: 8, epochs: 1,
  data: { wave: { shape: [${length}], dtype: 'float32' } },
  inputs: { z: { shape: [4], distribution: 'normal' } },
  networks: {
    line: (tf) => tf.sequential({ layers: [tf.layers.dense({ name: 'line', inputShape: [4], units: ${length} })] }),
  },
  phases: [{
    name: 'fit', updates: 'line', inputs: ['wave', 'z'],
    loss: ({ tf, networks, wave, z }) => ({ loss: tf.mean(tf.squaredDifference(networks.line(z), wave)) }),
  }],
  optimizers: { line: { kind: 'sgd', learningRate: 0.1 } },
  generate: ({ networks, z }) => networks.line(z),
};`;

const sampleFlags = {
  offset: { describe: 'For time series: added to each value', check: real(-1000, 1000) },
} as const satisfies OptionTable;

function formatSeries(values: Float32Array, offset = 0): string[] {
  return Array.from({ length: values.length / length }, (_, index) =>
    values
      .subarray(index * length, (index + 1) * length)
      .map((value) => Math.round(value + offset))
      .join(' '),
  );
}

const rootMeanSquare = (values: Float32Array): number =>
  Math.sqrt(values.reduce((sum, value) => sum + value * value, 0) / values.length);

export const series: OutputKind<typeof sampleFlags> = {
  name: 'time series',
  flags: { sample: sampleFlags, evaluate: {} },
  exampleFlags: '--offset 10',
  matches: ({ data, generate }) => generate !== undefined && data?.['wave'] !== undefined,
  createPreviewer: async () => ({
    title: 'Series',
    format: 'txt',
    request: { count: 2 },
    render: async (values) => ({ bytes: Buffer.from(formatSeries(values).join('\n')) }),
  }),
  async planSamples({ model }, flags) {
    checkSampleFlags(flags, ['offset'], model.recipe, 'series');
    return {
      noun: 'series',
      request: { count: flags.count ?? 1 },
      async *files(values) {
        for (const [index, line] of formatSeries(values, flags.offset).entries())
          yield [`${index}.series`, line];
      },
    };
  },
  async evaluate({ model, seed }, flags) {
    refuseOtherFlags(flags, [], () => 'does not apply to time series');
    const heldOut = await loadDataset({ ...model.dataRequest, split: 'test' });
    const [firstValues] = readColumns(heldOut, heldOut.fields[0]!);
    heldOut.close();
    const { values } = await model.generate({ count: flags.count ?? 64, sampleSeed: seed });
    const value = rootMeanSquare(values) / rootMeanSquare(firstValues as Float32Array);
    const scores = [{ name: 'Amplitude', value, unit: '', method: '1 is best.', source: '' }];
    return {
      results: { ...(await describeModel(model)), seed, scores },
      page: { title: `Evaluation of ${model.runId}`, facts: [], scores, images: [] },
      summary: [`Amplitude: ${value}`],
    };
  },
};
