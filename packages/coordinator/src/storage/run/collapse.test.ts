import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type CollapseWatch, createCollapseWatch } from './collapse.ts';

/** A watch that has seen these scores, 100 steps apart. */
function scored(
  scores: readonly (readonly [fid: number, coverage: number])[],
  hasQuality = true,
): CollapseWatch {
  const watch = createCollapseWatch(hasQuality);
  for (const [index, [fid, coverage]] of scores.entries())
    watch.takeEvaluation({
      step: 100 * (index + 1),
      evaluation: 'quality',
      split: 'train',
      samples: 64,
      metrics: { fid, coverage },
    });
  return watch;
}

/** A watch that has seen each loss for so many steps. */
function trained(...parts: readonly (readonly [loss: number, steps: number])[]): CollapseWatch {
  const watch = createCollapseWatch(false);
  const losses = parts.flatMap(([loss, steps]) => Array<number>(steps).fill(loss));
  for (const [index, loss] of losses.entries()) watch.takeLoss(index + 1, loss);
  return watch;
}

test('scores that swing early, or triple near 0, are no collapse', () => {
  // prettier-ignore
  const watch = scored([[40, 0.1], [90, 0.02], [12, 0.6], [1, 0.9], [4, 0.8]]);
  assert.equal(watch.first(), undefined);
  assert.equal(watch.soundStep(), 400);
});

test('a fid far above its lowest, one that is no number, and lost coverage are', () => {
  // prettier-ignore
  const cases = [[[60, 0.8], /fid .* from 2 to 60/], [[NaN, NaN], /fid .* to NaN/], [[5, 0.3], /coverage .* from 0\.9 to 0\.3/]] as const;
  for (const [last, facts] of cases) {
    const watch = scored([[9, 0.7], [2, 0.9], last]);
    assert.match(watch.present('quality')!.facts, facts);
    assert.deepEqual([watch.first()!.step, watch.soundStep()], [300, 200]);
  }
});

test('a run that recovers keeps the step of its collapse, and has no present one', () => {
  const watch = scored([
    [2, 0.9],
    [60, 0.1],
    [1, 0.9],
  ]);
  assert.deepEqual([watch.first()!.step, watch.present('quality')], [200, undefined]);
  assert.equal(watch.scores()!.best!.step, 300);
});

test("a recipe's own evaluation of that name is not judged", () => {
  assert.equal(
    scored(
      [
        [2, 0.9],
        [60, 0.1],
      ],
      false,
    ).scores(),
    undefined,
  );
});

test('a loss that stays far above the first one has blown up, and the steps before it are sound', () => {
  const watch = trained([2, 100], [20, 50], [500, 50]);
  assert.match(watch.present('loss')!.facts, /from 2 in the first step to a median of 500/);
  assert.equal(watch.first()!.step, 163);
  assert.equal(watch.soundStep(), 88);
});

test('spikes, a loss that leaves 0, and one that falls far below it have not', () => {
  for (const watch of [
    trained([2, 50], [1e6, 12], [2, 50]),
    trained([1e-4, 50], [0.5, 50]),
    trained([3, 1], [-4000, 50]),
  ])
    assert.deepEqual([watch.first(), watch.soundStep()], [undefined, undefined]);
});
