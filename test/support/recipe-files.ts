/** A little data for every built-in recipe, and tiny pretrained models for those that need one. */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { zipSync } from 'fflate';
import { PNG } from 'pngjs';
import { copyOf } from '@lockstep/models';
import { melodyFile } from '../../packages/data/src/media/music/testing.ts';
import { tone } from '../../packages/data/src/media/sound/testing.ts';
import { encodeWav } from '../../packages/data/src/media/wav.ts';
import { npy, writeFiles } from '../../packages/data/src/testing.ts';
import { tinyChats, writeTinyLlama } from '../../packages/models/src/families/llama/testing.ts';
import { writeTinyResNet } from '../../packages/models/src/families/resnet/testing.ts';
import { video } from '../../packages/outputs/src/video/index.ts';
import { format as clip, scene, times } from '../../packages/data/src/media/video/testing.ts';

const pixels = (length: number): Uint8Array =>
  Uint8Array.from({ length }, (_, index) => (index * 37) % 251);

export function png(side: number): Buffer {
  const image = new PNG({ width: side, height: side });
  image.data.set(pixels(image.data.length));
  return PNG.sync.write(image);
}

const oneHot = Float32Array.from({ length: 8 * 3 }, (_, index) =>
  Number(Math.floor(index / 3) % 3 === index % 3),
);
const files = {
  'one-hot.npz': zipSync({
    'image.npy': npy('|u1', [8, 28, 28], pixels(8 * 784)),
    'label.npy': npy('<f4', [8, 3], oneHot),
  }),
  'points.npy': npy('<f4', [8, 2], Float32Array.from(pixels(16))),
  'windows.csv': 'past2,past1,ahead,value\n1,2,1,4\n1,2,2,3\n2,4,1,3\n2,4,2,5\n',
  'homes.csv': [
    'town,price,area',
    ...Array.from({ length: 40 }, (_, row) => `${'ABC'[row % 3]},${row * 7.5},${row * 2.5}`),
  ].join('\n'),
  'clips/right.gif': (await video.encode(scene(times(8)), clip)).bytes,
  'clips/left.gif': (await video.encode(scene(times(8, 10, -1)), clip)).bytes,
  'book.txt': 'Once upon a time. '.repeat(400),
  ...Object.fromEntries([1, 2, 3, 4].map((seed) => [`tunes/${seed}.mid`, melodyFile(seed)])),
  'chats.jsonl': tinyChats(16),
  'pairs.jsonl': '{"prompt": "sky?", "chosen": "blue", "rejected": "red"}\n'.repeat(64),
  ...Object.fromEntries(
    [40, 41, 42, 43].map((side) => [
      `photos/${side % 2 === 0 ? 'cat' : 'dog'}/${side}.png`,
      png(side),
    ]),
  ),
  ...Object.fromEntries(
    ['trainA', 'trainB', 'testA', 'testB'].flatMap((folder) =>
      [20, 21].map((side) => [`pairs/${folder}/${side}.png`, png(side)]),
    ),
  ),
  ...Object.fromEntries(
    [200, 300, 400, 2000, 2500, 3000].map((hertz) => [
      `tones/${hertz < 1000 ? 'low' : 'high'}/${hertz}.wav`,
      encodeWav(tone(hertz, 0.1, 8000), 8000),
    ]),
  ),
};

/** Flags with which each need of a recipe makes a difference. Other recipes get the images. */
const flagsOf: Readonly<Record<string, string>> = {
  classifier: '--data one-hot.npz',
  'small-classifier': '--data one-hot.npz',
  'resnet-classifier': '--data photos --init-from resnet --set largestSide=16',
  stylegan: '--data photos --init-from resnet --set largestSide=16 width=4',
  pix2pix: '--data pairs --set width=4 blocks=1',
  cyclegan: '--data pairs --set width=4 blocks=1',
  numbers: '--data homes.csv --set predict=area',
  table: '--data homes.csv',
  video: '--data clips --set frames=4 side=8 width=16 code=4 drawingSteps=3 follow=true',
  points: '--data points.npy',
  sound: '--data tones --set width=16 samplingSteps=4 seconds=0.25',
  gpt: '--data book.txt',
  distilgpt2: '--data book.txt',
  gpt2: '--data book.txt',
  music: '--data tunes --set context=32 layers=1 width=32',
  dpo: '--data pairs.jsonl --init-from llama --set context=32',
};

/**
 * The recipes whose training overflows the memory of wasm in a test's own process, and the flags
 * with which a worker trains them.
 */
export const gpt2s = ['distilgpt2', 'gpt2'];
export const forGpt2 =
  '--tokenizer hf:openai-community/gpt2 --spawn --workers 1 --backend tensorflow'.split(' ');

/**
 * `argsOf` puts the folder before the paths among some flags. `argsFor` gives the flags of a
 * built-in recipe.
 */
export async function writeRecipeFiles(folder: string) {
  await writeFiles(folder, files);
  await Promise.all([
    writeTinyLlama(join(folder, 'llama')),
    writeTinyResNet(join(folder, 'resnet')),
  ]);
  await writeFile(join(folder, 'resnet/config.json'), '{ "num_features": 64 }');
  const argsOf = (flags: string): string[] =>
    flags
      .split(' ')
      .map((word, index, all) =>
        ['--data', '--init-from'].includes(all[index - 1]!) ? join(folder, word) : word,
      );
  const argsFor = (name: string): string[] =>
    argsOf(
      flagsOf[name] ??
        (copyOf(name).includes('adaptLlama')
          ? '--data chats.jsonl --init-from llama'
          : '--data photos --picture-size 28'),
    );
  return { folder, argsOf, argsFor };
}
