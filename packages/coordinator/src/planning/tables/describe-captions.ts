/** Describes images with captions for a private run, which names no word that few images have. */
import { commonestWords, type Dataset, givenData, isCaption } from '@lockstep/data/core';
import { noisyWords, type StatisticsPrivacy } from '@lockstep/data/tables';
import {
  exampleCount,
  LockstepError,
  type Logger,
  mostWords,
  type RecipeArguments,
  tokensOf,
} from '@lockstep/shared';

/** Throws `usage` if noise hides every word. */
export function describeCaptions(
  dataset: Dataset,
  captions: Iterable<readonly string[]>,
  privacy: StatisticsPrivacy,
  log: Logger,
): Omit<RecipeArguments, 'settings'> {
  const words = commonestWords(noisyWords(captions, privacy));
  if (words.length === 0)
    throw new LockstepError(
      'usage',
      `No word is in enough captions of ${dataset.source} for a private run to name it. Give more images or a higher --epsilon, or train without captions: --captions none.`,
    );
  log.info(
    `The words of the captions are chosen by counts with noise, which epsilon counts: ${words.length} are common enough.`,
  );
  // The length of the longest caption would tell of that one, and so would a caption in a grid.
  const names = ['', ...words];
  const spec = { shape: [mostWords], dtype: 'int32', classes: names.length, names } as const;
  const examples = words.slice(0, exampleCount).map((word) => tokensOf([word], spec));
  const others = givenData({
    ...dataset,
    fields: dataset.fields.filter((each) => !isCaption(each)),
  });
  return { ...others, data: { ...others.data, caption: { ...spec, examples } } };
}
