/** A run splits its batches only as far as that leaves unchanged what it learns. */
import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { npy } from '../../packages/data/src/testing.ts';
import { assertEqualWithinRounding } from '../compatibility/rounding.ts';
import { type Finished, startRun, temporaryDirectory } from '../support/harness.ts';
import { trainHere } from '../support/here.ts';

const losses = {
  mean: 'tf.mean(tf.square(y))',
  contrastive: 'tf.losses.softmaxCrossEntropy(tf.eye(y.shape[0]), tf.matMul(y, y, false, true))',
  branching: 'y.shape[0] > 8 ? tf.mean(tf.square(y)) : tf.mean(tf.abs(y))',
  fixed: 'tf.mean(tf.square(tf.reshape(y, [16, 2])))',
};
const normalization = "tf.layers.batchNormalization({ name: 'norm' })";

/** Returns the flags of a short run with batches of 16. `loss` is made of the network's output `y`. */
async function runWith(t: TestContext, loss: string, { phase = '', layer = '' } = {}) {
  const folder = await temporaryDirectory(t);
  const [recipe, data] = [join(folder, 'recipe.mjs'), join(folder, 'images.npy')];
  const pixels = Uint8Array.from({ length: 128 * 4 }, (_, index) => (index * index) % 251);
  await writeFile(data, npy('|u1', [128, 2, 2], pixels));
  await writeFile(
    recipe,
    `export default {
      batchSize: 16, epochs: 1, real: { shape: [2, 2, 1], range: [-1, 1] },
      networks: { net: (tf) => tf.sequential({ layers: [tf.layers.dense({ name: 'out', units: 2, inputShape: [4] }), ${layer}] }) },
      phases: [{ ${phase} loss({ tf, networks, real }) { const y = networks.net(tf.reshape(real, [-1, 4])); return ${loss}; } }],
      optimizers: { net: { kind: 'sgd', learningRate: 0.1 } },
    };`,
  );
  return ['--recipe', recipe, '--data', data, '--steps', '2'];
}

const shardsOf = async ({ directory }: Pick<Finished, 'directory'>): Promise<number> =>
  JSON.parse(await readFile(join(directory, 'config.json'), 'utf8')).shards;
const weightsOf = async (run: Pick<Finished, 'completed'>) => (await run.completed()).weightsSha256;

describe('the shards of a recipe', { concurrency: false }, () => {
  test('a mean is split', async (t) => {
    assert.equal(await shardsOf(await trainHere(t, { args: await runWith(t, losses.mean) })), 4);
  });

  test('a masked mean is split, learns as one shard does, and has equal bits on two workers', async (t) => {
    const mask = 'tf.greater(tf.reshape(real, [-1, 4]).slice([0, 0], [-1, 2]), 0.7).toFloat()';
    const quotient = `y.square().mul(${mask}).sum().div(${mask}.sum().maximum(1))`;
    const args = await runWith(t, `${quotient}.add(1)`);
    const split = await trainHere(t, { args });
    const whole = await trainHere(t, { args: [...args, '--shards', '1'] });
    assert.equal(await shardsOf(split), 4);
    assertEqualWithinRounding(await split.losses(), await whole.losses());
    const onTwo = await startRun(t, { args: [...args, '--spawn', '--workers', '2'] });
    assert.deepEqual(await weightsOf(onTwo), await weightsOf(split));
  });

  test('a sum divided by a constant is split, and learns as one shard does, also after a resume', async (t) => {
    const args = await runWith(t, 'y.square().sum().div(16)');
    const { directory } = await trainHere(t, { args: [...args, '--shards', '3'] });
    const split = await trainHere(t, { directory, args: ['--resume', '--steps', '4'] });
    const whole = await trainHere(t, { args: [...args.slice(0, -1), '4', '--shards', '1'] });
    assert.equal(await shardsOf(split), 3);
    assertEqualWithinRounding(await split.losses(), await whole.losses());
  });

  for (const name of ['contrastive', 'branching', 'fixed'] as const)
    test(`a ${name} loss has the weights of one shard, and more are refused`, async (t) => {
      const args = await runWith(t, losses[name]);
      const run = await trainHere(t, { args });
      assert.equal(await shardsOf(run), 1);
      assert.match(run.output(), /not known to be a mean over samples, since it.*isPerShard/);
      assert.doesNotMatch(run.output(), /WARN/);
      const whole = await trainHere(t, { args: [...args, '--shards', '1'] });
      assert.deepEqual(await weightsOf(run), await weightsOf(whole));
      await assert.rejects(trainHere(t, { args: [...args, '--shards', '2'] }), {
        code: 'recipe-invalid',
        message: /Give --shards 1\..*isPerShard: true/,
      });
    });

  test('metrics that are no means cost no shards, and are left out, also after a resume', async (t) => {
    const metrics = '{ level: y.mean(), peak: y.max(), rootError: y.square().mean().sqrt() }';
    const args = await runWith(t, `{ loss: ${losses.mean}, metrics: ${metrics} }`);
    const logOf = ({ directory }: Pick<Finished, 'directory'>): Promise<string> =>
      readFile(join(directory, 'losses.jsonl'), 'utf8');
    const run = await trainHere(t, { args });
    const plain = await trainHere(t, { args: await runWith(t, losses.mean) });
    assert.equal(await shardsOf(run), 4);
    assert.deepEqual(await weightsOf(run), await weightsOf(plain));
    const resumed = await trainHere(t, {
      directory: run.directory,
      args: ['--resume', '--steps', '4'],
    });
    for (const each of [run, resumed])
      assert.match(each.output(), /leave out 'rootError', 'peak'.*--shards 1/);
    assert.match(await logOf(run), /level/);
    assert.doesNotMatch(await logOf(run), /peak|rootError/);
    const whole = await trainHere(t, { args: [...args, '--shards', '1'] });
    assert.match(await logOf(whole), /peak.*rootError/);
  });

  test('idle workers are not advised more shards', async (t) => {
    const args = [...(await runWith(t, losses.contrastive)), '--workers', '2'];
    assert.match((await trainHere(t, { args })).output(), /has 1 shard\. --workers 1 is enough/);
  });

  test('isPerShard splits any loss', async (t) => {
    const args = await runWith(t, losses.contrastive, { phase: 'isPerShard: true,' });
    assert.equal(await shardsOf(await trainHere(t, { args })), 4);
  });

  test('batch normalization gets 32 samples in a shard, unless --shards is given', async (t) => {
    const args = await runWith(t, losses.mean, { layer: normalization });
    for (const [flags, shards] of [
      ['--batch-size 3', 1],
      ['--batch-size 70', 2],
      ['--batch-size 128', 4],
      ['--shards 4', 4],
    ] as const) {
      const run = await trainHere(t, { args: [...args, ...flags.split(' ')] });
      assert.equal(await shardsOf(run), shards, flags);
    }
  });

  test('batch normalization counts if the model has it, whatever its text says', async (t) => {
    const hidden = "tf.layers['batch' + 'Normalization']({ name: 'norm' })";
    for (const [layer, shards] of [
      [hidden, 1],
      ['...(false ? [tf.layers.batchNormalization()] : [])', 4],
    ] as const) {
      const run = await trainHere(t, { args: await runWith(t, losses.mean, { layer }) });
      assert.equal(await shardsOf(run), shards, layer);
    }
  });

  test('a worker on another backend decides the same', async (t) => {
    const args = [...(await runWith(t, losses.contrastive)), '--spawn', '--backend', 'wasm'];
    const run = await startRun(t, { args });
    await run.completed();
    assert.equal(await shardsOf(run), 1);
  });
});
