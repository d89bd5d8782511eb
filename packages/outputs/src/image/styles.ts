/**
 * The flags of `coordinator sample` for a path as an animation and, for a recipe with `styles`,
 * truncation and a table of mixed styles.
 */
import {
  type Arrangement,
  blendsOf,
  LockstepError,
  maximumSources,
  msg,
  option,
  type OptionTable,
  real,
  type Recipe,
  splitRows,
  type Styling,
  whole,
} from '@lockstep/shared';
import { encodeGrid } from '../common/grid.ts';
import type { OutputFiles, TypedFlags } from '../common/output-kind.ts';
import { encodeAnimation } from './animation.ts';
import { encodeImage, imageFiles } from './files.ts';
import type { ImageLayout } from './layout.ts';

export const styleFlags = {
  truncation: {
    defaultDescription: '1',
    describe:
      'For stylegan, and conv-gan with classes: below 1, images are more typical and less varied; 0 gives the mean image',
    check: real(-2, 2),
  },
  mix: {
    describe:
      'For stylegan: write mix.png, with the shapes of this many images (rows) in the colours of as many others (columns). For conv-gan, rows are classes',
    check: whole(1, maximumSources),
  },
  path: {
    describe: 'For images: write path.png, an animation that loops through this many images',
    check: whole(2, maximumSources),
  },
} as const satisfies OptionTable;

export interface StylePlan {
  readonly styling: Styling;
  /** The number of images, if the flags decide it. */
  readonly count: number | undefined;
  /** The part of the directory's name that records these flags. */
  readonly suffix: string;
  readonly files: (images: Float32Array, layout: ImageLayout) => OutputFiles;
}

/** Returns undefined if none of these flags was typed. Throws `usage`. */
export function planStyles(
  recipe: Recipe,
  flags: TypedFlags<typeof styleFlags>,
): StylePlan | undefined {
  const typed = (Object.keys(styleFlags) as (keyof typeof styleFlags)[]).filter(
    (name) => flags[name] !== undefined,
  );
  if (typed.length === 0) return undefined;
  const needsStyles = typed.find((name) => name !== 'path');
  if (recipe.styles === undefined && needsStyles !== undefined)
    throw new LockstepError(
      'usage',
      msg`${option(needsStyles)} is for recipes with styles, such as stylegan, and '${recipe.name}' has none. Drop it.`,
    );
  const { truncation = 1 } = flags;
  const suffix = typed.map((name) => `${name}-${flags[name]}`).join('-');
  const [kind, other] = (['mix', 'path', 'count'] as const).filter(
    (name) => flags[name] !== undefined,
  );
  if (kind === undefined || kind === 'count')
    return { styling: { truncation }, count: undefined, suffix, files: imageFiles };
  if (other !== undefined)
    throw new LockstepError(
      'usage',
      msg`${option(kind)} and ${option(other)} both say which images to generate: drop one of them.`,
    );
  const arrangement: Arrangement = { kind, sources: flags[kind]! };
  return {
    styling: { truncation, arrangement },
    count: blendsOf(arrangement).length,
    suffix,
    files: kind === 'mix' ? mixFiles : pathFiles,
  };
}

async function* mixFiles(images: Float32Array, layout: ImageLayout): OutputFiles {
  const { count, shape, range } = layout;
  // The corner of the table is white.
  images.fill(range[1], 0, images.length / count);
  yield ['mix.png', await encodeGrid(images, { count, shape, range, columns: Math.sqrt(count) })];
}

async function* pathFiles(images: Float32Array, layout: ImageLayout): OutputFiles {
  const frames: Buffer[] = [];
  for (const frame of splitRows(images, layout.count))
    frames.push(await encodeImage(frame, layout));
  yield ['path.png', encodeAnimation(frames)];
  yield* imageFiles(images, layout);
}
