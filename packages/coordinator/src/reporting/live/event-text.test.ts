import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { sentenceOf } from './event-text.ts';

describe('sentenceOf', () => {
  test('rounds measured values, but not steps', () => {
    const entry = {
      event: 'best-evaluation',
      step: 1_234_567,
      evaluation: 'quality',
      metric: 'fid',
    };
    assert.equal(
      sentenceOf({ ...entry, value: 0.5156927669740266 }),
      'Best fid so far: 0.51569, after step 1234567 (evaluation quality).',
    );
  });

  test('names a topology without its inner reasons', () => {
    const entry = { event: 'topology', reason: 'Rounds are handed out ahead.' };
    assert.match(sentenceOf({ ...entry, way: 'star' }), /parameter server \(topology star\)\.$/);
    assert.match(sentenceOf({ ...entry, way: 'replicas' }), /DDP \(topology mesh\)\.$/);
    assert.equal(sentenceOf(entry), entry.reason);
  });
});
