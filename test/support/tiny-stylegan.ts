import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { PNG } from 'pngjs';
import { writeFiles } from '../../packages/data/src/testing.ts';
import { writeTinyResNet } from '../../packages/models/src/families/resnet/testing.ts';
import { temporaryDirectory } from './harness.ts';
import { cacheIn } from './here.ts';

/**
 * Flags that train a thin `stylegan` on a ResNet with random weights, and eight striped images of
 * 16 x 16 in two classes.
 */
export async function tinyStylegan(t: TestContext): Promise<string[]> {
  const folder = await temporaryDirectory(t);
  cacheIn(t, folder);
  const images = Array.from({ length: 8 }, (_, index) => {
    const image = new PNG({ width: 16, height: 16 });
    image.data.forEach(
      (_, at) => (image.data[at] = at % 4 === 3 ? 255 : (at * (index + 1) * 7) % 256),
    );
    return [`${index % 2 === 0 ? 'cat' : 'dog'}/${index}.png`, PNG.sync.write(image)] as const;
  });
  await writeFiles(join(folder, 'images'), Object.fromEntries(images));
  const sources = [
    '--data',
    join(folder, 'images'),
    '--init-from',
    await writeTinyResNet(join(folder, 'resnet')),
  ];
  return [
    ...sources,
    ...'--recipe stylegan --set width=4 --batch-size 3 --shards 3 --grid-every 0'.split(' '),
  ];
}
