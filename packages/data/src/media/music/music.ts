/** Music: MIDI files as tokens. */
import type { Medium } from '../medium.ts';
import { encodeWav } from '../wav.ts';
import { marks, type MusicFormat, vocabularyOf } from './format.ts';
import { pianoRoll } from './piano-roll.ts';
import { sampleRate, synthesize } from './synthesizer.ts';
import { pieceOfTokens } from './tokens.ts';
import { writeMidi } from './write-midi.ts';

/** The pieces of a preview share this time, with a pause after each. */
const [previewSeconds, pauseSeconds] = [120, 0.5];

export const music: Medium<MusicFormat> = {
  kind: 'music',
  nouns: { source: 'MIDI file', sample: 'piece' },
  usualRecipe: 'music',
  settings: { context: 256, grid: 'auto', transpositions: 12 },
  reads: (name) => /\.(midi?|kar|rmi|smf)$/i.test(name),
  fieldOf: (format) => ({
    name: 'notes',
    shape: [format.context + 1],
    dtype: 'int32',
    vocabulary: vocabularyOf(format),
  }),
  tokensOf: (format) => ({
    prompt: [marks.start],
    end: marks.end,
    // A piece that is continued may have come to its close, where the model would end it at once.
    minLength: 128,
    length: 1024,
    temperature: 0.9,
    topK: vocabularyOf(format),
    topP: 0.98,
  }),
  encode: async (sample, format) => ({
    ending: 'mid',
    bytes: writeMidi(pieceOfTokens(sample, format), format.stepsPerBeat),
  }),
  draw: (sample, format) => pianoRoll(pieceOfTokens(sample, format)),
  previewEnding: 'wav',
  async preview(samples, format) {
    const sounds = samples.map((sample) =>
      synthesize(pieceOfTokens(sample, format), previewSeconds / samples.length),
    );
    const pause = pauseSeconds * sampleRate;
    const all = new Float32Array(sounds.reduce((sum, { length }) => sum + length + pause, 0));
    let start = 0;
    for (const sound of sounds) {
      all.set(sound, start);
      start += sound.length + pause;
    }
    return { ending: 'wav', bytes: encodeWav(all, sampleRate) };
  },
  loadReader: async () => (await import('./reader.ts')).musicReader,
};
