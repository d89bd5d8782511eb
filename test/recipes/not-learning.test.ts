/** Whole runs of models that do not learn. The rules are tested in learning-verdict.test.ts. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { type Finished, temporaryDirectory } from '../support/harness.ts';
import { trainBare } from '../support/here.ts';

/** Trains a classifier whose hidden layer starts with this bias. */
async function train(t: TestContext, bias: number, ...flags: string[]): Promise<Finished> {
  const recipe = join(await temporaryDirectory(t), 'recipe.mjs');
  await writeFile(
    recipe,
    `export default {
      batchSize: 16, epochs: 1,
      data: { image: { shape: [784], range: [0, 1] }, label: { shape: [], dtype: 'int32', classes: 10 } },
      networks: { net: (tf) => tf.sequential({ layers: [
        tf.layers.dense({ name: 'hidden', units: 16, activation: 'relu', inputShape: [784], biasInitializer: tf.initializers.constant({ value: ${bias} }) }),
        tf.layers.dense({ name: 'last', units: 10 }),
      ] }) },
      phases: [{ loss: ({ tf, networks, image, label }) => tf.losses.softmaxCrossEntropy(tf.oneHot(label, 10), networks.net(image)) }],
      optimizers: { net: { kind: 'adam', learningRate: 1e-3 } },
    };`,
  );
  return trainBare(t, { args: ['--recipe', recipe, '--steps', '220', ...flags] });
}

const warningsOf = (run: Finished): string[] => run.output().match(/WARN.*/g) ?? [];

describe('a run that does not learn', () => {
  test('names its dead layer during the run and at its end, also in a mesh', async (t) => {
    const run = await train(t, -100, '--workers', '2', '--topology', 'mesh');
    const warnings = warningsOf(run);
    assert.match(warnings.at(-1)!, /The last model does not learn: .*layer 'hidden'/);
    assert.match(warnings[0]!, /not learning by step 210: .*reaches hidden\/kernel, hidden\/bias/);
    assert.equal(warnings.length, 2);
  });

  test('blames a tiny learning rate, and is silent at a usual one', async (t) => {
    const run = await train(t, 0, '--learning-rate', '1e-8');
    assert.match(warningsOf(run)[0]!, /updates are far too small/);
    assert.deepEqual(warningsOf(await train(t, 0)), []);
  });

  test('says nothing of it if it is private', async (t) => {
    const run = await train(t, -100, '--epsilon', '8');
    assert.doesNotMatch(run.output(), /not learn|hidden\/kernel/);
  });
});
