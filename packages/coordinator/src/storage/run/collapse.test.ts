import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { stepName } from '../checkpoint/name.ts';
import { findBestCheckpoints } from './best-checkpoints.ts';
import { type CollapseWatch, createCollapseWatch, type WatchOptions } from './collapse.ts';

/** A watch that has seen these scores, 100 steps apart. */
function scored(
  scores: readonly (readonly [fid: number, coverage: number, samples?: number])[],
  options: Partial<WatchOptions> = {},
): CollapseWatch {
  const watch = createCollapseWatch({ scores: 'on', totalSteps: 100 * scores.length, ...options });
  for (const [index, [fid, coverage, samples = 64]] of scores.entries())
    watch.takeEvaluation({
      step: 100 * (index + 1),
      evaluation: 'quality',
      split: 'train',
      samples,
      metrics: { fid, coverage },
    });
  return watch;
}

/** A watch that has seen each loss for so many steps. */
function trained(...parts: readonly (readonly [loss: number, steps: number])[]): CollapseWatch {
  const watch = createCollapseWatch({ scores: 'never', totalSteps: 1000 });
  const losses = parts.flatMap(([loss, steps]) => Array<number>(steps).fill(loss));
  for (const [index, loss] of losses.entries()) watch.takeLoss(index + 1, loss);
  return watch;
}

const uncovered = (...fids: number[]): [number, number][] => fids.map((fid) => [fid, 0]);
const flat = uncovered(...Array<number>(12).fill(100));

/** The steps that are kept among these, the best first. Those that are not sound are negative. */
const keptAmong = (watch: CollapseWatch, ...steps: number[]): number[] =>
  findBestCheckpoints({ watch }, steps.map(stepName)).map(({ step, isSound }) =>
    isSound ? step : -step,
  );

describe('collapse detection', () => {
  test('ignores a late-starting phase with a large loss', () => {
    const watch = trained([0.5, 50]);
    for (let step = 51; step <= 100; step += 1) watch.takeLoss(step, 80, ['generator', 'critic']);
    assert.equal(watch.first(), undefined);
    for (let step = 101; step <= 150; step += 1)
      watch.takeLoss(step, 8000, ['generator', 'critic']);
    assert.match(watch.first()!.facts, /from 80 .* to a median of 8000/);
  });

  test('ignores early score swings, and a tripling near 0', () => {
    // prettier-ignore
    const watch = scored([[40, 0.1], [90, 0.02], [12, 0.6], [1, 0.9], [4, 0.8]]);
    assert.equal(watch.first(), undefined);
    assert.equal(watch.scores()!.best!.step, 400);
  });

  test('flags a FID far above its minimum, a NaN FID and lost coverage', () => {
    // prettier-ignore
    const cases = [[[60, 0.8], /fid .* from 2 to 60/], [[NaN, NaN], /fid .* to NaN/], [[5, 0.3], /coverage .* from 0\.9 to 0\.3/]] as const;
    for (const [last, facts] of cases) {
      const watch = scored([[9, 0.7], [2, 0.9], last]);
      assert.match(watch.present('quality')!.facts, facts);
      assert.deepEqual([watch.first()!.step, watch.scores()!.best!.step], [300, 200]);
    }
  });

  test('clears the collapse on recovery, but remembers its step', () => {
    const watch = scored([
      [2, 0.9],
      [60, 0.1],
      [1, 0.9],
    ]);
    assert.deepEqual([watch.first()!.step, watch.present('quality')], [200, undefined]);
    assert.equal(watch.scores()!.best!.step, 300);
  });

  test("ignores a recipe's own evaluation named like the quality scores", () => {
    assert.equal(
      scored(
        [
          [2, 0.9],
          [60, 0.1],
        ],
        { scores: 'never' },
      ).scores(),
      undefined,
    );
  });

  test('flags a loss that stays far above the first one, and marks earlier steps as good', () => {
    const watch = trained([2, 100], [20, 50], [500, 50]);
    assert.match(watch.present('loss')!.facts, /from 2 in the first step to a median of 500/);
    assert.equal(watch.first()!.step, 163);
    assert.equal(watch.calmStep(), 88);
  });

  test('ignores loss spikes, a loss that leaves 0 and one that turns very negative', () => {
    for (const watch of [
      trained([2, 50], [1e6, 12], [2, 50]),
      trained([1e-4, 50], [0.5, 50]),
      trained([3, 1], [-4000, 50]),
    ])
      assert.deepEqual([watch.first(), watch.calmStep()], [undefined, undefined]);
  });

  test('flags a run stuck at noise-level scores, with no good checkpoint', () => {
    const watch = scored(uncovered(150, 103, 290, 270, 260));
    assert.match(watch.present('quality')!.facts, /score like noise.*fid of 260/);
    assert.deepEqual(keptAmong(watch, 200, 500), [-200]);
    assert.equal(scored(flat).first()!.step, 1000);
    assert.equal(scored(uncovered(NaN, NaN, NaN, NaN, NaN)).first()!.step, 500);
  });

  test('ignores noise-level scores that are early, few or improving', () => {
    for (const watch of [
      scored(flat, { totalSteps: 5000 }),
      scored(flat.slice(0, 9)),
      scored(uncovered(100, 250, 250)),
      // A healthy run of dense-gan, whose moving average follows its weights slowly.
      scored(uncovered(133, 133, 134, 133, 133, 132, 130, 128, 125, 121)),
      scored(flat.map(() => [350, 0.4])),
    ])
      assert.equal(watch.first(), undefined);
  });

  test('does not compare scores computed from different image counts', () => {
    const healthy = scored([
      [12, 0.9],
      [49, 0.3, 32],
    ]);
    assert.deepEqual([healthy.first(), keptAmong(healthy, 100, 200)], [undefined, [200, 100]]);
    const collapsed = scored([
      [2, 0.9],
      [99, 0],
      [99, 0, 32],
    ]);
    assert.deepEqual(keptAmong(collapsed, 100, 200, 300), [100, -300]);
  });

  test('recommends only a checkpoint that exists, also without scores', () => {
    const watch = scored(
      [
        [3, 0.9],
        [5, 0.9],
        [2, 0.9],
        [99, 0],
      ],
      { scores: 'off' },
    );
    assert.deepEqual(keptAmong(watch, 100, 200, 400), [100]);
    assert.equal(watch.present('quality'), undefined);
    assert.deepEqual(keptAmong(trained([2, 100], [500, 50]), 40, 80, 120), [80]);
  });

  test('flags a lasting rise of the loss, and marks earlier steps as good', () => {
    const watch = trained([8, 100], [0.015, 1100], [7.4, 400]);
    assert.match(watch.present('loss')!.facts, /risen from 0\.015 to 7\.4/);
    assert.deepEqual([watch.first()!.step, keptAmong(watch, 500, 1000, 1500)], [1500, [1000]]);
  });

  test('ignores a short rise, noise near 0 and GAN losses', () => {
    const gan = createCollapseWatch({ scores: 'never', totalSteps: 1000 });
    for (let step = 1; step <= 1000; step += 1)
      gan.takeLoss(step, step < 300 ? 2 : 7, ['critic', 'generator']);
    for (const watch of [
      trained([8, 100], [0.1, 300], [7, 200], [0.1, 300]),
      trained([2, 100], [1e-6, 300], [1e-3, 900]),
      gan,
    ])
      assert.equal(watch.first(), undefined);
  });
});
