/** The part of music that reads files, and so runs in Node alone. */
import { statSync } from 'node:fs';
import { LockstepError, msg, option } from '@lockstep/shared';
import { readWhole } from '../../common/data-file.ts';
import { readingFrom } from '../../common/refuse-data.ts';
import { EmptySource, type MediumReader, type Remark, UnusableSource } from '../medium.ts';
import { isOf, type MusicFormat } from './format.ts';
import type { Piece } from './piece.ts';
import { readMidi } from './read-midi.ts';
import { tokensOfPiece } from './tokens.ts';
import { recordBytes, recordsOf, toField } from './windows.ts';

/** A file is parsed whole, which takes a hundred times its size. A symphony has 1 MB. */
export const mostFileMegabytes = 4;

export function pieceAt(path: string, remark: Remark): Piece {
  if (readingFrom(path, () => statSync(path)).size > mostFileMegabytes * 1e6)
    throw new UnusableSource(
      `it is larger than ${mostFileMegabytes} MB, the limit for a MIDI file`,
    );
  return readMidi(readWhole(path), remark);
}

function tokensAt(path: string, format: MusicFormat, remark: Remark): number[] {
  const tokens = tokensOfPiece(pieceAt(path, remark), format, remark);
  if (tokens.some((token) => isOf(format.tokens.pitch, token) || isOf(format.tokens.drum, token)))
    return tokens;
  throw new EmptySource('it has only drums, which this model has no tokens for');
}

export const musicReader: MediumReader<MusicFormat> = {
  version: 1,
  async *records({ path }, format, remark) {
    yield* recordsOf(tokensAt(path, format, remark), format);
  },
  recordBytes,
  toField,
  async startFrom({ from, mask }, format, remark) {
    if (mask !== undefined)
      throw new LockstepError(
        'usage',
        msg`Music can only be continued at its end, and not filled in: give ${option('from')} without ${option('mask')}.`,
      );
    return { sample: tokensAt(from, format, remark).slice(0, -1) };
  },
};
