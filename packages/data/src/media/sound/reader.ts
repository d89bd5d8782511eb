/** The part of the medium that reads files. */
import type { MediumReader } from '../medium.ts';
import { decodeSound } from './decoders/decode.ts';
import type { SoundFormat } from './format.ts';
import { piecesOf } from './pieces.ts';
import { spectrogramOf } from './spectrogram.ts';

export const soundReader: MediumReader<SoundFormat> = {
  version: 1,
  async *records(source, format, remark) {
    for await (const piece of piecesOf(decodeSound(source, remark), format, remark))
      yield spectrogramOf(piece, format);
  },
};
