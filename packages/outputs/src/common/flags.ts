/** The flags of `coordinator sample` that several kinds share, and the refusal of other flags. */
import {
  defaultSamplingOptions,
  filePath,
  LockstepError,
  maximumWritten,
  msg,
  option,
  type OptionTable,
  real,
  type Recipe,
  text,
  whole,
} from '@lockstep/shared';

/** Checks a text that may be empty. */
export const anyText = (flag: string, value: unknown): string =>
  value === '' ? value : text(flag, value);

export const everyKindFlags = {
  seed: {
    default: 0,
    describe: "Random seed. 0 gives the samples of the run's previews",
    check: whole(0, 2 ** 32 - 1),
  },
  count: {
    defaultDescription: '64 to 128 images, 1000 rows of numbers, one text, or some to play',
    describe: 'Number of samples',
    check: whole(1, 50_000),
  },
} as const satisfies OptionTable;

export const classFlag = {
  class: {
    defaultDescription: 'eight of each class in turn',
    describe: 'For samples of several classes: name or number of the class to generate',
    placeholder: 'CLASS',
    check: text,
  },
} as const satisfies OptionTable;

export const promptFlag = {
  prompt: {
    describe:
      'For images learned with captions: what to generate. For chats: the message. For text: the beginning',
    check: anyText,
  },
} as const satisfies OptionTable;

export const defaultStrength = 0.5;

export const editingFlags = {
  from: {
    describe: 'An image to make variations of, or a MIDI file or a clip to continue',
    placeholder: 'FILE',
    check: filePath,
  },
  mask: {
    describe:
      'With --from, for inpainting: an image or an animation that is white where it is filled in, and black where it is kept',
    placeholder: 'FILE',
    check: filePath,
  },
  strength: {
    defaultDescription: `${defaultStrength}, or 1 with --mask`,
    describe: 'With --from: how much changes, from 0 (nothing) to 1 (all)',
    check: real(0, 1),
  },
} as const satisfies OptionTable;

export const decodingFlags = {
  temperature: {
    default: defaultSamplingOptions.temperature,
    describe:
      'For text and music: higher is more random; 0 always takes the likeliest token, as one answer in a chat does by default',
    check: real(0, 100),
  },
  topK: {
    default: defaultSamplingOptions.topK,
    describe: 'For text and music: choose each token among this many of the likeliest',
    check: whole(1, 2 ** 31),
  },
  topP: {
    default: 1,
    describe:
      'For text and music: and among the fewest of those whose probabilities add up to this share',
    check: real(0, 1),
  },
  length: {
    default: defaultSamplingOptions.length,
    describe: 'For text: most tokens to generate. For music: tokens to generate',
    check: whole(1, maximumWritten),
  },
} as const satisfies OptionTable;

/** Throws `usage` for the first typed flag that is not accepted. `explain` words the reason. */
export function refuseOtherFlags(
  flags: object,
  accepted: readonly string[],
  explain: (name: string) => string,
): void {
  const other = Object.keys(flags).find((name) => !['count', 'seed', ...accepted].includes(name));
  if (other !== undefined)
    throw new LockstepError('usage', msg`${option(other)} ${explain(other)}. Drop it.`);
}

/** The samples that a flag is most likely to have been meant for. */
const typicalUses: Readonly<Record<string, string>> = {
  class: 'images',
  prompt: 'images and texts and answers',
  system: 'answers',
  ...Object.fromEntries(Object.keys(editingFlags).map((name) => [name, 'images'])),
  ...Object.fromEntries(Object.keys(decodingFlags).map((name) => [name, 'texts and answers'])),
};

/** Refuses the other flags of `sample`, and says what they are for. `noun` names the samples. */
export function checkSampleFlags(
  flags: object,
  accepted: readonly string[],
  recipe: Recipe,
  noun: string,
): void {
  refuseOtherFlags(flags, accepted, (name) =>
    name in typicalUses
      ? `is for ${typicalUses[name]}, but the recipe '${recipe.name}' makes ${noun}`
      : `does not apply to the ${noun} that the recipe '${recipe.name}' makes`,
  );
}
