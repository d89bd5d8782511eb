import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { courseOf, verdictOn } from './overfitting.ts';

const linesOf = (metric: string, values: readonly number[], more = {}, split = 'test') =>
  values.map((value, index) => ({
    step: 10 * (index + 1),
    evaluation: split,
    split,
    samples: 100,
    metrics: { size: 1, [metric]: value, ...more },
  }));
const lossesOf = (slope: number) => (first: number, last: number) =>
  Array.from({ length: 40 }, (_, step) => ({ step: step + 1, value: 5 + slope * step })).filter(
    ({ step }) => step >= first && step <= last,
  );
const verdictOf = async (lines: ReturnType<typeof linesOf>, slope = -0.15): Promise<string> => {
  const course = courseOf(lines);
  return (course && (await verdictOn(course, lossesOf(slope)))) ?? '';
};

describe('overfitting warning', () => {
  test('names the best step when a validation metric has clearly worsened', async () => {
    const lines = [...linesOf('loss', [3, 2, 1], {}, 'train'), ...linesOf('loss', [1, 0.5, 0.7])];
    assert.match(await verdictOf(lines), /overfits: .* after step 20, with 0\.5, and ends at 0\.7/);
    assert.match(await verdictOf(lines, 0.1), /has become worse: .* --learning-rate/);
    assert.match(await verdictOf(linesOf('accuracy', [0.9, 0.8, 0.7])), /best after step 10/);
    assert.match(await verdictOf(linesOf('loss', [-1, -2, NaN, -1.5])), /best after step 20/);
    for (const values of [[], [1], [1, 0.5, 0.51], [1, 0.001, 0.002], [1, 2, 0.5]])
      assert.equal(await verdictOf(linesOf('loss', values)), '');
    assert.equal(await verdictOf(linesOf('loss', [0.028, 0.0007, 0.0015], { accuracy: 1 })), '');
    assert.equal(await verdictOf(linesOf('sharpness', [1, 2])), '');
  });

  test('fires if a model fits its training data but not better than the baseline on held-out data', async () => {
    const accuracies = linesOf('accuracy', [0.5, 0.52, 0.51], { baseline_accuracy: 0.5 });
    assert.match(await verdictOf(accuracies), /overfits: .* baseline's 0\.5, .* after step 20/);
    assert.equal(await verdictOf(accuracies, -0.01), '');
    assert.match(await verdictOf(linesOf('error', [9, 9, 9], { baseline_error: 8 })), /overfits/);
    assert.equal(await verdictOf(linesOf('error', [6, 5, 5], { baseline_error: 8 })), '');
    assert.equal(await verdictOf(linesOf('accuracy', [1, 1, 1], { baseline_accuracy: 0.98 })), '');
  });
});
