/**
 * Chooses the next token from a model's logits and one random number. Plain arithmetic: the same
 * token in Node and in every browser.
 */
import type { TextGenerationRequest } from '@lockstep/shared';

/**
 * Draws the next token from its logits. `fraction`: a random number in [0, 1). Tokens as likely as
 * the last of the `topK`, or of `topP`, can be chosen too. If all logits are NaN, the result is the
 * first token.
 */
export function chooseToken(
  logits: Float32Array,
  {
    temperature,
    topK = logits.length,
    topP = 1,
  }: Pick<TextGenerationRequest, 'temperature' | 'topK' | 'topP'>,
  fraction: number,
): number {
  let likeliest = 0;
  for (let token = 1; token < logits.length; token += 1)
    if (logits[token]! > logits[likeliest]!) likeliest = token;
  if (temperature === 0) return likeliest;
  const least = topK < logits.length ? largest(logits, topK) : -Infinity;
  const weights = new Float64Array(logits.length);
  let total = 0;
  for (let token = 0; token < logits.length; token += 1) {
    if (logits[token]! >= least)
      weights[token] = exponential((logits[token]! - logits[likeliest]!) / temperature);
    total += weights[token]!;
  }
  if (topP < 1) total = keepNucleus(weights, topP * total);
  let sum = 0;
  for (let token = 0; token < logits.length; token += 1) {
    sum += weights[token]!;
    if (sum > fraction * total) return token;
  }
  return likeliest;
}

/**
 * Nucleus sampling (Holtzman et al. 2020): keeps the fewest of the largest weights that add up to
 * `wanted`. Returns the sum of those kept.
 */
function keepNucleus(weights: Float64Array, wanted: number): number {
  const sorted = weights.filter((weight) => weight > 0).toSorted();
  let least = Infinity;
  let sum = 0;
  for (let rank = sorted.length - 1; rank >= 0 && (sum === 0 || sum < wanted); rank -= 1)
    sum += least = sorted[rank]!;
  let total = 0;
  for (let token = 0; token < weights.length; token += 1)
    total += weights[token]! < least ? (weights[token] = 0) : weights[token]!;
  return total;
}

/**
 * Returns the logit at a rank, 1 for the largest, by quickselect (Hoare 1961): sorting takes as
 * long as running a small model.
 */
function largest(logits: Float32Array, rank: number): number {
  const values = logits.slice();
  const index = rank - 1;
  let start = 0;
  let end = values.length - 1;
  while (start < end) {
    const pivot = values[(start + end) >> 1]!;
    let left = start;
    let right = end;
    while (left <= right) {
      while (values[left]! > pivot) left += 1;
      while (values[right]! < pivot) right -= 1;
      if (left > right) break;
      [values[left], values[right]] = [values[right]!, values[left]!];
      left += 1;
      right -= 1;
    }
    if (index > right && index < left) break;
    if (index <= right) end = right;
    else start = left;
  }
  return values[index]!;
}

/** Exponent below which a token's weight e^x counts as 0: random numbers have 24 bits. */
const smallest = -64;
const doublings = 10;

/**
 * Computes e^x for x <= 0, to some ten digits. The last bits of Math.exp depend on the engine, and
 * could choose another token.
 */
function exponential(x: number): number {
  if (!(x > smallest)) return 0;
  const part = x / 2 ** doublings;
  let power = 1 + part * (1 + (part / 2) * (1 + (part / 3) * (1 + (part / 4) * (1 + part / 5))));
  for (let time = 0; time < doublings; time += 1) power *= power;
  return power;
}
