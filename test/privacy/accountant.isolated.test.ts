import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { describe, test } from 'node:test';
import {
  createAccountant,
  noiseMultiplierFor,
} from '../../packages/coordinator/src/training/privacy/accountant.ts';
import { composeRenyi } from '../../packages/coordinator/src/training/privacy/renyi.ts';
import { epsilonAfter } from '../../packages/coordinator/src/training/privacy/spent.ts';

const { delta, samples, rows } = JSON.parse(
  readFileSync(new URL('../fixtures/accountants.json', import.meta.url), 'utf8'),
) as {
  delta: number;
  samples: number;
  rows: [batch: number, noise: number, rounds: number, opacus: number, pld: number][];
};

describe('privacy accountant', () => {
  test('epsilon matches dp-accounting, and the Renyi bound matches Opacus', (t) => {
    assert.ok(rows.length > 30);
    const ratios = rows.map(([batchSize, noise, rounds, opacus, pld]) => {
      const epsilon = createAccountant({
        epsilon: 50,
        delta,
        samples,
        batchSize,
        noiseMultiplier: noise,
        rounds,
      })();
      const renyi = composeRenyi([{ rate: batchSize / samples, noise }])([rounds], delta);
      const facts = JSON.stringify({ batchSize, noise, rounds, epsilon, pld, renyi, opacus });
      assert.ok(epsilon > pld * 0.997 && epsilon < pld * 1.01 + 1e-4, facts);
      // Small epsilons need higher orders than Opacus has.
      assert.ok(renyi > pld && (opacus < 0.3 || Math.abs(renyi / opacus - 1) < 1e-3), facts);
      return epsilon / pld;
    });
    t.diagnostic(`${Math.min(...ratios)} to ${Math.max(...ratios)} times dp-accounting's`);
  });

  test('without subsampling, epsilon tightly bounds the exact Gaussian formula', () => {
    // Four rounds with noise 4 and statistics with noise 2 are one Gaussian with noise sqrt(2). For
    // 0.9 of delta.
    const exact = 2.9607899;
    const epsilon = createAccountant({
      epsilon: 3,
      delta,
      samples,
      batchSize: samples,
      noiseMultiplier: 4,
      statisticsNoise: 2,
      rounds: 4,
    })();
    assert.ok(epsilon >= exact && epsilon < exact + 1e-4, `${epsilon}`);
  });

  test('picks the smallest noise within budget, and spent epsilon only rises', () => {
    const budgets = [
      { epsilon: 3, batchSize: 1024, rounds: 1757, delta },
      { epsilon: 0.5, batchSize: 64, rounds: 1e6, delta: 1e-14 },
    ];
    for (const budget of budgets.map((each) => ({ ...each, samples: 60_000 }))) {
      const noiseMultiplier = noiseMultiplierFor(budget)!;
      assert.equal(noiseMultiplier, Number(noiseMultiplier.toPrecision(3)));
      const spent = [0, 1, 17, 18, 19, 900, 1756, budget.rounds].map(
        createAccountant({ ...budget, noiseMultiplier }),
      );
      assert.ok(spent.every((epsilon, index) => epsilon <= (spent[index + 1] ?? budget.epsilon)));
      assert.ok(
        createAccountant({ ...budget, noiseMultiplier: noiseMultiplier * 0.989 })() >
          budget.epsilon,
      );
    }
    assert.equal(
      noiseMultiplierFor({ epsilon: 0.01, delta: 1e-15, samples: 10, batchSize: 10, rounds: 1e9 }),
      undefined,
    );
  });

  test('charges for data statistics, but not for phases that read no data', () => {
    const privacy = { epsilon: 3, delta, samples, noiseMultiplier: 1, maxGradNorm: 1 };
    const phase = (readsData: boolean, repeat: number) => ({
      name: 'any',
      updates: [],
      readsData,
      repeat,
    });
    const after = (more: object, step: number, ...phases: ReturnType<typeof phase>[]): number =>
      epsilonAfter({
        run: { batchSize: 1000, privacy: { ...privacy, ...more } },
        phases,
        totalSteps: step || 1,
      })!(step);
    assert.equal(after({}, 100, phase(true, 5), phase(false, 1)), after({}, 500, phase(true, 1)));
    assert.equal(after({}, 0, phase(true, 1)), 0);
    assert.ok(after({ statisticsNoise: 4 }, 0, phase(true, 1)) > 0.9);
    assert.ok(
      after({ statisticsNoise: 4 }, 500, phase(true, 1)) > after({}, 500, phase(true, 1)) + 0.2,
    );
  });
});
