/**
 * Pieces as tokens, and back. Time moves by waits (Oore et al. 2018), with a mark at each bar line.
 * The notes of a moment follow each other by instrument, and then from the bass up. Length,
 * velocity, instrument and tempo are stated only when they change.
 */
import { type Remark, type Sample, UnusableSource } from '../medium.ts';
import {
  type Attribute,
  isOf,
  longestNoteBeats,
  longestRestBeats,
  marks,
  type MusicFormat,
  nearest,
  tokenKinds,
} from './format.ts';
import {
  atDefaultTempo,
  type Change,
  changeAt,
  drums,
  isPitched,
  type Note,
  type Piece,
} from './piece.ts';

/** A note whose start and length are whole steps, and whose attributes a format has tokens for. */
interface QuantizedNote extends Note {
  readonly tempo: number;
}

/**
 * How far rounding may move a note unheard, and so without a remark: its start in beats, its
 * velocity, and its tempo as a share.
 */
export const startTolerance = 1 / 32;
export const velocityTolerance = 8;
export const tempoTolerance = 0.03;

/** The beats from a note's start to the nearest step. */
export const offGrid = ({ start }: Note, stepsPerBeat: number): number =>
  Math.abs(start - Math.round(start * stepsPerBeat) / stepsPerBeat);

/**
 * Bounds the memory for a damaged file, whose few notes may lie among very many bars. Real files
 * have a token for every two bytes.
 */
const mostTokens = 4e6;

/**
 * The tokens of a piece, from `start` to `end`. `remark` hears, once each, of what they do not
 * keep. Throws `UnusableSource`.
 */
export function tokensOfPiece(piece: Piece, format: MusicFormat, remark: Remark): number[] {
  const remarks = new Set<string>();
  const notes = quantized(
    format.hasGrid ? piece : atDefaultTempo(piece),
    format,
    (predicate) => void remarks.add(predicate),
  );
  const tokens: number[] = [marks.start];
  const stated: Partial<Record<Attribute, number>> = {};
  const state = (kind: Attribute, value: number): void => {
    const { first, values } = format.tokens[kind];
    if (values.length > 0 && stated[kind] !== value) tokens.push(first + values.indexOf(value));
    stated[kind] = value;
  };
  let now: number | undefined;
  for (const note of notes) {
    const isLongRest =
      now !== undefined && note.start - now > longestRestBeats * format.stepsPerBeat;
    if (isLongRest) remarks.add('have long silences, which are shortened');
    if (isLongRest) tokens.push(...waits(longestNoteBeats * format.stepsPerBeat, format));
    tokens.push(...timeTokens(isLongRest ? undefined : now, note.start, piece.meters, format));
    now = note.start;
    state('tempo', note.tempo);
    if (isPitched(note)) state('instrument', note.instrument);
    state('velocity', note.velocity);
    if (isPitched(note)) state('length', note.length);
    tokens.push(format.tokens[isPitched(note) ? 'pitch' : 'drum'].first + note.pitch);
    if (tokens.length > mostTokens)
      throw new UnusableSource(
        `it needs more than ${mostTokens / 1e6} million tokens, which is the limit`,
      );
  }
  for (const predicate of remarks) remark(predicate);
  return [...tokens, marks.end];
}

function quantized({ notes, tempos }: Piece, format: MusicFormat, remark: Remark): QuantizedNote[] {
  const { stepsPerBeat, tokens, usual } = format;
  const rounded = (kind: Attribute, value: number): number =>
    tokens[kind].values.length === 0 ? usual[kind] : nearest(tokens[kind].values, value);
  const kept = notes.filter((note) => isPitched(note) || tokens.drum.values.length > 0);
  if (kept.length < notes.length)
    remark('have drums, which this model has no tokens for, and which are left out');
  const all = kept.map((note): QuantizedNote => {
    const start = Math.round(note.start * stepsPerBeat);
    const steps = Math.round((note.start + note.length) * stepsPerBeat) - start;
    const bpm = tempos[changeAt(tempos, start / stepsPerBeat)]!.value;
    const velocity = rounded('velocity', note.velocity);
    const tempo = rounded('tempo', bpm);
    const instrument = isPitched(note) ? nearestInstrument(note.instrument, format) : drums;
    if (offGrid(note, stepsPerBeat) > startTolerance)
      remark(
        `have notes between the ${stepsPerBeat} steps of a beat, which are moved to the nearest`,
      );
    if (isPitched(note) && steps > longestNoteBeats * stepsPerBeat)
      remark('have very long notes, which are shortened');
    if (instrument !== note.instrument)
      remark('have instruments that this model has no tokens for, which become others');
    if (Math.abs(velocity - note.velocity) > velocityTolerance)
      remark(`have velocities that become the usual one, ${usual.velocity}`);
    if (Math.abs(tempo - bpm) > tempoTolerance * bpm)
      remark('have tempos that this model has no tokens for, which become the nearest');
    return {
      start,
      length: isPitched(note) ? rounded('length', steps) : 1,
      pitch: note.pitch,
      velocity,
      instrument,
      tempo,
    };
  });
  return all.toSorted(
    (a, b) =>
      a.start - b.start || a.instrument - b.instrument || a.pitch - b.pitch || a.length - b.length,
  );
}

