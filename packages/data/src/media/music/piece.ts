/** A piece of music as notes in time: what is read from a MIDI file, and what is written to one. */

/**
 * The `instrument` of drums, beside General MIDI's programs 0 to 127. The `pitch` of such a note is
 * the kind of drum.
 */
export const drums = 128;
/** The tempo of a MIDI file that states none, and of music that is timed in seconds. */
export const defaultBpm = 120;

/** Times are in beats, which are quarter notes, as in MIDI. */
export interface Note {
  readonly start: number;
  readonly length: number;
  readonly pitch: number;
  readonly velocity: number;
  readonly instrument: number;
}

/** A value that holds from the beat `start` until the next change. */
export interface Change {
  readonly start: number;
  readonly value: number;
}

/** All lists are in the order of `start`, and those of changes begin at beat 0. */
export interface Piece {
  readonly notes: readonly Note[];
  /** Beats a minute. */
  readonly tempos: readonly Change[];
  /** Beats a bar. Each change begins a bar. */
  readonly meters: readonly Change[];
}

export const isPitched = ({ instrument }: Note): boolean => instrument !== drums;
export const endOf = (notes: readonly Note[]): number =>
  notes.reduce((end, { start, length }) => Math.max(end, start + length), 0);

/** The index of the change that holds at a beat. */
export function changeAt(changes: readonly Change[], beat: number): number {
  let low = 0;
  let high = changes.length - 1;
  while (low < high) {
    const middle = (low + high + 1) >> 1;
    if (changes[middle]!.start <= beat) low = middle;
    else high = middle - 1;
  }
  return low;
}

/**
 * Returns a piece that sounds the same at the constant tempo `defaultBpm`, so that its beats are half
 * seconds.
 */
export function atDefaultTempo({ notes, tempos }: Piece): Piece {
  const starts = [0];
  const since = (index: number, beat: number): number =>
    starts[index]! + ((beat - tempos[index]!.start) * defaultBpm) / tempos[index]!.value;
  for (let index = 1; index < tempos.length; index += 1)
    starts.push(since(index - 1, tempos[index]!.start));
  const moved = (beat: number): number => since(changeAt(tempos, beat), beat);
  return {
    notes: notes.map((note) => ({
      ...note,
      start: moved(note.start),
      length: moved(note.start + note.length) - moved(note.start),
    })),
    tempos: [{ start: 0, value: defaultBpm }],
    meters: [{ start: 0, value: 4 }],
  };
}
