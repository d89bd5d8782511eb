import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { atOnce, sha256 } from '@lockstep/shared';
import { createPoissonSampler } from './mechanism.ts';

const key = new Uint8Array(32).fill(7);
const privacy = { epsilon: 3, delta: 1e-5, samples: 1000, noiseMultiplier: 1.5, maxGradNorm: 2 };
const sampler = createPoissonSampler(key, 100, privacy);

const mean = (values: readonly number[]): number =>
  values.reduce((sum, value) => sum + value, 0) / values.length;
const moment = (values: readonly number[], power: number, centre = mean(values)): number =>
  mean(values.map((value) => (value - centre) ** power));
const near = (found: number, wanted: number, tolerance: number): void =>
  assert.ok(Math.abs(found - wanted) < tolerance, `${found}, not ${wanted}`);

function noisy(position: number, first = 0, length = 100_001): number[] {
  const sum = new Float32Array(length).fill(300);
  sum[0]! += first;
  atOnce(sampler(position).privatize(sum));
  return [...sum];
}

describe('DP-SGD mechanism', () => {
  test('Poisson sampling gives binomial batch sizes and per-sample counts', () => {
    const batches = Array.from({ length: 1000 }, (_, round) => sampler(100 * round).ids);
    const times = Array<number>(1000).fill(0);
    for (const ids of batches) for (const id of ids) times[id]! += 1;
    for (const counts of [batches.map(({ length }) => length), times]) {
      near(mean(counts), 100, 1.2);
      near(moment(counts, 2), 90, 16);
    }
    assert.ok(batches.every((ids) => new Set(ids).size === ids.length));
    assert.equal(
      createPoissonSampler(key, 70_000, { ...privacy, samples: 70_000 })(0).ids.at(-1),
      69_999,
    );
  });

  test('adds noise of noiseMultiplier * maxGradNorm, and divides by the expected batch size', () => {
    assert.notEqual(sampler(0).ids.length, 100);
    const values = noisy(0);
    near(mean(values), 3, 4e-4);
    near(Math.sqrt(moment(values, 2)), 0.03, 3e-4);
    near(moment(values, 4) / moment(values, 2) ** 2, 3, 0.06);
  });

  test('repeats its noise only for the same round and gradient sum', () => {
    const [first, ...others] = [noisy(0), noisy(100), noisy(0, 0.001)];
    assert.deepEqual(noisy(0), first);
    for (const other of others)
      near(
        mean(other.map((value, index) => (value - 3) * (first[index]! - 3))) / 0.03 ** 2,
        0,
        0.015,
      );
    assert.notDeepEqual(
      createPoissonSampler(new Uint8Array(32), 100, privacy)(0).ids,
      sampler(0).ids,
    );
    assert.notEqual(sampler(0).seed, sampler(100).seed);
  });

  test('batches and noise match the bits that stored runs depend on', () => {
    const { ids, random, seed } = sampler(300);
    assert.equal(
      sha256(JSON.stringify([[...ids], [...random], seed, noisy(300, 0, 99)])).slice(0, 16),
      '8ae3e1d58654f74f',
    );
  });
});
