/** Music: MIDI files as tokens. */
import type { Medium } from '../medium.ts';
import { marks, type MusicFormat, vocabularyOf } from './format.ts';

export const music: Medium<MusicFormat> = {
  kind: 'music',
  nouns: { source: 'MIDI file', sample: 'piece' },
  defaultRecipe: 'music',
  settings: { context: 256, grid: 'auto', transpositions: 12 },
  reads: (name) => /\.(midi?|kar|rmi|smf)$/i.test(name),
  signatures: { mid: /^(MThd|RIFF.{4}RMID)/s },
  layout: {
    containers: /^(midi?s?|data)([ _-]?files)?$/i,
    preferredFormats: [/\.midi?$/i],
    hasMasks: false,
  },
  isScore: true,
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
  loadReader: async () => (await import('./reader.ts')).musicReader,
};
