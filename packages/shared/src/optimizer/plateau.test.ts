import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createPlateau } from './plateau.ts';

const line = (metrics: Record<string, number>, evaluation = 'test') => ({ evaluation, metrics });

test('after so many evaluations that are no better the factor falls, down to its least, and a better one begins the count anew', () => {
  const plateau = createPlateau({ metric: 'loss', patience: 2, factor: 0.5, to: 0.2 }, {});
  const factors = [3, 3, 2, 2, NaN, 1, 1, 4, 5, 6, 7, 8].map((loss) => {
    plateau.changed();
    plateau.take(line({ loss }));
    return plateau.factor();
  });
  const least = Math.fround(0.2);
  assert.deepEqual(factors, [1, 1, 1, 1, 0.5, 0.5, 0.5, 0.25, 0.25, least, least, least]);
});

test('of the evaluations of a step the first that has the metric counts, also where the state was saved between them', () => {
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
