/**
 * The built-in recipe `stylegan`, on a tiny ResNet: which network learns from which loss, images of
 * any size, and its styles.
 */
import assert from 'node:assert/strict';
import { describe, test, type TestContext } from 'node:test';
import { builtInRecipe, describeBase, modulatedConv2d } from '@lockstep/models';
import { framesPerLeg, initialFlat, silentLogger, splitRows, streams } from '@lockstep/shared';
import { writeTinyResNet } from '../../packages/models/src/families/resnet/testing.ts';
import { reverseGradient } from '../../packages/models/src/families/stylegan/discriminator.ts';
import { stylegan } from '../../packages/models/src/families/stylegan/stylegan.ts';
import { createCompute } from '../../packages/worker/src/compute/compute.ts';
import { temporaryDirectory } from '../support/harness.ts';
import { busyWeights, randomPixels, relativeDistance, seed, wasm } from '../support/numerics.ts';

const batchSize = 2;

function recipeFor(shape: number[], classes = 1, settings = {}) {
  const image = { shape, range: [0, 1] } as const;
  const data = { image, label: { shape: [], dtype: 'int32', classes } } as const;
  return builtInRecipe('stylegan', {
    data,
    real: image,
    samples: 100,
    settings: { ...stylegan.settings, width: 4, ...settings },
  });
}

async function computeFor(t: TestContext, shape: number[], classes = 1, settings = {}) {
  const bases = {
    resnet: await describeBase(await writeTinyResNet(await temporaryDirectory(t)), silentLogger),
  };
  const run = { seed, batchSize, shardCount: 1, bases };
  const compute = await createCompute({
    backend: await wasm(),
    recipe: recipeFor(shape, classes, settings),
    run,
  });
  t.after(() => compute.dispose());
  for (const [index, [network, manifest]] of Object.entries(compute.manifests).entries())
    compute.setWeights(
      network,
      0,
      busyWeights(manifest, index),
      manifest.state && initialFlat(manifest.state, seed, streams.initialState),
    );
  const pixels = batchSize * shape[0]! * shape[1]! * shape[2]!;
  const samples = new Uint8Array(Math.ceil(pixels / 4) * 4 + 4 * batchSize);
  samples.set(randomPixels(pixels));
  const gradients = async (round: number): Promise<Record<string, Float32Array>> => {
    const [flat] = (await compute.gradient({ phase: 0, round, shards: [0], samples })).flats;
    let start = 0;
    return Object.fromEntries(
      Object.entries(compute.manifests).map(([name, { length }]) => [
        name,
        flat!.slice(start, (start += length)),
      ]),
    );
  };
  return { compute, gradients };
}

