/** What `training` can train, in Lockstep and in PyTorch (`--recipe`). */
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { LockstepError } from '@lockstep/shared';
import { PNG } from 'pngjs';
import { writeTinyResNet } from '../packages/models/src/families/resnet/testing.ts';
import { temporaryDirectory } from './coordinator.ts';
import { type DdpRun, sampleText } from './pytorch.ts';

export interface Subject {
  readonly about: string;
  readonly peer: Pick<DdpRun, 'recipe' | 'side'>;
  /** Samples for each worker in `training`, if the recipe is made for fewer than usual. */
  readonly batchPerWorker?: number;
}

export const subjects = {
  'conv-gan': { about: 'the default GAN (conv-gan)', peer: { recipe: 'conv-gan' } },
  'gan-seed': { about: 'the seed GAN', peer: { recipe: 'gan-seed' } },
  dcgan: { about: 'the convolutional GAN (dcgan)', peer: { recipe: 'dcgan' } },
  'pictures-32': {
    about: 'the diffusion model (pictures), 32 x 32 in colour,',
    peer: { recipe: 'pictures', side: 32 },
  },
  'captions-32': {
    about: 'the diffusion model with captions (pictures), 32 x 32 in colour,',
    peer: { recipe: 'captions', side: 32 },
  },
  'pictures-64': {
    about: 'the diffusion model (pictures), 64 x 64 in colour,',
    peer: { recipe: 'pictures', side: 64 },
  },
  stylegan: {
    about: 'stylegan, 64 x 64 in colour,',
    peer: { recipe: 'stylegan', side: 64 },
    batchPerWorker: 8,
  },
  gpt: { about: 'the small language model (gpt)', peer: { recipe: 'gpt' }, batchPerWorker: 32 },
  llama: { about: 'LoRA on SmolLM2-135M', peer: { recipe: 'llama' } },
} as const satisfies Readonly<Record<string, Subject>>;
export type SubjectName = keyof typeof subjects;

export function batchPerWorkerOf(name: SubjectName): number {
  const { batchPerWorker = 128 }: Subject = subjects[name];
  return batchPerWorker;
}

const pictures = 2048;
/**
 * Sizes of the labels and captions of generated data, as the networks in peers/pictures_network.py
 * have them.
 */
const classes = 9;
const words = 11;
const vocabulary = 1792;

/**
 * The coordinator's flags that train this network. Images have random pixels, in a directory that
 * lasts as long as this process.
 */
export async function flagsFor(name: SubjectName): Promise<Readonly<Record<string, string>>> {
  const { recipe, side }: Subject['peer'] = subjects[name].peer;
  if (recipe === 'llama')
    throw new LockstepError('usage', '--recipe llama is for the benchmark training alone.');
  if (side === undefined && recipe !== 'gpt') return { recipe };
  const { path } = await temporaryDirectory();
  if (side === undefined) {
    const data = join(path, 'text.txt');
    await writeFile(data, (await readFile(sampleText, 'utf8')).repeat(20));
    return { recipe, data };
  }
  const pixels = Uint8Array.from(
    { length: pictures * side * side * 3 },
    (_, index) => (Math.imul(index, 0x9e3779b1) >>> 24) & 0xff,
  );
  if (recipe === 'captions') {
    await writeCaptioned(path, pixels, side);
    return { recipe: 'pictures', data: path, set: 'flip=true' };
  }
  await writeFile(join(path, 'image.npy'), npy([pictures, side, side, 3], pixels));
  await writeFile(
    join(path, 'label.npy'),
    npy(
      [pictures],
      Uint8Array.from({ length: pictures }, (_, index) => index % classes),
    ),
  );
  if (recipe !== 'stylegan') return { recipe, data: path, set: 'flip=true' };
  const resnet = await writeTinyResNet((await temporaryDirectory()).path, {
    width: 64,
    blocks: [2, 2, 2, 2],
  });
  return { recipe, data: path, 'init-from': resnet, set: 'warmStart=0' };
}

async function writeCaptioned(path: string, pixels: Uint8Array, side: number): Promise<void> {
  const wordAt = (index: number): string =>
    Buffer.from(
      [index / 676, (index / 26) % 26, index % 26].map((letter) => 97 + letter),
    ).toString();
  const rows = Array.from({ length: pictures }, (_, id) => {
    const caption = Array.from({ length: words }, (_, at) =>
      wordAt((id * words + at) % (vocabulary - 1)),
    ).join(' ');
    return `${id}.png,${caption}`;
  });
  await writeFile(join(path, 'metadata.csv'), ['file_name,text', ...rows, ''].join('\n'));
  for (let id = 0; id < pictures; id += 1) {
    const image = new PNG({ width: side, height: side, fill: true });
    for (let pixel = 0; pixel < side * side; pixel += 1)
      image.data.set(
        [
          ...pixels.subarray((id * side * side + pixel) * 3, (id * side * side + pixel + 1) * 3),
          255,
        ],
        pixel * 4,
      );
    await writeFile(join(path, `${id}.png`), PNG.sync.write(image));
  }
}

/**
 * A NumPy `.npy` file of bytes:
 * https://numpy.org/doc/stable/reference/generated/numpy.lib.format.html, version 1.0.
 */
function npy(shape: readonly number[], values: Uint8Array): Uint8Array {
  const header = `{'descr': '|u1', 'fortran_order': False, 'shape': (${shape.join(', ')},), }`;
  const length = Math.ceil((10 + header.length + 1) / 64) * 64;
  const text = Buffer.from(`${header.padEnd(length - 11)}\n`);
  return Buffer.concat([
    Buffer.from('\x93NUMPY\x01\x00', 'latin1'),
    Buffer.from(Uint16Array.of(text.length).buffer),
    text,
    values,
  ]);
}
