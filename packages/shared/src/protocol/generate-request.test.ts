import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import {
  fromGenerateFields,
  generateFields,
  type GenerateRequest,
  toGenerateFields,
} from './generate-request.ts';

const samples = Uint8Array.of(1, 2, 3, 4);
const options = {
  pictureClass: [4, 0],
  interpolates: true,
  styling: { truncation: 0.5, arrangement: { kind: 'mix', sources: 2 } },
  writing: { prompt: [7], length: 9, temperature: 0 },
} as const;

/** Requests, and their fields in WORK. */
const cases: readonly (readonly [GenerateRequest, object])[] = [
  [{ count: 1 }, { count: 1 }],
  [
    { count: 2, sampleSeed: 5, ...options },
    { count: 2, sampleSeed: 5, ...options },
  ],
  [
    { count: 1, input: { call: 'describe', samples } },
    { count: 1, call: 'describe' },
  ],
  [
    { count: 3, pictureClass: 0, input: { call: 'edit', samples, strength: 0 } },
    { count: 3, pictureClass: 0, call: 'edit', strength: 0 },
  ],
];

const defined = (fields: object): object =>
  Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined));

describe('generate request', () => {
  test('round-trips through the fields of WORK, without its callback', () => {
    for (const [request, fields] of cases) {
      assert.deepEqual(defined(toGenerateFields({ ...request, onToken: () => {} })), fields);
      assert.deepEqual(defined(fromGenerateFields(generateFields.parse(fields), samples)), request);
    }
  });
});
