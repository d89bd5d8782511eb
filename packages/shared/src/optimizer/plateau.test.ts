import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { createPlateau } from './plateau.ts';

const line = (metrics: Record<string, number>, evaluation = 'test') => ({ evaluation, metrics });

describe('reduce on plateau', () => {
  test('lowers the factor after evaluations without improvement, down to a minimum', () => {
    const plateau = createPlateau({ metric: 'loss', patience: 2, factor: 0.5, to: 0.2 }, {});
    const factors = [3, 3, 2, 2, NaN, 1, 1, 4, 5, 6, 7, 8].map((loss) => {
      plateau.changed();
      plateau.take(line({ loss }));
      return plateau.factor();
    });
    const least = Math.fround(0.2);
    assert.deepEqual(factors, [1, 1, 1, 1, 0.5, 0.5, 0.5, 0.25, 0.25, least, least, least]);
  });

  test('counts only evaluations in a row', () => {
    const plateau = createPlateau({ metric: 'loss', patience: 2 }, {});
    const drops = [5, 6, 4, 6, 3, 6, 6].map(
      (loss) => (plateau.changed(), plateau.take(line({ loss }))),
    );
    assert.equal(drops.indexOf(true), 6);
  });

  test("counts only a step's first evaluation with the metric, also across a restore", () => {
    const scalars: Record<string, number> = { own: 7 };
    const plateau = createPlateau({ metric: 'test/accuracy', patience: 1 }, scalars);
    plateau.take(line({ accuracy: 0.5 }, 'train'));
    assert.equal(plateau.hasJudged(), false);
    plateau.take(line({ accuracy: 0.5 }));
    const restored: Record<string, number> = {};
    const again = createPlateau({ metric: 'test/accuracy', patience: 1 }, restored);
    Object.assign(restored, JSON.parse(JSON.stringify(scalars)));
    assert.equal(again.take(line({ accuracy: 0.1 })), false, 'it has counted');
    again.changed();
    assert.equal(again.take(line({ accuracy: 0.1 })), true);
    assert.deepEqual([scalars['own'], again.factor()], [7, Math.fround(0.1)]);
  });
});
