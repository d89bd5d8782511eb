/** The words of captions that a private run may name: those that very many images have. */
import { mostWords, wordsOf } from '@lockstep/shared';
import { Budget, type StatisticsPrivacy } from './noisy-counts.ts';

/**
 * Returns the noisy counts of the words that are above the threshold. `captions`: those of each
 * image.
 *
 * An image with n different words adds 1 / sqrt(n) to each, and so moves all counts together by 1,
 * as a row moves one histogram (Gopi et al. 2020, arXiv:2002.09745).
 */
export function noisyWords(
  captions: Iterable<readonly string[]>,
  privacy: StatisticsPrivacy,
): Map<string, number> {
  const counts = new Map<string, number>();
  for (const texts of captions) {
    const words = [...new Set(texts.flatMap(wordsOf))].slice(0, mostWords);
    for (const word of words)
      counts.set(word, (counts.get(word) ?? 0) + 1 / Math.sqrt(words.length));
  }
  const { add, threshold } = Budget.of(privacy, mostWords).spend(1);
  const noisy = [...counts].map(([word, count]) => [word, add(count)] as const);
  return new Map(noisy.filter(([, count]) => count > threshold));
}
