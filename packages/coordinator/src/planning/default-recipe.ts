/**
 * Chooses the recipe of a run without `--recipe`: the one that its pretrained model or its data
 * calls for.
 */
import {
  elementCount,
  type PretrainedBase,
  LockstepError,
  type Logger,
  maximumFields,
  silentLogger,
} from '@lockstep/shared';
import { isLlamaFamily, isRemote, defaultRecipes } from '@lockstep/models/core';
import { type Dataset, describeData } from '@lockstep/data/core';
import { type DataFlags, requestOf, tableChoicesOf } from '../training/data/open-data.ts';
import { readWeights } from './initial-weights/read.ts';
import type { InitSource } from './initial-weights/source.ts';
import type { TrainingSplit } from './training-split.ts';

export async function chooseDefaultRecipe(
  options: DataFlags,
  source: InitSource | undefined,
  base: PretrainedBase | undefined,
  split: TrainingSplit,
  log: Logger,
): Promise<string> {
  const { data } = options;
  const chosen = (name: string, why: string): string => {
    log.info(`${why}: using the recipe ${name} (--recipe takes another).`);
    return name;
  };
  if (isLlamaFamily(base?.config))
    return chosen(
      defaultRecipes.languageModel,
      `${source!.text} is a language model of the Llama family`,
    );
  // A language model that is not implemented is refused by that recipe.
  if (String(base?.config['architectures']).endsWith('ForCausalLM'))
    return defaultRecipes.languageModel;
  const forMnist = async (): Promise<string> =>
    options.epsilon !== undefined || (await startsDense(source))
      ? defaultRecipes.denseMnist
      : defaultRecipes.mnist;
  if (data === undefined) return forMnist();
  const choices = tableChoicesOf(options, true);
  const table = { ...choices, isPreferred: choices.target !== undefined };
  const {
    kind,
    why,
    isDoubtful = false,
    defaultRecipe: ofMedium,
  } = await describeData(data, { ...requestOf(options, 'train'), table }, split.listings);
  const name =
    kind === 'media'
      ? ofMedium!
      : kind === 'text'
        ? defaultRecipes.text
        : recipeForFields(await split.open(options, kind === 'pictures' && !isDoubtful), kind);
  return chosen(name === defaultRecipes.mnist ? await forMnist() : name, `${data} holds ${why}`);
}

/**
 * Whether `--init-from` names weights without a convolution, such as a generator that `gan` has
 * exported.
 */
async function startsDense(source: InitSource | undefined): Promise<boolean> {
  if (source === undefined || isRemote(source.nameOrPath)) return false;
  // Weights that cannot be read are refused later, in the terms of the chosen recipe.
  const initialWeights = await readWeights(source, [source.name ?? ''], silentLogger).catch(
    () => undefined,
  );
  return (
    initialWeights !== undefined &&
    [...initialWeights.networks.values()].flat().every(({ shape }) => shape.length <= 2)
  );
}

function recipeForFields(
  { source, fields, unusable = [], nameOf }: Dataset,
  kind: 'pictures' | 'numbers',
): string {
  const refuse = (problem: string): never => {
    throw new LockstepError('data-invalid', `${source} has ${problem}`);
  };
  const [first] = fields;
  if (kind === 'numbers' && fields.length === 1 && first!.shape.length === 0)
    refuse(
      `no column from which '${first!.name}' could be predicted. ${unusable[0]?.reason ?? 'Add one, or say with --recipe what to learn.'}`,
    );
  if (kind === 'numbers' && fields.length > maximumFields)
    refuse(
      `${fields.length} columns, and a recipe reads at most ${maximumFields} fields. Save the numbers as one field: numpy.savez('data.npz', x=NUMBERS.astype('float32'), label=CLASSES.astype('int32')).`,
    );
  const largest = fields.toSorted(
    (one, other) => elementCount(other.shape) - elementCount(one.shape),
  )[0]!;
  const images = fields.filter(({ dtype, shape }) => dtype === 'uint8' && shape.length > 0);
  const hasScalar = fields.some(({ shape }) => shape.length === 0);
  if (kind === 'pictures' && images.length === 0)
    refuse(
      `${largest.dtype} in '${largest.name}', in the shape of images, but with values that do not look like pixels. If they are images, save them as uint8 from 0 to 255. If they are no images, give --recipe ${hasScalar ? defaultRecipes.table : defaultRecipes.arrays}.`,
    );
  // Such bytes remain with a data module, whose fields are not converted, and with two channels.
  if (
    largest.dtype === 'uint8' &&
    largest.shape.length === 3 &&
    largest.shape[0]! <= 4 &&
    ![1, 3, 4].includes(largest.shape[2]!)
  )
    refuse(
      `images with their channels first in '${largest.name}'. Save numpy.moveaxis(x, 1, -1), which puts them last.`,
    );
  if (kind === 'numbers') {
    // One of several columns can be predicted from the others.
    if (hasScalar) return defaultRecipes.table;
    if (fields.every(({ dtype }) => dtype === 'int32'))
      refuse(
        `only rows of whole numbers, which do not look like images. If '${largest.name}' holds pixels, give --recipe ${defaultRecipes.mnist}. To generate such rows, save them as float32.`,
      );
    return defaultRecipes.arrays;
  }
  // Arrays of these sizes are mostly digits, MNIST's and scikit-learn's.
  const sizes = nameOf === undefined ? [28 * 28, 8 * 8] : [28 * 28];
  return images.some(({ shape }) => sizes.includes(elementCount(shape)))
    ? defaultRecipes.mnist
    : defaultRecipes.images;
}
