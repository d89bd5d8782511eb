/**
 * Cuts the tokens of a piece into records, each for one window of the model's context. Evaluations
 * read the windows, which predict each token once. Training moves a window by up to half its
 * length, and transposes it. So a record holds the tokens on both sides too.
 */
import { isOf, marks, type MusicFormat } from './format.ts';

/** A record is of uint16: where its window begins, how many tokens it has, and these. */
const headerLength = 2;

export const recordBytes = ({ context }: MusicFormat): number =>
  2 * (headerLength + 2 * context + 1);

export function* recordsOf(tokens: readonly number[], format: MusicFormat): Generator<Uint8Array> {
  const { context } = format;
  for (let start = 0; start + 1 < tokens.length; start += context) {
    // The last record of a piece reaches further back, so that training needs no padding.
    const from = Math.max(0, Math.min(start - (context >> 1), tokens.length - context - 1));
    const held = tokens.slice(from, from + 2 * context + 1);
    const record = new DataView(new ArrayBuffer(recordBytes(format)));
    [start - from, held.length, ...held].forEach((value, index) =>
      record.setUint16(2 * index, value, true),
    );
    yield new Uint8Array(record.buffer);
  }
}

/** Writes a record's window as int32. `random`: a uint32 in training. */
export function toField(
  record: Uint8Array,
  format: MusicFormat,
  out: Uint8Array,
  random: number | undefined,
): void {
  const { context, transpositions, tokens } = format;
  const [source, target] = [record, out].map(
    ({ buffer, byteOffset, length }) => new DataView(buffer, byteOffset, length),
  ) as [DataView, DataView];
  const own = source.getUint16(0, true);
  const count = source.getUint16(2, true);
  const start =
    random === undefined
      ? own
      : Math.max(
          0,
          Math.min(own - (context >> 1) + ((random >>> 16) % context), count - context - 1),
        );
  const window = Array.from({ length: context + 1 }, (_, index) =>
    start + index < count ? source.getUint16(2 * (headerLength + start + index), true) : marks.end,
  );
  const isPitch = (token: number): boolean => isOf(tokens.pitch, token);
  const wanted =
    random === undefined ? 0 : ((random & 0xffff) % transpositions) - ((transpositions - 1) >> 1);
  const semitones = window.every((token) => !isPitch(token) || isPitch(token + wanted))
    ? wanted
    : 0;
  window.forEach((token, index) =>
    target.setInt32(4 * index, isPitch(token) ? token + semitones : token, true),
  );
}