/** General MIDI has families of eight similar instruments, such as the guitars. */
function nearestInstrument(program: number, { tokens, usual }: MusicFormat): number {
  const known = tokens.instrument.values;
  const family = known.filter((each) => each >> 3 === program >> 3);
  return known.length === 0
    ? usual.instrument
    : nearest(family.length > 0 ? family : known, program);
}

function waits(steps: number, { tokens: { wait } }: MusicFormat): number[] {
  const tokens = [];
  for (let rest = steps; rest > 0; rest -= wait.values.length)
    tokens.push(wait.first + Math.min(rest, wait.values.length) - 1);
  return tokens;
}

/**
 * The waits and bar lines between two steps. Without `from`, they begin with the bar of `to`, so an
 * upbeat keeps its place.
 */
function timeTokens(
  from: number | undefined,
  to: number,
  meters: readonly Change[],
  format: MusicFormat,
): number[] {
  if (!format.hasGrid) return waits(to - (from ?? to), format);
  const barAround = (step: number): readonly [start: number, end: number] => {
    // Half a step later, since bar lines are rounded to steps as notes are.
    const beat = (step + 0.499) / format.stepsPerBeat;
    const index = changeAt(meters, beat);
    const { start, value } = meters[index]!;
    const line = start + Math.floor((beat - start) / value) * value;
    const next = Math.min(line + value, meters[index + 1]?.start ?? Infinity);
    return [
      Math.round(line * format.stepsPerBeat),
      Math.max(step + 1, Math.round(next * format.stepsPerBeat)),
    ];
  };
  const tokens: number[] = from === undefined ? [marks.bar] : [];
  let now = from ?? barAround(to)[0];
  for (let line = barAround(now)[1]; line <= to; [now, line] = [line, barAround(line)[1]])
    tokens.push(...waits(line - now, format), marks.bar);
  return [...tokens, ...waits(to - now, format)];
}

/**
 * The piece that tokens describe, up to the first `end`. Any order of tokens is a piece, also a
 * window from the middle of one.
 */
export function pieceOfTokens(sample: Sample, format: MusicFormat): Piece {
  const { stepsPerBeat, tokens } = format;
  const current = { ...format.usual };
  const notes: Note[] = [];
  const tempos = new Map([[0, current.tempo]]);
  const barLines: number[] = [];
  let now = 0;
  for (let index = 0; index < sample.length && sample[index] !== marks.end; index += 1) {
    const token = sample[index]!;
    if (token === marks.bar) barLines.push(now);
    const kind = tokenKinds.find((each) => isOf(tokens[each], token));
    if (kind === undefined) continue;
    const value = tokens[kind].values[token - tokens[kind].first]!;
    if (kind === 'wait') now += value;
    else if (kind === 'pitch' || kind === 'drum') {
      const [steps, instrument] =
        kind === 'pitch' ? [current.length, current.instrument] : [1, drums];
      notes.push({
        start: now / stepsPerBeat,
        length: steps / stepsPerBeat,
        pitch: value,
        velocity: current.velocity,
        instrument,
      });
    } else current[kind] = value;
    if (kind === 'tempo') tempos.set(notes.length === 0 ? 0 : now / stepsPerBeat, value);
  }
  return {
    notes,
    tempos: Array.from(tempos, ([start, value]) => ({ start, value })),
    meters: metersOf(barLines, stepsPerBeat),
  };
}

/**
 * The meters whose bars end at these steps. A bar that no time signature can state, in 32nd notes,
 * is joined with the next.
 */
function metersOf(barLines: readonly number[], stepsPerBeat: number): Change[] {
  const meters: Change[] = [];
  let last = 0;
  for (const line of barLines) {
    if (line === last || (8 * (line - last)) % stepsPerBeat !== 0) continue;
    const value = (line - last) / stepsPerBeat;
    if (value !== meters.at(-1)?.value) meters.push({ start: last / stepsPerBeat, value });
    last = line;
  }
  return meters.length === 0 ? [{ start: 0, value: 4 }] : meters;
}
