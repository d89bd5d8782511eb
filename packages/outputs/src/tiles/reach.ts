/** Measures how far a model looks, which decides how much its tiles must overlap. */
import { realRows, sequence } from '@lockstep/shared';
import type { TiledTranslation } from './tiles.ts';

/** A model that looks further than this many pixels counts as looking at the whole image. */
const furthestReach = 224;
/** A smaller change of the output, as a share of its range, may be rounding. */
const leastChange = 2e-5;

/**
 * Changes the middle of a wide strip and of a tall one, and returns how many pixels away the output
 * changes. Null if it changes everywhere, as with instance normalization or attention.
 */
export async function measureReach(
  {
    translation: { input, target, scale },
    compute,
  }: Pick<TiledTranslation, 'translation' | 'compute'>,
  step: number,
): Promise<number | null> {
  const [short, from] = [2 * step, 256];
  const to = from + Math.max(64, step);
  const long = to + from;
  const threshold = leastChange * Math.abs(target.spec.range[1] - target.spec.range[0]);
  const draw = sequence(0, 0, 0, 0);
  const noise = new Uint8Array(short * long * input.spec.shape[2]!).map(() => 32 + (draw() % 128));
  let reach = 0;
  for (const size of [
    [short, long],
    [long, short],
  ] as const) {
    /** How far the value at this index is outside of the middle, in pixels of the input. */
    const distanceOf = (at: number, channels: number, factor: number): number => {
      const [pixel, width] = [Math.floor(at / channels), factor * size[1]];
      const place = Math.floor((size[1] === long ? pixel % width : pixel / width) / factor);
      return Math.max(from - place, place + 1 - to, 0);
    };
    const changed = noise.map((level, at) =>
      distanceOf(at, input.spec.shape[2]!, 1) === 0 ? 255 - (draw() % 64) : level,
    );
    const before = await compute(realRows(input.spec, noise), size);
    const after = await compute(realRows(input.spec, changed), size);
    for (let at = 0; at < after.length; at += 1)
      if (Math.abs(after[at]! - before[at]!) > threshold)
        reach = Math.max(reach, distanceOf(at, target.spec.shape[2]!, scale));
  }
  return reach > furthestReach ? null : reach;
}
