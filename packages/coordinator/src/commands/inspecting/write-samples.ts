/** `coordinator inspect --out`: samples of a data set as an image, and as a file to play. */
import { mediumOf, type RecipeMedium, type Sample } from '@lockstep/data/media';
import {
  encodeDrawings,
  encodeGrid,
  encodePlayable,
  encodeRows,
  imageShape,
  withOutput,
} from '@lockstep/outputs';
import { isImageSpec, LockstepError, type Logger, openResultFiles } from '@lockstep/shared';
import type { ConfiguredModel } from '../../planning/plan.ts';
import type { Samples } from './samples.ts';

export async function writeSamples(
  samples: Samples,
  { recipe }: ConfiguredModel,
  out: string,
  log: Logger,
  print: (line: string) => void,
): Promise<void> {
  const results = openResultFiles({ flag: '--out', log });
  const medium = mediumOf(recipe);
  const media = medium && withOutput(medium);
  await results.write(
    out,
    await (media === undefined ? gridOf(samples) : encodeDrawings(media, mediaOf(samples, media))),
  );
  print(`\nTheir images: ${out}`);
  if (media === undefined) return;
  const { ending, bytes } = await encodePlayable(media, mediaOf(samples, media));
  const path = `${out.replace(/\.png$/i, '')}.${ending}`;
  await results.write(path, bytes);
  print(`To play them: ${path}`);
}

/** The images of the samples as a PNG file, those of one sample side by side. Throws `usage` if there are none. */
function gridOf({ ids, columns }: Samples): Promise<Buffer> {
  const images = columns.find(({ input }) => 'range' in input.spec);
  if (images === undefined || ids.length === 0)
    throw new LockstepError(
      'usage',
      '--out writes images, but these samples have none. Drop --out.',
    );
  const sides = columns.filter(({ input }) => isImageSpec(input.spec));
  if (sides.length > 1)
    return encodeRows(
      Array.from(ids, (_, row) =>
        sides.map(({ input, rows }) => {
          const [height, width, channels] = input.spec.shape as [number, number, number];
          return { width, height, channels, pixels: Uint8Array.from(rows[row]!) };
        }),
      ),
    );
  const shape = imageShape(images.input.spec.shape, images.field.shape);
  return encodeGrid(Float32Array.from(images.rows.flat()), {
    count: ids.length,
    shape,
    range: [0, 255],
    columns: Math.min(8, ids.length),
  });
}

/** The samples of a medium's field. Throws `usage` if there are none. */
function mediaOf({ columns }: Samples, { field }: RecipeMedium): readonly Sample[] {
  const { rows } = columns.find(({ input }) => input.name === field)!;
  if (rows.length === 0)
    throw new LockstepError('usage', '--out writes samples, but --count is 0. Drop one of them.');
  return rows;
}
