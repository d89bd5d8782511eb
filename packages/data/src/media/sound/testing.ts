/** Sounds for tests. */
import { portableCosSin, sequence, uniform } from '@lockstep/shared';

export function tone(hertz: number, seconds: number, rate: number, amplitude = 0.5): Float32Array {
  return Float32Array.from(
    { length: Math.round(seconds * rate) },
    (_, at) => amplitude * portableCosSin((2 * Math.PI * hertz * at) / rate)[1],
  );
}

export function noise(length: number, seed = 1): Float32Array {
  const next = sequence(seed, 0, 0, 0);
  return Float32Array.from({ length }, () => uniform(next) - 0.5);
}

/** The root mean square of the difference between two sounds, as far as both go. */
export function differenceOf(one: Float32Array, other: Float32Array): number {
  const length = Math.min(one.length, other.length);
  return Math.sqrt(
    one.subarray(0, length).reduce((sum, value, at) => sum + (value - other[at]!) ** 2, 0) / length,
  );
}

/** The amplitude of one frequency in a sound. */
export function amplitudeOf(samples: Float32Array, hertz: number, rate: number): number {
  const part = (wave: (angle: number) => number): number =>
    samples.reduce((sum, value, at) => sum + value * wave((2 * Math.PI * hertz * at) / rate), 0);
  return (2 * Math.hypot(part(Math.cos), part(Math.sin))) / samples.length;
}

export async function all<Item>(items: AsyncIterable<Item>): Promise<Item[]> {
  const found: Item[] = [];
  for await (const item of items) found.push(item);
  return found;
}
