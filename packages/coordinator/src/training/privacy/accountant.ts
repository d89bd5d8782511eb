/* oxlint-disable no-restricted-properties -- `noiseMultiplierFor` keeps the last bits of Math's functions from the weights. */
/**
 * The privacy accountant: which epsilon a run spends, and which noise keeps its budget.
 * Neighbouring data sets differ by one more sample.
 */
import { largestBatch, type Privacy, thresholdShare } from '@lockstep/shared';
import { composeLosses } from './loss-distribution.ts';
import { composeRenyi, type Composition } from './renyi.ts';

/**
 * The values that a run releases: noisy sums of gradients, and perhaps noisy statistics before
 * them.
 */
export interface Releases extends Pick<
  Privacy,
  'epsilon' | 'delta' | 'noiseMultiplier' | 'samples' | 'statisticsNoise'
> {
  /** The expected number of samples in a batch. */
  readonly batchSize: number;
  /** The rounds of the whole run that read data. */
  readonly rounds: number;
}

/**
 * Computing the tight epsilon takes milliseconds. So a run is divided into this many parts, and
 * each round uses the epsilon at the end of its part.
 */
const parts = 100;

/**
 * Returns the function that computes the epsilon that is spent after some of the rounds, by default
 * all: the lower of two bounds. Renyi's wins only where delta is so small that rounding spoils the
 * other.
 */
export function createAccountant(releases: Releases): (done?: number) => number {
  const { noiseMultiplier, batchSize, samples, statisticsNoise, rounds } = releases;
  const statistics = statisticsNoise === undefined ? [] : [{ rate: 1, noise: statisticsNoise }];
  const mechanisms = [{ rate: batchSize / samples, noise: noiseMultiplier }, ...statistics];
  const after = (compose: Composition, done: number): number =>
    compose([done, 1], remainingDelta(releases, done));
  const renyi = composeRenyi(mechanisms);
  const loose = after(renyi, rounds);
  const tight: Composition =
    loose > 0 && loose < 200 ? composeLosses(mechanisms, 2 * loose) : () => Infinity;
  const ends = new Map<number, number>();
  return (done = rounds) => {
    if (done === 0 && statistics.length === 0) return 0;
    const end = Math.min(
      rounds,
      Math.ceil(done / Math.ceil(rounds / parts)) * Math.ceil(rounds / parts),
    );
    if (!ends.has(end)) ends.set(end, after(tight, end));
    return Math.min(after(renyi, done), ends.get(end)!);
  };
}

/**
 * The least noise multiplier that keeps the budget, from 0.3 to 100,000; undefined if none does. It
 * has three digits, so the last bits of `Math.exp` and its like, which differ between systems, do
 * not reach the weights.
 */
export function noiseMultiplierFor(
  releases: Omit<Releases, 'noiseMultiplier'>,
): number | undefined {
  const key = JSON.stringify(releases);
  if (!searched.has(key)) searched.set(key, searchNoiseMultiplier(releases));
  if (searched.size > mostRemembered) searched.delete(searched.keys().next().value!);
  return searched.get(key);
}

/** A search takes up to a second, and a run may be planned more than once. */
const searched = new Map<string, number | undefined>();
const mostRemembered = 16;

function searchNoiseMultiplier(releases: Omit<Releases, 'noiseMultiplier'>): number | undefined {
  // 900 numbers for each power of ten, from 0.100 on.
  const numberAt = (index: number): number =>
    Number(`${100 + (index % 900)}e${Math.floor(index / 900) - 3}`);
  const beyond = 6 * 900 + 1;
  let tooLow = 199;
  let enough = beyond;
  while (enough - tooLow > 1) {
    const middle = Math.floor((tooLow + enough) / 2);
    if (createAccountant({ ...releases, noiseMultiplier: numberAt(middle) })() <= releases.epsilon)
      enough = middle;
    else tooLow = middle;
  }
  return enough === beyond ? undefined : numberAt(enough);
}

/**
 * The delta that remains after paying for two rare events: a batch that is truncated at
 * `largestBatch`, and a rare value that passes the threshold of the statistics. An event of
 * probability p costs (1 + e^epsilon) p (Chua et al. 2024, arXiv:2411.04205).
 */
function remainingDelta(
  { epsilon, delta, batchSize, statisticsNoise }: Releases,
  rounds: number,
): number {
  // Chernoff's bound of the binomial distribution, for the data set with one more sample.
  const mean = batchSize + 1;
  const most = largestBatch(batchSize);
  const overflow = Math.exp(most - mean - most * Math.log(most / mean));
  return Math.max(
    0,
    delta * (statisticsNoise === undefined ? 1 : 1 - thresholdShare) -
      (1 + Math.exp(epsilon)) * rounds * overflow,
  );
}
