/** The layers that `--dry-run` lists, and the weights and gradients that `inspect` shows. */
import assert from 'node:assert/strict';
import { cp, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { fewDigits } from '../support/few-digits.ts';
import { refusal, temporaryDirectory } from '../support/harness.ts';
import { trainBare } from '../support/here.ts';

const crossEntropy = 'tf.losses.softmaxCrossEntropy(tf.oneHot(label, 10), networks.net(image))';
const frozenLayer = "tf.layers.dense({ name: 'fixed', units: 4, trainable: false })";

/** Returns the flags for a classifier with these hidden layers. */
async function writeRecipe(t: TestContext, hidden: string, loss = crossEntropy, more = '') {
  const file = join(await temporaryDirectory(t), 'model.mjs');
  await writeFile(
    file,
    `export default ({ data }) => ({
      batchSize: 64, epochs: 1, data: { image: data.image, label: data.label },
      networks: { net: (tf) => tf.sequential({ layers: [
        tf.layers.flatten({ inputShape: [...data.image.shape] }), ${hidden}, tf.layers.dense({ name: 'out', units: 10 }),
      ] }) },
      phases: [{ loss: ({ tf, networks, image, label }) => ${loss} }],
      optimizers: { net: { kind: 'sgd', learningRate: 0.1 } }, ${more}
    });`,
  );
  return ['--recipe', file];
}

/** Returns what a command prints, with single spaces. */
async function outputOf(t: TestContext, args: readonly string[], expectedCode = 0) {
  const { code, output } = await refusal(t, 'coordinator', args);
  assert.equal(code, expectedCode, output);
  return output.replaceAll(/ +/g, ' ');
}

describe('--dry-run', () => {
  const dryRun = ['--dry-run', ...fewDigits];

  test('lists nested and frozen layers, and folds those that repeat', async (t) => {
    const nested = `tf.sequential({ layers: [tf.layers.batchNormalization({ name: 'norm', inputShape: [4] })] })`;
    const repeated = `...Array.from({ length: 50 }, (_, i) => [tf.layers.dense({ name: 'deep' + i, units: 4 }), tf.layers.reLU()]).flat()`;
    const recipe = await writeRecipe(t, `${frozenLayer}, ${nested}, ${repeated}`);
    const output = await outputOf(t, [...dryRun, ...recipe]);
    const table = `Network 'net': 4,198 parameters, 3,140 frozen
 LAYER TYPE OUTPUT PARAMETERS
 flatten_Flatten1_input InputLayer [n, 28, 28, 1]
 fixed Dense [n, 4] 3,140 frozen
 norm BatchNormalization [n, 4] 8
 deep0 ... deep49 Dense [n, 4] 50 x 20
 out Dense [n, 10] 50
`;
    assert.ok(output.includes(table), output);
  });

  test('has the shards and the refusals of the proof', async (t) => {
    const root = await writeRecipe(t, frozenLayer, 'networks.net(image).square().mean().sqrt()');
    assert.match(await outputOf(t, [...dryRun, ...root]), /^--shards 1 .*as the loss needs$/m);
    assert.match(await outputOf(t, [...dryRun, ...root, '--shards', '2'], 5), /Give --shards 1/);
    const broken = await writeRecipe(t, frozenLayer, crossEntropy.replace('10', '7'));
    assert.match(await outputOf(t, [...dryRun, ...broken], 5), /failed in .*model\.mjs:6/);
  });

  test('tries generate, and names the lookups that an index misses', async (t) => {
    const layer = `tf.layers.embedding({ inputDim: 10, outputDim: 1 }), tf.layers.flatten()`;
    const generate = `inputs: { coin: { shape: [], distribution: 'uniform' } },
      generate: ({ tf, coin }) => tf.gather(tf.zeros([10, 28, 28, 1]), coin.add(10).toInt()),`;
    const recipe = await writeRecipe(t, layer, crossEntropy, generate);
    assert.match(
      await outputOf(t, [...dryRun, ...recipe], 5),
      /generate failed.*: layer 'embedding_Embedding1' \(Embedding\) .*has got the index 1\d, and takes only 0 to 9/,
    );
  });
});

describe('inspect', () => {
  test("shows each weight's norm and gradient, and without the data the norms", async (t) => {
    const data = join(await temporaryDirectory(t), 'digits');
    await cp(fewDigits[1]!, data, { recursive: true });
    const dead = `tf.layers.dense({ name: 'dead', units: 4, activation: 'relu', kernelInitializer: 'zeros' })`;
    const recipe = await writeRecipe(t, `${dead}, ${frozenLayer}`);
    const args = [...recipe, '--data', data, '--steps', '3', '--checkpoint-every', '2'];
    const { directory } = await trainBare(t, { args });
    const inspect = ['inspect', '--run-dir', directory, ...recipe, '--step', '2'];
    const output = await outputOf(t, inspect);
    assert.match(output, /^ dead\/kernel \[784, 4\] 0 0$/m);
    assert.match(output, /^ fixed\/kernel \[4, 4\] [\d.]+ frozen$/m);
    // Only this bias has a gradient, so its norm is the one that the run has recorded for its next step.
    const [, norm, gradient] = /^ out\/bias \[10\] (\S+) (\S+)$/m.exec(output)!;
    const third = (await readFile(join(directory, 'losses.jsonl'), 'utf8')).split('\n')[2]!;
    assert.equal(
      gradient,
      Number(/"gradientNorm":\{"net":([\d.]+)/.exec(third)![1]).toPrecision(3),
    );

    await rm(data, { recursive: true });
    const without = await outputOf(t, inspect);
    assert.match(without, /Their gradients need the run's data/);
    assert.ok(without.includes(` out/bias [10] ${norm}\n`), without);
  });

  test('shows no gradient of a private run', async (t) => {
    const recipe = await writeRecipe(t, frozenLayer);
    const args = [...recipe, ...fewDigits, '--steps', '1', '--epsilon', '3'];
    const { directory } = await trainBare(t, { args });
    const output = await outputOf(t, ['inspect', directory, ...recipe]);
    assert.match(output, /A private run shows no gradients/);
    assert.match(output, /^ out\/kernel \[4, 10\] [\d.]+$/m);
  });
});
