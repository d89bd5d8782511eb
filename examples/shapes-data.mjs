/**
 * Colour pictures that nobody has to download: a data module (docs/reference/data.md) that draws discs and squares of any colour, place and size on a
 * background of any colour, 16 x 16 pixels. A picture depends on its number alone. The recipe colour-vae.mjs learns from them.
 */
const size = 16;
const splits = { train: { first: 0, length: 8192 }, test: { first: 8192, length: 1024 } };

export default {
  fields: { image: { shape: [size, size, 3], dtype: 'uint8' }, label: { shape: [], dtype: 'uint8' } },
  splits: Object.fromEntries(
    Object.entries(splits).map(([name, { first, length }]) => [
      name,
      {
        length,
        read(ids) {
          const image = new Uint8Array(ids.length * size * size * 3);
          const label = Uint8Array.from(ids, (id, row) => draw(first + id, image.subarray(row * size * size * 3)));
          return { image, label };
        },
      },
    ]),
  ),
};

/** Draws picture `number` and returns its class: 0 for a disc, 1 for a square. */
function draw(number, pixels) {
  const next = randomOf(number);
  const upTo = (limit) => Math.floor(next() * limit);
  const colour = () => [upTo(256), upTo(256), upTo(256)];
  const [shape, ink, paper, radius] = [upTo(2), colour(), colour(), 3 + upTo(3)];
  const [x, y] = [radius + upTo(size - 2 * radius), radius + upTo(size - 2 * radius)];
  for (let row = 0; row < size; row += 1) {
    for (let column = 0; column < size; column += 1) {
      const [right, down] = [Math.abs(column - x), Math.abs(row - y)];
      const isInside = shape === 0 ? right * right + down * down <= radius * radius : Math.max(right, down) < radius;
      pixels.set(isInside ? ink : paper, (row * size + column) * 3);
    }
  }
  return shape;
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
