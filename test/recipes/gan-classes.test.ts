/** The default GAN on data with labels of all sorts, and what `sample` and `--init-from` do with it. */
import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { framesPerLeg, inputRows, sha256, streams, type Tensor } from '@lockstep/shared';
import { PNG } from 'pngjs';
import { npy, writeFiles } from '../../packages/data/src/testing.ts';
import { type Finished, start, temporaryDirectory } from '../support/harness.ts';
import { trainHere } from '../support/here.ts';
import { relativeDistance, wasm } from '../support/numerics.ts';
import { longOnly } from '../support/form.ts';

const side = 8;
const pixels = side * side;
const count = 40;
const tiny = '--recipe conv-gan --steps 1 --batch-size 4 --shards 2 --set width=1'.split(' ');

const train = (t: TestContext, data: string, ...more: string[]): Promise<Finished> =>
  trainHere(t, { args: ['--data', data, ...tiny, ...more], skipsPreviews: true });

async function saveArrays(t: TestContext, label?: Uint8Array, level = 30): Promise<string> {
  const directory = await temporaryDirectory(t);
  const image = Uint8Array.from({ length: count * pixels }, (_, index) => level + (index % 7));
  await writeFiles(directory, {
    'image.npy': npy('|u1', [count, side, side], image),
    ...(label && { 'label.npy': label }),
  });
  return directory;
}

const labels = (width: number[], value: (index: number) => number) =>
  npy(
    '<i4',
    [count, ...width],
    Int32Array.from({ length: count * (width[0] ?? 1) }, (_, index) => value(index)),
  );

async function saveFolders(t: TestContext, sizes: Record<string, number>): Promise<string> {
  const directory = await temporaryDirectory(t);
  for (const [name, size] of Object.entries(sizes))
    for (let index = 0; index < size; index += 1) {
      const png = new PNG({ width: side, height: side });
      png.data.fill(Uint8Array.of(index, name.charCodeAt(0), 0, 255));
      await writeFiles(directory, { [`${name}/${index}.png`]: PNG.sync.write(png) });
    }
  return directory;
}

/** Loads a run's generator as a program with plain TF.js does. */
async function loadGenerator({ directory, summary }: Finished) {
  const { tf } = await wasm();
  const place = join(directory, 'model/generator-average');
  const { modelTopology, weightsManifest } = JSON.parse(
    await readFile(join(place, 'model.json'), 'utf8'),
  );
  const [{ weights: weightSpecs, paths }] = weightsManifest;
  const weightData = Uint8Array.from(await readFile(join(place, paths[0]))).buffer;
  const { averageSha256 } = (await summary()) as { averageSha256?: unknown };
  assert.deepEqual(averageSha256, { generator: sha256(new Uint8Array(weightData)) });
  return tf.loadLayersModel(tf.io.fromMemory({ modelTopology, weightSpecs, weightData }));
}

/** Where the interval of each class but the first begins, in standard deviations. */
async function readBounds(run: Finished): Promise<number[] | undefined> {
  const layer = (await loadGenerator(run)).layers.find(({ name }) => name === 'class-bounds');
  if (layer === undefined) return undefined;
  const [kernel, bias] = layer.getWeights().map((weight) => weight.dataSync());
  return Array.from(bias!.slice(1), (value) => Math.round((-100 * value) / kernel![0]!) / 100 + 0);
}

async function sample(t: TestContext, run: Finished, ...flags: string[]): Promise<Float32Array> {
  const to = join(await temporaryDirectory(t), 'samples');
  const program = start(t, 'coordinator', [
    'sample',
    '--run-dir',
    run.directory,
    '--to',
    to,
    ...flags,
  ]);
  assert.equal((await program.exited).code, 0, program.output());
  const bytes = await readFile(join(to, 'samples.npy'));
  return new Float32Array(Uint8Array.from(bytes.subarray(10 + bytes.readUInt16LE(8))).buffer);
}

const imageAt = (images: Float32Array, index: number) =>
  images.subarray(index * pixels, (index + 1) * pixels);
const everyFourth = (index: number): number => Number(index % 4 === 0);

