/**
 * Changes the sample rate by a windowed sinc (Smith & Gossett 1984), with the same bits on every
 * system.
 */
import { portableCosSin } from '@lockstep/shared';

/** Zero crossings of the sinc on each side, and entries of its table from one to the next. */
const crossings = 24;
const resolution = 256;
/**
 * The filter's cutoff, as a share of half the lower rate. Its transition ends near 1, so that
 * little is aliased.
 */
const cutoff = 0.92;

let table: Float64Array | undefined;

/** One side of a sinc under a Blackman window, and a zero after it. */
function filterTable(): Float64Array {
  return Float64Array.from({ length: crossings * resolution + 2 }, (_, index) => {
    if (index === 0 || index >= crossings * resolution) return index === 0 ? 1 : 0;
    const angle = (Math.PI * index) / resolution;
    const blackman =
      0.42 +
      0.5 * portableCosSin(angle / crossings)[0] +
      0.08 * portableCosSin((2 * angle) / crossings)[0];
    return (blackman * portableCosSin(angle)[1]) / angle;
  });
}

/**
 * Returns `length` samples at the rate `to`, from the sample `start` of `samples` on. Before and
 * after `samples` is silence.
 */
export function resample(
  samples: Float32Array,
  start: number,
  length: number,
  from: number,
  to: number,
): Float32Array {
  const out = new Float32Array(length);
  if (from === to) {
    out.set(
      samples.subarray(Math.max(0, start), Math.max(0, start + length)),
      Math.min(length, Math.max(0, -start)),
    );
    return out;
  }
  const filter = (table ??= filterTable());
  const scale = cutoff * Math.min(1, to / from);
  const reach = crossings / scale;
  for (let index = 0; index < length; index += 1) {
    const centre = start + (index * from) / to;
    const last = Math.min(samples.length - 1, Math.floor(centre + reach));
    let sum = 0;
    for (let at = Math.max(0, Math.ceil(centre - reach)); at <= last; at += 1) {
      const position = Math.abs(at - centre) * scale * resolution;
      const entry = position | 0;
      sum +=
        samples[at]! *
        (filter[entry]! + (position - entry) * (filter[entry + 1]! - filter[entry]!));
    }
    out[index] = sum * scale;
  }
  return out;
}
