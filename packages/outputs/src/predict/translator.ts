/** A trained model that translates images, in this process. */
import { type PixelImage, type RasterImage, toPixels } from '@lockstep/data';
import { checkedTensor, readAndDispose, whereIn } from '@lockstep/models';
import {
  elementCount,
  type LayersModel,
  LockstepError,
  type Recipe,
  resolveArithmetic,
  type Tensor,
  type Tf,
  translatedShapes,
  type Translation,
  translationsOf,
} from '@lockstep/shared';
import { useArithmetic } from '@lockstep/tensorflow';
import type { StoredRun } from '../common/stored-run.ts';
import { type TiledTranslation, translateImage } from '../translation/tiles.ts';
import { type Networks, openNetworks } from './load-networks.ts';

export interface Translator extends Pick<TiledTranslation, 'translation' | 'sizeStep'> {
  /** Converts a decoded image to the model's input. A model of a fixed size gets it scaled. */
  readonly prepare: (image: RasterImage, half?: 'left' | 'right') => PixelImage;
  readonly translate: (
    image: PixelImage,
    onProgress?: (share: number) => void,
  ) => Promise<PixelImage>;
  readonly dispose: () => void;
}

/** Undefined for a recipe that predicts no images. Throws `usage` if it lacks the reverse. */
export function findTranslation(recipe: Recipe, isReverse: boolean): Translation | undefined {
  const found = translationsOf(recipe)[Number(isReverse)];
  if (found !== undefined || !isReverse) return found;
  throw new LockstepError(
    'usage',
    `--reverse is for models that translate images both ways, and the recipe '${recipe.name}' has no predict.reverse. Drop it.`,
  );
}

/** Throws `recipe-invalid` if the recipe's function fails. */
export async function loadTranslator(
  tf: Tf,
  run: StoredRun,
  translation: Translation,
): Promise<Translator> {
  const { withNetworks, models, dispose } = openNetworks(tf, run);
  const inArithmetic = <Result>(use: (networks: Networks) => Result): Promise<Result> =>
    withNetworks((networks) => {
      const before = useArithmetic(tf, resolveArithmetic(run.settings));
      try {
        return use(networks);
      } finally {
        // The rest of the program computes as it did.
        useArithmetic(tf, before);
      }
    });
  const sizeStep = await inArithmetic((networks) =>
    findSizeStep({ tf, recipe: run.recipe, networks, translation }, models),
  ).catch((error: unknown) => {
    dispose();
    throw error;
  });
  const compute: TiledTranslation['compute'] = async (values, size) =>
    readAndDispose(
      await inArithmetic((networks) =>
        callOn({ tf, recipe: run.recipe, networks, translation }, values, size),
      ),
    );
  const [height, width, channels] = translation.input.spec.shape as [number, number, number];
  const fixed = { width, height, isCropped: isCroppedIn(run) };
  return {
    translation,
    sizeStep,
    prepare: (image, half) =>
      toPixels(image, channels, { half, size: sizeStep === undefined ? fixed : undefined }),
    translate: (image, onProgress) =>
      translateImage({ translation, sizeStep, compute }, image, onProgress),
    dispose,
  };
}

/** Whether training cropped images to its proportions. `--picture-size WxH` stretched them. */
export const isCroppedIn = ({ dataFlags }: StoredRun): boolean =>
  dataFlags.pictureSize?.includes('x') !== true;

interface Callable {
  readonly tf: Tf;
  readonly recipe: Recipe;
  readonly networks: Networks;
  readonly translation: Translation;
}

function callOn(callable: Callable, values: Float32Array, size: readonly number[]): Tensor {
  const { tf, recipe, networks, translation } = callable;
  const { name, input, output } = translation;
  const shapes = translatedShapes(translation, size);
  try {
    return tf.tidy(() => {
      const given = { [input.name]: tf.tensor(values, [1, ...shapes.input]) };
      const found = output({ tf, networks, ...given } as never);
      return checkedTensor(tf, recipe, name, found, [1, ...shapes.output]);
    });
  } catch (cause) {
    if (cause instanceof LockstepError) throw cause;
    const why = (cause as Error).message.split('\n')[0]!.replace(/\.$/, '');
    throw new LockstepError(
      'recipe-invalid',
      `Recipe '${recipe.name}', ${name} failed for an image of ${size[1]} x ${size[0]} pixels${whereIn(cause)}: ${why}.`,
      { cause },
    );
  }
}

/** The steps that are tried: networks halve the resolution up to eight times. */
const sizeSteps = [8, 16, 32, 64, 128, 256];

/**
 * Finds the number whose multiples a translation takes as height and width, by trying it on zeros.
 * Undefined if a network declares a fixed size, or no step works. `models`: the loaded networks.
 */
export function findSizeStep(
  callable: Callable,
  models: ReadonlyMap<string, LayersModel>,
): number | undefined {
  const used = new Set<string>();
  const networks = new Proxy(callable.networks, {
    get: (all, name: string) => (used.add(name), all[name]),
  });
  const { shape } = callable.translation.input.spec;
  const tryOn = (size: readonly number[]): void =>
    callOn(
      { ...callable, networks },
      new Float32Array(elementCount([...size, shape[2]!])),
      size,
    ).dispose();
  tryOn(shape.slice(0, 2));
  const inputs = [...used].flatMap((name) => models.get(name)?.inputs ?? []);
  if (inputs.some((input) => input.shape.length === 4 && input.shape[1] !== null)) return undefined;
  return sizeSteps.find((step) => {
    if (step > Math.max(8, shape[0]!, shape[1]!)) return false;
    try {
      // A network that needs a larger step fails on an odd multiple.
      tryOn([2 * step, 3 * step]);
      return true;
    } catch {
      return false;
    }
  });
}