describe('class-conditional default GAN', () => {
  for (const [name, label, bounds, said] of [
    ['uneven classes', labels([], everyFourth), [0.67], /conditioned on the labels: 2 classes/],
    [
      'labels from 1 on',
      labels([], (index) => 1 + (index % 2)),
      [0],
      /'label': 1, 2 [^]*conditioned on the labels: 2 classes/,
    ],
    [
      'a column of labels',
      labels([1], everyFourth),
      [0.67],
      /conditioned on the labels: 2 classes/,
    ],
    [
      'one-hot rows',
      labels([2], (at) => Number(at % 2 === everyFourth(at >> 1))),
      [0.67],
      /conditioned on the labels: 2/,
    ],
    ['several tags an image', labels([3], () => 1), undefined, /WARN.*not one-hot/],
    ['-1 for no label', labels([], (index) => (index % 3) - 1), undefined, /WARN.*its -1 may mark/],
    ['identifiers', labels([], (index) => 1000 * index), undefined, /WARN.*no two images/],
    ['no labels', undefined, undefined, /^(?![^]*labels)/],
  ] as const)
    test(`trains on ${name}`, async (t) => {
      const run = await train(t, await saveArrays(t, label));
      assert.match(run.output(), said);
      assert.deepEqual(await readBounds(run), bounds);
    });

  test(
    'trains on hundreds of classes, and warns that they are small',
    { skip: longOnly },
    async (t) => {
      const directory = await temporaryDirectory(t);
      await writeFiles(directory, {
        'x.npy': npy('|u1', [2000, side, side], new Uint8Array(2000 * pixels)),
        'y.npy': npy(
          '<i4',
          [2000],
          Int32Array.from({ length: 2000 }, (_, index) => 5 * (index >> 1)),
        ),
      });
      const run = await train(t, directory);
      assert.equal((await readBounds(run))!.length, 999);
      assert.match(
        run.output(),
        /WARN 1,000 classes have too few .*: 0 \(2 images\), 5 \(2 images\)/,
      );
    },
  );

  test('fine-tuning matches array labels to folders with the same numbers', async (t) => {
    const aboutOf = async ({ directory }: Finished) =>
      JSON.parse(await readFile(join(directory, 'config.json'), 'utf8')).about;
    const first = await train(
      t,
      await saveArrays(
        t,
        labels([], (index) => index % 4),
      ),
    );
    const second = await train(
      t,
      await saveFolders(t, { '01': 2, '03': 6 }),
      '--init-from',
      first.directory,
    );
    const { given, rows } = await aboutOf(second);
    assert.deepEqual(given.data.label.names, ['0', '01', '2', '03']);
    assert.deepEqual(given.data.label.counts, [0, 2, 0, 6]);
    assert.deepEqual([...new Set(rows)], ['01', '03']);
    const third = await train(
      t,
      await saveArrays(t, labels([], everyFourth)),
      '--init-from',
      second.directory,
    );
    assert.deepEqual((await aboutOf(third)).given.data.label.counts, [30, 10, 0, 0]);
  });

  test('a private run does not reveal the sizes of its classes', async (t) => {
    const run = await train(t, await saveArrays(t, labels([], everyFourth)), '--epsilon', '3');
    assert.deepEqual(await readBounds(run), [0]);
    assert.doesNotMatch(await readFile(join(run.directory, 'config.json'), 'utf8'), /meanPixel/);
  });

  test("the generator is initialized to the data's background colour", async (t) => {
    for (const [level, bias] of [
      [30, -1],
      [220, 1],
    ]) {
      const generator = await loadGenerator(await train(t, await saveArrays(t, undefined, level)));
      assert.equal(Math.round(generator.getLayer('up2').getWeights()[1]!.dataSync()[0]!), bias);
    }
  });

  test('fine-tuning keeps known class indices and uses the new class frequencies', async (t) => {
    const first = await train(t, await saveFolders(t, { cat: 4, dog: 4 }));
    const more = await saveFolders(t, { ant: 2, cat: 4, dog: 2 });
    const second = await train(t, more, '--init-from', first.directory);
    assert.match(second.output(), /generator takes all \d+; discriminator takes all \d+\./);
    assert.deepEqual(await readBounds(second), [0, 0.67]);
  });

  test('an older unconditional run stays unconditional in fine-tuning unless asked', async (t) => {
    const data = await saveArrays(t, labels([], everyFourth));
    const { directory } = await train(t, data, '--set', 'classes=false');
    const path = join(directory, 'config.json');
    const config = await readFile(path, 'utf8');
    await writeFile(path, config.replace(/,\s*"classes(=false"|": false)/g, ''));
    assert.equal(await readBounds(await train(t, data, '--init-from', directory)), undefined);
    const added = await train(t, data, '--init-from', directory, '--set', 'classes=true');
    assert.match(added.output(), /generator takes all/);
    assert.deepEqual(await readBounds(added), [0.67]);
  });

  test('sample matches plain TF.js, with --class and --path setting the first noise value', async (t) => {
    const run = await train(
      t,
      await saveArrays(
        t,
        labels([], (index) => index % 2),
      ),
    );
    const { tf } = await wasm();
    const generator = await loadGenerator(run);
    const plain = (image: number, first?: number) => {
      const z = inputRows(
        { shape: [100], distribution: 'normal' },
        1,
        streams.samples,
        0,
        image,
        1,
      );
      const given = tf.tensor(z.with(0, first ?? z[0]!), [1, 100]);
      return (generator.predict(given) as Tensor).dataSync();
    };
    const quartile = 0.67449;
    const any = await sample(t, run, '--count', '2');
    const chosen = await sample(t, run, '--count', '2', '--class', '1');
    const path = await sample(t, run, '--path', '2');
    for (const [found, expected] of [
      [imageAt(any, 1), plain(1)],
      [imageAt(chosen, 1), plain(1, quartile)],
      [imageAt(path, 0), plain(0, -quartile)],
      [imageAt(path, framesPerLeg), plain(1, quartile)],
    ])
      assert.ok(relativeDistance(found!, expected!) < 1e-4);
  });

  test('--path interpolates the noise in small steps if there are no classes', async (t) => {
    const run = await train(t, await saveArrays(t));
    const ends = await sample(t, run, '--count', '2');
    const path = await sample(t, run, '--path', '2');
    assert.ok(relativeDistance(imageAt(path, framesPerLeg), imageAt(ends, 1)) < 1e-5);
    const whole = relativeDistance(imageAt(ends, 0), imageAt(ends, 1));
    for (let frame = 1; frame < 2 * framesPerLeg; frame += 1) {
      const step = relativeDistance(imageAt(path, frame - 1), imageAt(path, frame));
      assert.ok(step > 0 && step < whole / 4, `frame ${frame}`);
    }
  });
});
