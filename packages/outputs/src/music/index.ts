/** Music: written as MIDI, drawn as a piano roll, and played by a synthesizer. */
import { encodeWav, type MusicFormat, pieceOfTokens } from '@lockstep/data/media';
import { joinRows } from '@lockstep/shared';
import type { MediaOutput } from '../media/media-output.ts';
import { pianoRoll } from './piano-roll.ts';
import { sampleRate, synthesize } from './synthesizer.ts';

/** The pieces of a preview share this time, with a pause after each. */
const previewSeconds = 120;
const pauseSeconds = 0.5;

export const music: MediaOutput<MusicFormat> = {
  kind: 'music',
  async encode(sample, format) {
    const { writeMidi } = await import('@lockstep/data/writers');
    return { ending: 'mid', bytes: writeMidi(pieceOfTokens(sample, format), format.stepsPerBeat) };
  },
  draw: (sample, format) => pianoRoll(pieceOfTokens(sample, format)),
  previewEnding: 'wav',
  async preview(samples, format) {
    const sounds = samples.map((sample) =>
      synthesize(pieceOfTokens(sample, format), previewSeconds / samples.length),
    );
    const pause = new Float32Array(pauseSeconds * sampleRate);
    const all = joinRows(sounds.flatMap((sound) => [sound, pause]));
    return { ending: 'wav', bytes: encodeWav(all, sampleRate) };
  },
  loadScores: () => import('./scores.ts'),
};
