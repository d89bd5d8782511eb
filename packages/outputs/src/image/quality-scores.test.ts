import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { inputRows, qualityFeatures } from '@lockstep/shared';
import { asRows } from '../scores/distances.ts';
import { frechetDistance } from '../scores/frechet.ts';
import { createQualityScores } from './quality-scores.ts';

const count = 400;
const features = (seed: number): Float32Array =>
  inputRows({ shape: [qualityFeatures], distribution: 'normal' }, seed, 0, 0, 0, count);
const real = features(1);
const scoresOf = createQualityScores(real);

describe('image quality scores', () => {
  test("reports FID in percent of the real features' variance", () => {
    const generated = features(2).map((value) => Math.max(0, value));
    const distance = frechetDistance(
      asRows(real, qualityFeatures),
      asRows(generated, qualityFeatures),
    );
    const means = Array.from({ length: qualityFeatures }, (_, column) =>
      real.reduce((sum, value, index) => sum + (index % qualityFeatures === column ? value : 0), 0),
    ).map((sum) => sum / count);
    const variance = real.reduce(
      (sum, value, index) => sum + (value - means[index % qualityFeatures]!) ** 2 / (count - 1),
      0,
    );
    assert.ok(Math.abs(scoresOf(generated).fid - (100 * distance) / variance) < 1e-6);
  });

  test('coverage is about 0.97 for equal distributions and near 0 for one point', () => {
    assert.ok(Math.abs(scoresOf(features(2)).coverage - 0.97) < 0.04);
    const collapsed = real.map((_, index) => real[index % qualityFeatures]!);
    const { fid, coverage } = scoresOf(collapsed);
    assert.ok(fid > 100 && coverage < 0.1, `${fid} ${coverage}`);
  });

  test('returns no scores for non-finite features', () => {
    assert.deepEqual(scoresOf(real.with(7, Infinity)), { fid: NaN, coverage: NaN });
  });

  test('duplicate real images keep the coverage; one image gives a finite FID', () => {
    const repeat = (rows: number): Float32Array =>
      real.map((_, at) => real[at % (rows * qualityFeatures)]!);
    const first = (values: Float32Array): Float32Array => values.subarray(0, 40 * qualityFeatures);
    const { coverage } = createQualityScores(first(real))(first(features(2)));
    assert.ok(coverage > 0.8);
    assert.equal(createQualityScores(repeat(40))(features(2)).coverage, coverage);
    const { fid } = createQualityScores(repeat(1))(repeat(1).map((value) => value / 2));
    assert.ok(Math.abs(fid - 25) < 0.01, String(fid));
  });
});
