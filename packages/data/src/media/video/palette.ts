/**
 * Chooses 256 colours for images, by cutting the box of colours with the largest error in two
 * (after Heckbert 1982). Fewer are kept exactly.
 */

const mostColours = 256;
const shifts = [16, 8, 0] as const;

export interface Palette {
  /** The 256 entries, as 0xRRGGBB. */
  readonly palette: number[];
  /** The entry for each colour of the images. */
  readonly indexOf: ReadonlyMap<number, number>;
}

interface Box {
  readonly colours: readonly number[];
  /**
   * For red, green and blue: the mean of the box's pixels, and the sum of their squared distances
   * from it.
   */
  readonly means: readonly number[];
  readonly errors: readonly number[];
}

const levelOf = (colour: number, channel: number): number => (colour >> shifts[channel]!) & 255;

/** `images`: pixels as 0xRRGGBB. */
export function paletteFor(images: readonly Uint32Array[]): Palette {
  const counts = new Map<number, number>();
  for (const pixels of images)
    for (const colour of pixels) counts.set(colour, (counts.get(colour) ?? 0) + 1);
  const boxes = [boxOf([...counts.keys()], counts)];
  while (boxes.length < mostColours) {
    const errors = boxes.flatMap((box) => box.errors);
    const worst = errors.indexOf(Math.max(...errors));
    if (errors[worst] === 0) break;
    const index = Math.floor(worst / 3);
    const channel = worst % 3;
    const { colours, means } = boxes[index]!;
    const half = (isLow: boolean): number[] =>
      colours.filter((colour) => isLow === levelOf(colour, channel) <= means[channel]!);
    boxes.splice(index, 1, boxOf(half(true), counts), boxOf(half(false), counts));
  }
  return {
    palette: Array.from({ length: mostColours }, (_, index) =>
      (boxes[index]?.means ?? []).reduce((colour, mean) => (colour << 8) | Math.round(mean), 0),
    ),
    indexOf: new Map(
      boxes.flatMap(({ colours }, index) => colours.map((colour) => [colour, index] as const)),
    ),
  };
}

function boxOf(colours: readonly number[], counts: ReadonlyMap<number, number>): Box {
  const sum = (of: (colour: number) => number): number =>
    colours.reduce((total, colour) => total + counts.get(colour)! * of(colour), 0);
  const pixels = sum(() => 1);
  const means = shifts.map((_, channel) => sum((colour) => levelOf(colour, channel)) / pixels);
  return {
    colours,
    means,
    errors: means.map((mean, channel) => sum((colour) => (levelOf(colour, channel) - mean) ** 2)),
  };
}
