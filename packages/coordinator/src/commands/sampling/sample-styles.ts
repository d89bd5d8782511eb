/**
 * The options of `coordinator sample` for a recipe with `styles`: truncation, a table of mixed
 * styles, and a path as an animation.
 */
import {
  type Arrangement,
  blendsOf,
  flagOf,
  LockstepError,
  maximumSources,
  type OptionTable,
  real,
  type Recipe,
  splitRows,
  type Styling,
  type ValuesOf,
  whole,
} from '@lockstep/shared';
import { encodeGrid } from '../../reporting/grid.ts';
import { encodeAnimation } from './animation.ts';
import type { Layout } from '../trained/with-trained.ts';
import { type Files, pictureFiles } from './sample-files.ts';

export const stylesTable = {
  truncation: {
    defaultDescription: '1',
    describe:
      'For stylegan: below 1, images are more typical and less varied; 0 gives the mean image',
    check: real(-2, 2),
  },
  mix: {
    describe:
      'For stylegan: write mix.png, with the shapes of this many images (rows) in the colours of as many others (columns)',
    check: whole(1, maximumSources),
  },
  path: {
    describe: 'For stylegan: write path.png, an animation that loops through this many images',
    check: whole(2, maximumSources),
  },
} as const satisfies OptionTable;

type StylesOptions = ValuesOf<typeof stylesTable> & { readonly count: number | undefined };

export interface Styled {
  readonly styling: Styling;
  /** The number of images, if the options decide it. */
  readonly count: number | undefined;
  /** What the name of the directory says of the options. */
  readonly suffix: string;
  readonly files: (pictures: Float32Array, layout: Layout) => Files;
}

/** What the options ask of a recipe's styles; undefined if nothing. Throws `usage`. */
export function styledOf(recipe: Recipe, options: StylesOptions): Styled | undefined {
  const given = (Object.keys(stylesTable) as (keyof typeof stylesTable)[]).filter(
    (name) => options[name] !== undefined,
  );
  if (given.length === 0) return undefined;
  if (recipe.styles === undefined)
    throw new LockstepError(
      'usage',
      `${flagOf(given[0]!)} is for recipes with styles, such as stylegan, and '${recipe.name}' has none. Drop it.`,
    );
  const { truncation = 1 } = options;
  const suffix = given.map((name) => `${name}-${options[name]}`).join('-');
  const [kind, other] = (['mix', 'path', 'count'] as const).filter(
    (name) => options[name] !== undefined,
  );
  if (kind === undefined || kind === 'count')
    return { styling: { truncation }, count: undefined, suffix, files: pictureFiles };
  if (other !== undefined)
    throw new LockstepError(
      'usage',
      `--${kind} and --${other} both say which images to generate: drop one of them.`,
    );
  const arrangement: Arrangement = { kind, sources: options[kind]! };
  return {
    styling: { truncation, arrangement },
    count: blendsOf(arrangement).length,
    suffix,
    files: kind === 'mix' ? mixFiles : pathFiles,
  };
}

async function* mixFiles(pictures: Float32Array, layout: Layout): Files {
  const { count, shape, range } = layout;
  // The corner of the table is white.
  pictures.fill(range[1], 0, pictures.length / count);
  yield ['mix.png', await encodeGrid(pictures, { count, shape, range, columns: Math.sqrt(count) })];
}

async function* pathFiles(pictures: Float32Array, layout: Layout): Files {
  const { count, shape, range } = layout;
  const frames: Buffer[] = [];
  for (const frame of splitRows(pictures, count))
    frames.push(
      await encodeGrid(frame, { count: 1, shape, range, columns: 1, scale: 1, gutter: 0 }),
    );
  yield ['path.png', encodeAnimation(frames)];
  yield* pictureFiles(pictures, layout);
}