describe('StyleGAN recipe', () => {
  test("modulated convolution matches the paper's per-sample kernels", async () => {
    const { tf } = await wasm();
    tf.tidy(() => {
      const features = tf.randomNormal([2, 5, 4, 3], 0, 1, 'float32', 1);
      const style = tf.randomNormal([2, 4], 0, 1, 'float32', 2);
      const layer = modulatedConv2d(tf, { filters: 6, kernelSize: 3 });
      const found = tf.unstack(layer.apply([features, style]) as typeof features);
      const [kernel, , styleKernel] = layer.getWeights();
      for (const [sample, scales] of tf
        .unstack(tf.add(tf.mul(tf.matMul(style, styleKernel!), 0.5 / 2), 1))
        .entries()) {
        const modulated = tf.mul(kernel!, tf.reshape(scales, [3, 1]));
        const own = tf.div(modulated, tf.sqrt(tf.sum(tf.square(modulated), [0, 1, 2])));
        const expected = tf.mul(
          tf.conv2d(tf.unstack(features)[sample] as never, own as never, 1, 'same'),
          Math.SQRT2,
        );
        assert.ok(relativeDistance(found[sample]!.dataSync(), expected.dataSync()) < 1e-5);
      }
    });
  });

  test('the adversarial loss trains only the generator, after the warm start', async (t) => {
    const gradientsFor = async (adversarial: number) => {
      const { gradients } = await computeFor(t, [16, 16, 3], 1, { warmStart: 5, adversarial });
      return { before: await gradients(4), after: await gradients(5) };
    };
    const without = await gradientsFor(0);
    const strong = await gradientsFor(10);
    const changed = (when: 'before' | 'after') =>
      Object.keys(strong[when]).filter(
        (name) => relativeDistance(strong[when][name]!, without[when][name]!) > 0,
      );
    assert.deepEqual(changed('before'), []);
    assert.deepEqual(changed('after'), ['encoder', 'mapping', 'synthesis']);
    for (const [name, gradient] of Object.entries(strong.before))
      assert.ok(gradient.some(Boolean), `${name} learns from the first step`);
  });

  test('the generator learns to raise the loss that the discriminator lowers', async () => {
    const { tf } = await wasm();
    const gradient = tf.tidy(() =>
      tf
        .grad((x) => tf.sum(tf.square(reverseGradient(tf, x, tf.scalar(0.5)))))(
          tf.tensor1d([1, -3]),
        )
        .arraySync(),
    );
    assert.deepEqual(gradient, [-1, 3]);
  });

  for (const [shape, classes] of [
    [[28, 28, 1], 1],
    [[30, 21, 3], 3],
    [[8, 130, 3], 2],
  ] satisfies [number[], number][])
    test(`learns and generates images of ${shape.join(' x ')}, in ${classes} classes`, async (t) => {
      const { compute, gradients } = await computeFor(t, shape, classes, { warmStart: 0 });
      for (const gradient of Object.values(await gradients(0)))
        assert.ok(gradient.every(Number.isFinite));
      const image = await compute.generate({ count: 1 });
      assert.equal(image.length, shape[0]! * shape[1]! * shape[2]!);
      assert.ok(image.every((value) => Math.abs(value) <= 1));
    });

  test('rejects images larger than 256 x 256', () => {
    assert.throws(() => recipeFor([300, 200, 3]), {
      code: 'recipe-invalid',
      message: /up to 256 x 256: give --picture-size 256/,
    });
  });

  test('truncation, mixing and interpolation start from the same sampled images', async (t) => {
    const { compute } = await computeFor(t, [32, 32, 3], 2);
    const images = async (count: number, styling?: object, pictureClass = 1) =>
      splitRows(
        await compute.generate({
          count: count,
          sampleSeed: 3,
          pictureClass,
          ...(styling && { styling: { truncation: 1, ...styling } }),
        }),
        count,
      );
    const isSame = (one?: Float32Array, other?: Float32Array): boolean =>
      relativeDistance(one!, other!) < 1e-4;
    const plain = await images(4);
    assert.ok((await images(4, {})).every((image, index) => isSame(image, plain[index])));

    const spread = async (truncation: number): Promise<number> => {
      const [first, second] = await images(2, { truncation });
      return relativeDistance(first!, second!);
    };
    const none = await spread(0);
    const half = await spread(0.5);
    const whole = await spread(1);
    assert.ok(
      none < 0.1 * whole && none < half && half < whole,
      `only noise is left at 0: ${none}, ${half}, ${whole}`,
    );
    assert.ok(
      !isSame((await images(1, { truncation: 0 }))[0], (await images(1, { truncation: 0 }, 0))[0]),
      'each class has its own mean',
    );

    const table = await images(9, { arrangement: { kind: 'mix', sources: 2 } });
    const sourcesIn = (all: Float32Array[]): number[] =>
      all.map((image) => plain.findIndex((each) => isSame(each, image)));
    assert.deepEqual(sourcesIn(table), [0, 2, 3, 0, -1, -1, 1, -1, -1]);

    const path = await images(2 * framesPerLeg, { arrangement: { kind: 'path', sources: 2 } });
    assert.deepEqual(
      sourcesIn([path[0]!, path[framesPerLeg / 2]!, path[framesPerLeg]!]),
      [0, -1, 1],
    );
    for (const [index, frame] of path.entries())
      assert.ok(relativeDistance(frame, path.at(index - 1)!) < whole / 4, 'a loop without jumps');
  });
});
