/** `@lockstep/data/media`: the formats of media and their codecs, to write samples. */
export type { Drawing, MediaFile, References, Sample, Samples, Start } from './medium.ts';
export { UnusableSource } from './medium.ts';
export { generatedMedium, mediumNamed, mediumOf, type RecipeMedium } from './recipe-medium.ts';
export { encodeWav } from './wav.ts';
export { isOf, type MusicFormat } from './music/format.ts';
export {
  atDefaultTempo,
  endOf,
  isPitched,
  type Note,
  type Piece,
  defaultBpm,
} from './music/piece.ts';
export { pieceOfTokens } from './music/tokens.ts';
export { lengthOf as waveformLength, rangeDecibels, type SoundFormat } from './sound/format.ts';
export { waveformOf } from './sound/spectrogram.ts';
export { evenlySpaced } from './video/evenly-spaced.ts';
export { framesOf, type VideoFormat } from './video/format.ts';
