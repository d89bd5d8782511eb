/**
 * Describes the columns of a table for a recipe function that generates them, or for a private run.
 * That describes them from counts with noise alone.
 */
import {
  elementCount,
  LockstepError,
  maximumStandardized,
  type Needs,
  type RecipeArguments,
  type Logger,
  type Settings,
  deriveKey,
  sha256,
} from '@lockstep/shared';
import { type Dataset, type Field, givenData } from '@lockstep/data/core';
import {
  describeColumns,
  type DescribedColumns,
  describeNoiseDamage,
  type DistributionRequest,
  exactDistributions,
  findNoiseDamage,
  noisyDistributions,
  type StatisticsPrivacy,
} from '@lockstep/data/tables';
import type { Options } from '../../options/option-table.ts';
import { noiseMultiplierFor } from '../../training/privacy/accountant.ts';
import { chooseDelta } from '../privacy.ts';
import { describeCaptions } from './describe-captions.ts';
import type { Secret } from '../../storage/run/privacy-secret.ts';

type DataArguments = Omit<RecipeArguments, 'settings'>;

interface DescribeOptions extends Pick<Options, 'epsilon' | 'delta'> {
  readonly needs: Needs;
  /** The recipe's settings, of which `bins` counts. */
  readonly settings: Settings;
  /** The test split, whose captions grids show. */
  readonly heldOut: Dataset | undefined;
  readonly secret: Secret | undefined;
  readonly log: Logger;
}

const defaultBins = 32;
/** The most characters of a description, which travels in a message. */
const maximumCharacters = 58_000;

export function describeTable(
  dataset: Dataset,
  options: DescribeOptions,
): { readonly given: DataArguments; readonly statisticsNoise?: number } {
  const { epsilon, needs, settings, heldOut, log } = options;
  const generates = Boolean(needs.columns);
  const hasCounts = needs.columns === 'counts';
  const all = columnFields(dataset);
  const captions = epsilon === undefined ? undefined : dataset.captionsOnDisk?.();
  if (epsilon !== undefined && captions !== undefined) {
    const samples = dataset.expectedCount ?? dataset.count;
    const source = { samples, columns: 1, sha256: sha256(JSON.stringify(captions)) };
    const privacy = planStatistics(source, { ...options, epsilon }, []);
    const { statisticsNoise } = privacy;
    return { given: describeCaptions(dataset, captions, privacy, log), statisticsNoise };
  }
  if (all.length === 0) return { given: givenData(dataset, heldOut) };
  const bins = Number((hasCounts ? settings['bins'] : undefined) ?? defaultBins);
  if (!Number.isInteger(bins) || bins < 1)
    throw new LockstepError('usage', `--set bins must be a whole number above 0, not ${bins}.`);
  const several = generates
    ? all.filter(({ shape, isDate }) => shape.length > 0 && !(isDate && hasCounts))
    : [];
  if (several.length > 0)
    log.warn(
      `The recipe does not generate ${namesOf(several)}: each of these fields holds several numbers, and only single values are generated.`,
    );
  const wanted = {
    fields: all,
    bins: hasCounts ? binsThatFit(all, bins) : defaultBins,
    isDayEnough: hasCounts,
  };
  if (epsilon !== undefined) return describePrivately(dataset, wanted, { ...options, epsilon });

  const exact = givenData(dataset, heldOut);
  const describe = (most: number): DataArguments => {
    const { specs, columns } = describeColumns(
      exactDistributions(dataset, { ...wanted, bins: most }),
      hasCounts,
    );
    const own = Object.entries(specs).filter(([, { names }]) => hasCounts || names !== undefined);
    const args = { ...exact, data: { ...exact.data, ...Object.fromEntries(own) }, columns };
    return most > 1 && JSON.stringify(args).length > maximumCharacters ? describe(most >> 1) : args;
  };
  return { given: describe(wanted.bins) };
}

const namesOf = (fields: readonly Field[]): string =>
  fields.map(({ name, storedName = name }) => storedName).join(', ');

/**
 * The fields that are columns: categories, and numbers that are few and in memory. Data with images
 * has none.
 */
function columnFields({ fields, isResident }: Dataset): Field[] {
  if (fields.some(({ dtype, shape }) => dtype === 'uint8' && shape.length > 0)) return [];
  return fields.filter(({ names, shape, dtype }) =>
    names === undefined
      ? dtype === 'float32' && isResident && elementCount(shape) <= maximumStandardized
      : shape.length === 0,
  );
}

