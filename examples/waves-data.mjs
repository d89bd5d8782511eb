/**
 * Sequences that nobody has to download: a data module (docs/reference/data.md) of sine waves of any frequency, phase and amplitude, 25 values each. A
 * wave depends on its number alone. The recipe waves.mjs learns to continue them.
 */
const length = 25;
const splits = { train: { first: 0, count: 8192 }, test: { first: 8192, count: 1024 } };

export default {
  fields: { wave: { shape: [length], dtype: 'float32' } },
  splits: Object.fromEntries(
    Object.entries(splits).map(([name, { first, count }]) => [
      name,
      {
        length: count,
        read(ids) {
          const wave = new Float32Array(ids.length * length);
          ids.forEach((id, row) => wave.set(waveOf(first + id), row * length));
          return { wave };
        },
      },
    ]),
  ),
};

/** A sine wave obeys x[t + 1] = 2 cos(w) x[t] - x[t - 1]: no sine is computed, so the bits are the same on every machine. */
function waveOf(number) {
  const next = randomOf(number);
  const cosine = 0.6 + 0.37 * next();
  const [start, slope] = [2 * next() - 1, 2 * next() - 1];
  const values = [start, start * cosine + slope * Math.sqrt(1 - cosine * cosine)];
  while (values.length < length) values.push(2 * cosine * values.at(-1) - values.at(-2));
  return values;
}

/** Numbers in [0, 1) that depend on the seed alone (mulberry32, by Tommy Ettinger). */
function randomOf(seed) {
  let state = Math.imul(seed + 1, 0x9e3779b1);
  return () => {
    state = (state + 0x6d2b79f5) | 0;
    let mixed = Math.imul(state ^ (state >>> 15), state | 1);
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61);
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
  };
}
