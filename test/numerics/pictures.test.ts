/**
 * The built-in recipe `pictures`: that it draws what it has learned, and takes images of any
 * size.
 */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { builtInRecipe, openRecipe } from '@lockstep/models';
import { mnistArguments, type Recipe, type RecipeArguments, type Tensor } from '@lockstep/shared';
import { randomPixels, readyCompute, wasm } from '../support/numerics.ts';

const { tf } = await wasm();
const settings = {
  width: 8,
  guidance: 2,
  drawingSteps: 4,
  flip: true,
  temperature: 1,
  gate: false,
};

function argumentsFor(shape: readonly number[], classes: number): RecipeArguments {
  const image = { shape, range: [0, 1] } as const;
  return {
    data: { image, label: { shape: [], dtype: 'int32', classes } },
    real: image,
    samples: 300,
    settings,
  };
}

const recipeFor = (shape: readonly number[], classes = 1): Recipe =>
  builtInRecipe('pictures', argumentsFor(shape, classes));

/** A diffusion network that has learned one image, and nothing else. */
function knowing(image: Tensor) {
  return (point: Tensor, logged: Tensor): Tensor =>
    tf.tidy(() => {
      const cosine = tf.reshape(tf.slice(logged, [0, 0], [-1, 1]), [-1, 1, 1, 1]);
      const sine = tf.sqrt(tf.sub(1, tf.square(cosine)));
      const noise = tf.div(tf.sub(point, tf.mul(sine, image)), cosine);
      const length = tf.sqrt(tf.add(tf.square(cosine), tf.mul(tf.square(sine), 1 / 16)));
      return tf.div(tf.sub(tf.mul(cosine, image), tf.mul(noise, tf.mul(sine, 1 / 16))), length);
    });
}

describe('diffusion recipe `pictures`', () => {
  test('learns to generate images that match their captions', async () => {
    const words = ['', 'red', 'green', 'heart'];
    const caption = {
      shape: [3],
      dtype: 'int32',
      classes: words.length,
      names: words,
      examples: [[1, 3, 0]],
    } as const;
    const { data, ...args } = argumentsFor([16, 16, 3], 1);
    const recipe = builtInRecipe('pictures', { ...args, data: { ...data, caption } });
    const compute = await readyCompute(recipe, 2, 1);
    const pixels = 16 * 16 * 3;
    const samples = new Uint8Array(2 * pixels + 2 * 3 * 4);
    samples.set(randomPixels(2 * pixels));
    samples.set(new Uint8Array(Int32Array.of(1, 3, 0, 2, 3, 0).buffer), 2 * pixels);
    const { flats } = await compute.gradient({ phase: 0, round: 0, shards: [0], samples });
    assert.ok(flats[0]!.every(Number.isFinite) && flats[0]!.some((value) => value !== 0));
    assert.equal((await compute.generate({ count: 1, pictureClass: [2, 3] })).length, pixels);
    compute.dispose();
  });

  test('an ideal denoiser for one image has zero loss and generates that image', () => {
    const recipe = recipeFor([4, 4, 1]);
    const image = tf.randomUniform([1, 4, 4, 1], -2, 2, 'float32', 1);
    const networks = { change: knowing(image) };
    const noise = tf.randomNormal([3, 4, 4, 1], 0, 1, 'float32', 2);
    const label = tf.tensor1d([0, 0, 0], 'int32');
    const place = tf.tensor2d([[0.1], [0.5], [0.9]]);
    const dice = tf.tensor2d([[0], [0.5], [0.9]]);
    const context = {
      tf,
      networks,
      image: tf.tile(image, [3, 1, 1, 1]),
      label,
      noise,
      place,
      dice,
    } as never;
    assert.ok(recipe.phases[0]!.loss(context).loss.dataSync()[0]! < 1e-8);
    const drawn = (recipe.generate as (context: object) => Tensor)({ tf, networks, noise, label });
    assert.ok(tf.max(tf.abs(tf.sub(drawn, image))).dataSync()[0]! < 1e-4);
  });

  test('an open gate suppresses noise in flat areas', () => {
    const noise = tf.randomNormal([1, 16, 16, 1], 0, 1, 'float32', 2);
    const grainWith = (gate: number): number => {
      const args = argumentsFor([16, 16, 1], 1);
      const recipe = builtInRecipe('pictures', { ...args, settings: { ...settings, gate: true } });
      const change = (point: Tensor) => [tf.zerosLike(point), tf.fill(point.shape, gate)];
      const drawn = (recipe.generate as (context: object) => Tensor)({
        tf,
        networks: { change },
        noise,
        label: tf.zeros([1], 'int32'),
      });
      return tf
        .mean(tf.abs(tf.sub(tf.slice(drawn, [0, 1], [1, 15]), tf.slice(drawn, [0, 0], [1, 15]))))
        .dataSync()[0]!;
    };
    assert.ok(grainWith(1) < grainWith(0) / 5);
  });

  test('variations differ more from their source as the strength rises', () => {
    const recipe = recipeFor([4, 4, 1]);
    const image = tf.randomUniform([1, 4, 4, 1], -1, 1, 'float32', 1);
    const noise = tf.randomNormal([3, 4, 4, 1], 0, 1, 'float32', 2);
    const context = {
      tf,
      networks: { change: tf.zerosLike },
      noise,
      label: tf.zeros([3], 'int32'),
    } as never;
    const edited = [0, 0.1, 0.5, 1].map((strength) => recipe.edit!(context, { image, strength }));
    const changes = edited.map((each) => tf.mean(tf.abs(tf.sub(each, image))).dataSync()[0]!);
    assert.ok(
      changes[0] === 0 &&
        changes.every((change, index) => index === 0 || change > changes[index - 1]!),
      changes.join(),
    );
    assert.deepEqual(
      edited[3]!.dataSync(),
      (recipe.generate as (context: object) => Tensor)(context).dataSync(),
    );
  });

  test('keeps its numbers without the gate', async () => {
    const { recipe } = (await openRecipe('pictures')).make(
      mnistArguments({
        width: 48,
        guidance: 2,
        drawingSteps: 12,
        flip: true,
        temperature: 1,
        gate: false,
      }),
    );
    const compute = await readyCompute({ ...recipe, gridRows: 1 }, 2, 1);
    assert.equal(
      await compute.fingerprint(),
      '31e01295660d3047a4a01bf1d6e5b63ea598f6a07f0cec41a7b3ee526580d1ef',
    );
    compute.dispose();
  });

  for (const [shape, classes] of [
    [[16, 16, 1], 1],
    [[30, 21, 3], 3],
    [[40, 24, 3], 2],
  ] satisfies [number[], number][])
    test(`learns and generates images of ${shape.join(' x ')}, in ${classes} classes`, async () => {
      const compute = await readyCompute({ ...recipeFor(shape, classes), gridRows: 1 }, 2, 1);
      const pixels = shape.reduce((product, size) => product * size, 1);
      const samples = new Uint8Array(2 * pixels + 2 * 4);
      samples.set(randomPixels(2 * pixels));
      const { flats } = await compute.gradient({ phase: 0, round: 0, shards: [0], samples });
      assert.ok(flats[0]!.every(Number.isFinite) && flats[0]!.some((value) => value !== 0));
      const drawn = await compute.generate({ count: 1 });
      assert.equal(drawn.length, pixels);
      assert.ok(drawn.every((value) => Math.abs(value) <= 2.001));
      compute.dispose();
    });
});
