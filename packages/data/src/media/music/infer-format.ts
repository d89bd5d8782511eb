/**
 * Chooses the tokens for a collection of pieces: the unit of time, and those attributes of notes
 * that vary.
 */
import { LockstepError, type Settings } from '@lockstep/shared';
import { counted } from '../../common/wording.ts';
import { type Source, UnusableSource } from '../medium.ts';
import {
  type Choices,
  formatOf,
  type MusicFormat,
  performedStepMs,
  vocabularyOf,
} from './format.ts';
import { changeAt, drums, type Piece } from './piece.ts';
import { mostFileMegabytes, pieceAt } from './reader.ts';
import { offGrid, startTolerance, tempoTolerance, velocityTolerance } from './tokens.ts';

/**
 * Steps a beat: for sixteenth notes, for 32nd notes, for sixteenths and triplets, and for all of
 * these.
 */
const grids = [4, 8, 12, 24];
/**
 * A quarter of random times are within an eighth of a step of a grid. Pieces were played freely
 * unless twice that share is, on some grid.
 */
const nearStep = 1 / 8;
const leastShareNear = 0.5;
/**
 * Otherwise they get the coarsest grid that keeps this share of the notes in place. The finest
 * keeps all.
 */
const leastShareKept = 0.98;

/** Reads each piece once, and keeps none. Throws `usage` for settings. */
export function formatForPieces(
  pieces: Iterable<Piece>,
  settings: Settings,
): { readonly format: MusicFormat; readonly summary: string } {
  const context = wholeSetting(settings, 'context', 16, 4096);
  const transpositions = wholeSetting(settings, 'transpositions', 1, 25);
  const isNamed = settings['grid'] === 'auto' || settings['grid'] === 'none';
  const asked = isNamed
    ? undefined
    : wholeSetting(settings, 'grid', 1, 96, 'auto, none, or the steps of a beat');
  const { count, fits, instruments, velocities, tempos } = survey(pieces);
  const hasGrid = fits.some(({ near }) => near >= leastShareNear * count);
  const fitting = hasGrid
    ? fits.find(({ kept }) => kept >= leastShareKept * count)!.grid
    : undefined;
  const choices: Choices = {
    context,
    transpositions,
    grid: settings['grid'] === 'auto' ? fitting : asked,
    hasDrums: instruments.has(drums),
    instruments: [...instruments].filter((each) => each !== drums).toSorted((a, b) => a - b),
    velocity: spreadOf(velocities, 80, () => velocityTolerance),
    tempo: spreadOf(tempos, 120, (bpm) => tempoTolerance * bpm),
  };
  const format = formatOf(choices);
  return { format, summary: summaryOf(format) };
}

function wholeSetting(
  settings: Settings,
  name: string,
  least: number,
  most: number,
  meaning = 'a whole number',
): number {
  const value = Number(settings[name]);
  if (Number.isInteger(value) && value >= least && value <= most) return value;
  throw new LockstepError(
    'usage',
    `--set ${name}=${settings[name]}: this setting takes ${meaning} from ${least} to ${most}.`,
  );
}

type Counts = Map<number, number>;

/**
 * `fits`: for each grid, the shares of the pieces' notes that are near it and that it keeps, added
 * up over the pieces.
 */
function survey(pieces: Iterable<Piece>) {
  const velocities: Counts = new Map();
  const tempos: Counts = new Map();
  const add = (counts: Counts, value: number): unknown =>
    counts.set(value, (counts.get(value) ?? 0) + 1);
  const instruments = new Set<number>();
  const fits = grids.map((grid) => ({ grid, near: 0, kept: 0 }));
  let count = 0;
  for (const piece of pieces) {
    count += 1;
    for (const fit of fits) {
      const shareWithin = (beats: number): number =>
        piece.notes.filter((note) => offGrid(note, fit.grid) <= beats).length / piece.notes.length;
      fit.near += shareWithin(nearStep / fit.grid);
      fit.kept += shareWithin(startTolerance);
    }
    for (const { start, instrument, velocity } of piece.notes) {
      instruments.add(instrument);
      add(velocities, velocity);
      add(
        tempos,
        Math.min(1000, Math.max(4, Math.round(piece.tempos[changeAt(piece.tempos, start)]!.value))),
      );
    }
  }
  return { count, fits, instruments, velocities, tempos };
}

/**
 * The commonest value, and whether more than a hundredth of the notes are further from it than
 * rounding would move them.
 */
function spreadOf(
  counts: Counts,
  otherwise: number,
  toleranceAt: (value: number) => number,
): Choices['velocity'] {
  const [usual] = [...counts].reduce(
    (best, entry) => (entry[1] > best[1] ? entry : best),
    [otherwise, 0],
  );
  let all = 0;
  let far = 0;
  for (const [value, count] of counts) {
    all += count;
    if (Math.abs(value - usual) > toleranceAt(value)) far += count;
  }
  return { usual, varies: far > all / 100 };
}

function summaryOf(format: MusicFormat): string {
  const { hasGrid, stepsPerBeat, tokens, usual, context, transpositions } = format;
  const time = hasGrid
    ? `on a grid of ${counted(stepsPerBeat, 'step')} a beat`
    : `as they were played, in steps of ${performedStepMs} ms`;
  const parts = [
    counted(tokens.instrument.values.length || 1, 'instrument'),
    tokens.drum.values.length > 0 ? 'drums' : 'no drums',
    tokens.velocity.values.length > 0
      ? `${tokens.velocity.values.length} levels of velocity`
      : 'one velocity',
    ...(hasGrid
      ? [tokens.tempo.values.length > 0 ? 'changing tempos' : `${usual.tempo} beats a minute`]
      : []),
  ];
  const windows = `windows of ${context} tokens, out of ${vocabularyOf(format)}, in ${counted(transpositions, 'key')}`;
  return `Notes are read ${time}, with ${parts.slice(0, -1).join(', ')} and ${parts.at(-1)}. The model learns from ${windows}.`;
}

/** The format is chosen from at most this many files, at equal distances, and this many bytes. */
const mostSurveyed = 500;
const mostSurveyedBytes = 32e6;

export const chooseFormat = async (
  sources: readonly Source[],
  settings: Settings,
): Promise<ReturnType<typeof formatForPieces>> => formatForPieces(surveyed(sources), settings);

/** Unusable files are passed over: they are reported when their records are read. */
function* surveyed(sources: readonly Source[]): Generator<Piece> {
  const bytes = sources.reduce((sum, { size }) => sum + Math.min(size, mostFileMegabytes * 1e6), 0);
  const distance = Math.max(1, sources.length / mostSurveyed, bytes / mostSurveyedBytes);
  for (let index = 0; index < sources.length; index += distance) {
    try {
      yield pieceAt(sources[Math.floor(index)]!.path, () => {});
    } catch (error) {
      if (!(error instanceof UnusableSource)) throw error;
    }
  }
}
