/** Takes up to `count` items, evenly spaced. */
export const evenlySpaced = <Item>(items: readonly Item[], count: number): readonly Item[] =>
  items.length <= count
    ? items
    : Array.from(
        { length: count },
        (_, index) => items[Math.floor(((index + 0.5) * items.length) / count)]!,
      );
