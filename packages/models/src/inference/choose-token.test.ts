import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import fc from 'fast-check';
import { chooseToken } from './choose-token.ts';

const logits = fc
  .array(fc.float({ min: -30, max: 30, noNaN: true }), { minLength: 1, maxLength: 50 })
  .map((values) => Float32Array.from(values));
const fraction = fc.integer({ min: 0, max: 2 ** 24 - 1 }).map((word) => word * 2 ** -24);
const temperature = fc.double({ min: 0.01, max: 10, noNaN: true });

describe('token sampling', () => {
  test('samples from the top k, and greedily at temperature 0 or k = 1', () => {
    const property = fc.property(
      logits,
      temperature,
      fc.integer({ min: 1, max: 60 }),
      fraction,
      (values, heat, topK, chance) => {
        const token = chooseToken(values, { temperature: heat, topK }, chance);
        const likelier = values.filter((value) => value > values[token]!).length;
        assert.ok(likelier < topK);
        const likeliest = Math.max(...values);
        assert.equal(values[chooseToken(values, { temperature: 0, topK }, chance)], likeliest);
        assert.equal(
          values[chooseToken(values, { temperature: heat, topK: 1 }, chance)],
          likeliest,
        );
      },
    );
    fc.assert(property);
  });

  test('token frequencies follow the softmax', () => {
    const property = fc.property(logits, temperature, (values, heat) => {
      const weights = [...values].map((value) => Math.exp((value - Math.max(...values)) / heat));
      const total = weights.reduce((sum, weight) => sum + weight, 0);
      // A token has the fractions between what comes before it and what it adds, but for rounding.
      let sum = 0;
      for (const [token, weight] of weights.entries()) {
        const middle = (sum + weight / 2) / total;
        if (weight / total > 1e-6)
          assert.equal(chooseToken(values, { temperature: heat }, middle), token);
        sum += weight;
      }
    });
    fc.assert(property);
  });

  test('logits of a model that has diverged still give a token', () => {
    for (const value of [Number.NaN, Infinity, -Infinity])
      assert.equal(
        chooseToken(new Float32Array(3).fill(value), { temperature: 1, topK: 2 }, 0.9),
        0,
      );
  });

  test('top-p samples proportionally from the smallest set with that mass', () => {
    const logits = Float32Array.from([0.15, 0.5, 0.05, 0.3], Math.log);
    const counts = (topP: number, topK = 4): number[] => {
      const tokens = Array.from({ length: 80 }, (_, index) =>
        chooseToken(logits, { temperature: 1, topK, topP }, (index + 0.5) / 80),
      );
      return [...logits.keys()].map((token) => tokens.filter((each) => each === token).length);
    };
    assert.deepEqual(counts(1), [12, 40, 4, 24]);
    assert.deepEqual(counts(0.79), [0, 50, 0, 30]);
    assert.deepEqual(counts(0.81), [13, 42, 0, 25]);
    assert.deepEqual(counts(0), [0, 80, 0, 0]);
    assert.deepEqual(counts(1, 2), [0, 50, 0, 30]);
    // As in transformers, the share is of what top-k has left.
    assert.deepEqual(counts(0.6, 2), [0, 80, 0, 0]);
  });
});