/**
 * A column takes about 200 characters, and 40 for each bin that is asked for, since it may get
 * more.
 */
const binsThatFit = ({ length }: readonly Field[], bins: number): number =>
  Math.min(bins, Math.max(2, Math.floor((maximumCharacters / length - 200) / 40)));

/**
 * The share of epsilon that statistics would spend by themselves. Budgets add up in squares: with
 * 0.3, training gets 5 % more noise, and with 0.8 about 70 %. The fewer rows there are for each
 * column, the more it matters that single columns are right, above all in generated rows.
 */
function statisticsShare(rowsPerColumn: number, epsilon: number, generates: boolean): number {
  return Math.max(0.3, Math.min(generates ? 0.8 : 0.6, Math.sqrt(300 / (rowsPerColumn * epsilon))));
}

/** Chooses the noise of the counts. `choices`: whatever they depend on besides the data. */
function planStatistics(
  data: { readonly samples: number; readonly columns: number; readonly sha256: string },
  options: DescribeOptions & { readonly epsilon: number },
  choices: readonly (string | number | boolean)[],
): StatisticsPrivacy {
  const { epsilon, needs, secret } = options;
  const { samples } = data;
  const delta = chooseDelta(options, samples);
  const share = statisticsShare(samples / data.columns, epsilon, Boolean(needs.columns));
  const statisticsNoise =
    noiseMultiplierFor({
      epsilon: share * epsilon,
      delta,
      samples,
      batchSize: samples,
      rounds: 1,
    }) ?? 1e5;
  // Runs that share a secret get independent noise if anything differs that the counts depend on.
  const purpose = [data.sha256, epsilon, delta, statisticsNoise, ...choices];
  const key = deriveKey(secret!.bytes!, 'statistics', ...purpose);
  return { key, epsilon, delta, statisticsNoise };
}

function describePrivately(
  dataset: Dataset,
  wanted: DistributionRequest,
  options: DescribeOptions & { readonly epsilon: number },
) {
  const { epsilon, log } = options;
  // The exact description never gets to see a column.
  const others = givenData({
    ...dataset,
    fields: dataset.fields.filter((field) => !wanted.fields.includes(field)),
  });
  const { samples } = others;
  const privacy = planStatistics(
    { samples, columns: wanted.fields.length, sha256: dataset.computeSha256() },
    options,
    [wanted.bins, wanted.isDayEnough, namesOf(wanted.fields)],
  );
  const noisy = noisyDistributions(dataset, samples, wanted, privacy);
  const headed = [...noisy.distributions].map(
    ([field, distribution]) => [{ ...field, writing: undefined }, distribution] as const,
  );
  const described = describeColumns(headed, wanted.isDayEnough);

  const damages = wanted.fields.flatMap((field) => findNoiseDamage(dataset, field, noisy) ?? []);
  const sentences = damages.map((damage) => describeNoiseDamage(damage, samples, epsilon));
  if (isUseless(described, wanted.fields)) {
    const worst =
      sentences[
        Math.max(
          0,
          damages.findIndex(({ field }) => field.isTarget),
        )
      ] ?? '';
    throw new LockstepError(
      'usage',
      `The ${samples} rows of ${dataset.source} are too few to learn from privately. ${worst} Give more rows or a higher --epsilon, or leave columns out: --columns NAME=ignore.`,
    );
  }
  log.info(
    'The types, categories and distributions of the columns have noise, which epsilon counts. Rare categories count as missing.',
  );
  for (const sentence of sentences) log.warn(sentence);
  for (const field of wanted.fields.filter(
    ({ writing }) => writing?.digits !== undefined && wanted.isDayEnough,
  ))
    log.warn(
      `The column '${namesOf([field])}' loses its leading zeros. To keep them, give it as NAME=category in --columns.`,
    );
  const { specs, ...rest } = described;
  return {
    given: { ...others, data: { ...others.data, ...specs }, ...rest, epsilon },
    statisticsNoise: privacy.statisticsNoise,
  };
}

/**
 * Whether no column is left; or for a predictor, no input, no target, or only one of its classes.
 */
function isUseless({ specs, target }: DescribedColumns, fields: readonly Field[]): boolean {
  const { length } = Object.keys(specs);
  if (!fields.some(({ isTarget }) => isTarget)) return length === 0;
  return target === undefined || target.classCounts?.length === 1 || length === 1;
}
