/** The web worker in which the page translates images, so that it stays responsive. */
import { layOverWhite, type RasterImage, toPixels } from '@lockstep/data/core';
import {
  type Apply,
  elementCount,
  translatedShapes,
  type Translation,
  translationsOf,
} from '@lockstep/shared';
import * as tf from '@tensorflow/tfjs';
import { planTiles, type TiledTranslation, translateImage } from '../../tiles/tiles.ts';
import { alphaOf, withAlpha } from '../../tiles/transparency.ts';
import type { ExportedRun } from '../exported-run.ts';
import { withNetworks } from './model.ts';
import { recipeOf } from './recipe.ts';

/** The page sends its run first, and then one image at a time. */
export type WorkerRequest =
  | { readonly run: ExportedRun }
  | { readonly image: RasterImage; readonly direction: number };

export interface Translated {
  readonly image: RasterImage;
  readonly hasSeams: boolean;
}

/** Each request ends with a `result` or a `failure`. The result of the first is the backend's name. */
export type WorkerAnswer =
  | { readonly share: number }
  | { readonly result: string | Translated }
  | { readonly failure: string };

const post = (answer: WorkerAnswer): void => postMessage(answer);
let directions: (TiledTranslation & NonNullable<ExportedRun['translates']>['directions'][number])[];

async function load(run: ExportedRun): Promise<string> {
  const recipe = await recipeOf(tf, run);
  const { sizeSteps, directions: exported } = run.translates!;
  const { backend, made } = await withNetworks(recipe, run.networks, (networks) =>
    translationsOf(recipe).map((translation, index) => {
      const { shape } = translation.input.spec;
      call(translation, networks, new Float32Array(elementCount(shape)), shape);
      const compute = async (values: Float32Array, size: readonly number[]) =>
        call(translation, networks, values, size);
      return { ...exported[index]!, translation, sizeStep: sizeSteps[index] ?? undefined, compute };
    }),
  );
  directions = made;
  return backend;
}

function call(
  translation: Translation,
  networks: Readonly<Record<string, Apply>>,
  values: Float32Array,
  size: readonly number[],
): Float32Array {
  return tf.tidy(() => {
    const image = tf.tensor(values, [1, ...translatedShapes(translation, size).input]);
    const context = { tf, networks, [translation.input.name]: image };
    return translation.output(context as never).dataSync<'float32'>();
  });
}

async function translate(image: RasterImage, direction: number): Promise<Translated> {
  const { size, ...tiled } = directions[direction]!;
  layOverWhite(image.rgba);
  const input = toPixels(image, tiled.translation.input.spec.shape[2]!, { size });
  const output = await translateImage(tiled, input, (share) => post({ share }));
  return {
    image: withAlpha(output, alphaOf(image, { size })),
    hasSeams: planTiles(tiled, input).wholeBytes !== undefined,
  };
}

addEventListener('message', ({ data }: MessageEvent<WorkerRequest>) => {
  ('run' in data ? load(data.run) : translate(data.image, data.direction)).then(
    (result) => post({ result }),
    (error: unknown) => post({ failure: error instanceof Error ? error.message : String(error) }),
  );
});
