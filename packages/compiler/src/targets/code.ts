/** Machine code that is being written, with the constants that it reads. */

export type Code = ReturnType<typeof createCode>;

export function createCode() {
  let bytes = new Uint8Array(2 ** 12);
  let view = new DataView(bytes.buffer);
  let length = 0;
  /** The constants that have no place yet, and what is to be done with each one's position. */
  const waiting = new Map<string, { words: readonly number[]; uses: ((at: number) => void)[] }>();

  function reserve(count: number): void {
    if (length + count <= bytes.length) return;
    const larger = new Uint8Array(2 * (length + count));
    larger.set(bytes);
    [bytes, view] = [larger, new DataView(larger.buffer)];
  }
  function byte(value: number): void {
    reserve(4);
    bytes[length++] = value;
  }
  function word(value: number): void {
    for (let shift = 0; shift < 32; shift += 8) byte(value >> shift);
  }
  function align(multiple: number): void {
    while (length % multiple !== 0) byte(0);
  }

  return {
    byte,
    word,
    align,
    append(more: Uint8Array): void {
      reserve(more.length);
      bytes.set(more, length);
      length += more.length;
    },
    position: (): number => length,
    /** Sets further bits in a word that was written, such as the distance of a jump. */
    patch: (at: number, bits: number): void =>
      view.setInt32(at, view.getInt32(at, true) | bits, true),
    /** Has `use` called with the position of a constant, once `placeConstants` has written it. */
    constant(words: readonly number[], use: (at: number) => void): void {
      const key = words.join();
      (waiting.get(key) ?? waiting.set(key, { words, uses: [] }).get(key)!).uses.push(use);
    },
    placeConstants(): void {
      for (const { words, uses } of waiting.values()) {
        align(4 * words.length);
        for (const use of uses) use(length);
        words.forEach(word);
      }
      waiting.clear();
    },
    bytes: (): Uint8Array => bytes.slice(0, length),
  };
}
