/**
 * The medium that a recipe learns, and its samples among the numbers that the model generates. Runs
 * in browsers too.
 */
import {
  dataInputs,
  type DataSpecs,
  LockstepError,
  type MediumFormat,
  type RealSpec,
  type Recipe,
  sampleInput,
  textGenerator,
} from '@lockstep/shared';
import { media } from './kinds.ts';
import type { Medium, Sample } from './medium.ts';

export interface RecipeMedium {
  readonly medium: Medium;
  readonly format: MediumFormat;
  /** The recipe's field of these samples. */
  readonly field: string;
  /**
   * Cuts what the model has generated into samples: levels from 0 to 255, or `prompt` and the
   * tokens up to their end.
   */
  samplesIn(generated: Float32Array, count: number, prompt?: readonly number[]): Sample[];
}

/** Throws `recipe-invalid` for a kind that this version does not have. */
export function mediumNamed(kind: string): Medium {
  const found = media.find((each) => each.kind === kind);
  if (found !== undefined) return found;
  const kinds = media.map((each) => each.kind).join(', ');
  throw new LockstepError(
    'recipe-invalid',
    `The recipe needs the medium '${kind}', but the known media are ${kinds}. Name one of these.`,
  );
}

/** Undefined for a recipe of images, text or numbers. */
export function mediumOf(recipe: DataSpecs): RecipeMedium | undefined {
  const input = dataInputs(recipe).find(({ spec }) => spec.medium !== undefined);
  if (input === undefined) return undefined;
  const { name: field, spec } = input;
  const format = spec.medium!;
  const medium = mediumNamed(format.kind);
  const samplesIn: RecipeMedium['samplesIn'] = (generated, count, prompt = []) => {
    const length = generated.length / count;
    const rows = Array.from({ length: count }, (_, index) =>
      generated.subarray(index * length, (index + 1) * length),
    );
    return rows.map((row) =>
      'range' in spec
        ? levelsOf(row, spec)
        : [...prompt, ...upTo(medium.tokensOf!(format).end, row)],
    );
  };
  return { medium, format, field, samplesIn };
}

/** The medium of what a recipe generates. Undefined for images, text and numbers. */
export function generatedMedium(recipe: Recipe): RecipeMedium | undefined {
  const found = recipe.generate === undefined ? undefined : mediumOf(recipe);
  return found && found.field === (textGenerator(recipe)?.continues ?? sampleInput(recipe)?.name)
    ? found
    : undefined;
}

/** A model that has diverged generates NaN, which becomes 0. */
const levelsOf = (values: Float32Array, { range: [low, high] }: RealSpec): Float32Array =>
  values.map((value) => (Number.isFinite(value) ? (255 * (value - low)) / (high - low) : 0));

const upTo = (end: number | undefined, tokens: Float32Array): Float32Array =>
  tokens.includes(end!) ? tokens.subarray(0, tokens.indexOf(end!) + 1) : tokens;
