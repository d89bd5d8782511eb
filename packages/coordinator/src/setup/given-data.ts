/** Describes the data to a recipe function, as its needs ask. */
import {
  elementCount,
  type RecipeArguments,
  type GivenBase,
  LockstepError,
  type Needs,
  type RowLengths,
  type Logger,
  type Settings,
  shellWord,
} from '@lockstep/shared';
import {
  classesOfRows,
  type Dataset,
  type Detector,
  givenData,
  isCaption,
  openDataset,
} from '@lockstep/data';
import type { Options } from '../options/option-table.ts';
import type { Secret } from '../storage/run/privacy-secret.ts';
import { requestOf } from '../training/data/open-data.ts';
import { describeForRecipe } from './given-columns.ts';
import { findTokenizer } from './resources.ts';

export interface Describing {
  readonly options: Options;
  readonly needs: Needs;
  readonly settings: Settings;
  readonly detector: Detector;
  readonly secret: Secret | undefined;
  readonly say: Logger;
}

export interface Described {
  readonly given: RecipeArguments;
  /** The noise multiplier of the statistics that a private run has computed of its table. */
  readonly statisticsNoise?: number | undefined;
}

/** What a recipe function gets of images, arrays, a table or text. `data`: the training split. */
export async function givenSamples(
  data: Dataset,
  { options, needs, secret, say, ...asked }: Describing,
): Promise<Described> {
  const heldOut = data.fields.some(isCaption)
    ? await testSplit(options, asked.detector)
    : undefined;
  try {
    const described = describeForRecipe(data, {
      ...options,
      needs,
      settings: asked.settings,
      heldOut,
      secret,
      say,
    });
    const label = needs.classes === true ? classesOfRows(data) : undefined;
    const given =
      label === undefined
        ? described.given
        : { ...described.given, data: { ...described.given.data, label } };
    if (needs.classes === true && given.data.label.classes === 1) refuseOneClass(data);
    const target = given.target?.field ?? options.target;
    const chosen = typeof needs.target === 'string' &&
      target !== undefined && { [needs.target]: target };
    return {
      ...described,
      given: { ...given, settings: { ...withFieldNames(asked.settings, data), ...chosen } },
    };
  } finally {
    heldOut?.close();
  }
}

/**
 * What a recipe function gets of chats or texts that are packed into rows for the pretrained model
 * `base`.
 */
export async function givenPackedRows(
  base: GivenBase | undefined,
  { options, needs, settings, detector, say }: Describing,
): Promise<Described> {
  const example = '--init-from hf:HuggingFaceTB/SmolLM2-135M-Instruct --data chats.jsonl';
  if (base === undefined || options.data === undefined)
    throw new LockstepError(
      'usage',
      `Fine-tuning needs a pretrained model with its config.json, and data: ${example}.`,
    );
  let packing: RowLengths;
  try {
    packing = needs.packedRows!({ base, settings });
  } catch (error) {
    throw error instanceof LockstepError
      ? error
      : new LockstepError('usage', `--set ${(error as Error).message}.`, { cause: error });
  }
  const tokenizer = (await findTokenizer(options, () => {}))?.path;
  const dataset = await openDataset(
    await detector.plan({ ...requestOf({ ...options, tokenizer }, 'train'), packing }),
    { say },
  );
  try {
    return { given: { ...givenData(dataset), settings, base } };
  } finally {
    dataset.close();
  }
}

/** With one class, every answer would be right. */
function refuseOneClass({ source, fields, decisions = [] }: Dataset): never {
  const unused = decisions.find(({ topic }) => topic === 'unused')?.summary;
  const image = fields.find(({ dtype, shape }) => dtype === 'uint8' && elementCount(shape) > 1);
  const label = fields.find(({ name, shape }) => name !== 'label' && elementCount(shape) === 1);
  const inFields =
    image &&
    label &&
    `If ${label.name} holds them, give --fields ${shellWord(`image=${image.name},label=${label.name}`)}.`;
  throw new LockstepError(
    'data-invalid',
    `A classifier needs two classes or more, and ${source} has fewer. ${unused ?? inFields ?? 'Put the samples of each class into a folder, or say where the labels are with --labels or --fields label=NAME.'}`,
  );
}

/**
 * Settings may name a column as the table does: 'petal length (cm)' is the field petal_length_cm.
 */
function withFieldNames(settings: Settings, { fields }: Dataset): Settings {
  const named = (value: Settings[string]): Settings[string] =>
    fields.find(({ storedName }) => storedName === value)?.name ?? value;
  return Object.fromEntries(
    Object.entries(settings).map(([setting, value]) => [setting, named(value)]),
  );
}

async function testSplit(options: Options, detector: Detector): Promise<Dataset | undefined> {
  return openDataset(
    await detector.plan(requestOf({ ...options, pictureSize: '8' }, 'test')),
  ).catch((error: unknown) => {
    if (error instanceof LockstepError && error.code === 'data-invalid') return undefined;
    throw error;
  });
}
