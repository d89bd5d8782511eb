/** Rows of numbers, and synthetic tables. They are written as CSV, and drawn as a plot. */
import { knownTableOf } from '@lockstep/data/core';
import { gridPictures, type OptionTable, pictureGenerator, imageInput } from '@lockstep/shared';
import { checkSampleFlags } from '../common/flags.ts';
import type { OutputKind } from '../common/output-kind.ts';
import { encodeRows } from './csv.ts';
import { evaluateFlags } from './flags.ts';
import { encodePlot } from './plot.ts';

const noun = 'rows of numbers';

export const table: OutputKind<OptionTable, typeof evaluateFlags> = {
  name: 'numbers',
  flags: { sample: {}, evaluate: evaluateFlags },
  matches: (recipe) =>
    pictureGenerator(recipe) !== undefined &&
    (recipe.columns !== undefined || imageInput(recipe) === undefined),
  async createPreviewer({ recipe, dataDecisions }) {
    const count = gridPictures(recipe);
    return {
      title: 'Plot',
      format: 'png',
      request: { count },
      render: async (values) => ({
        bytes: await encodePlot(values, count),
        attachment: {
          ending: 'csv',
          bytes: encodeRows(values, recipe, knownTableOf(dataDecisions).schema),
          remark: 'its numbers beside it',
        },
      }),
    };
  },
  async planSamples({ model: { recipe, dataDecisions } }, flags) {
    checkSampleFlags(flags, [], recipe, noun);
    const { count = 1000 } = flags;
    return {
      noun,
      request: { count },
      async *files(values) {
        yield ['all.png', await encodePlot(values, count)];
        yield ['samples.csv', encodeRows(values, recipe, knownTableOf(dataDecisions).schema)];
      },
    };
  },
  evaluate: async (context, flags) => (await import('./evaluate.ts')).evaluateTable(context, flags),
};
