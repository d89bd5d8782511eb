import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { describe, test } from 'node:test';
import { sequence, uniform } from '@lockstep/shared';
import { classShares, inceptionScore } from './classes.ts';
import { eachSquaredDistances, asRows, type Rows } from './distances.ts';
import { frechetDistance, wideFrechetDistance } from './frechet.ts';
import { kernelDistance } from './kernel-distance.ts';
import { nearest, precisionRecall, shareCloserToTraining } from './neighbours.ts';
import { logLikelihoods, parzenScore, parzenSigmas } from './parzen.ts';
import { meanPairwiseSsim, ssim } from './ssim.ts';

// Values of other programs on the same inputs: `scores.py` beside the file made them.
const url = new URL('../../../../test/fixtures/scores.json', import.meta.url);
const reference = JSON.parse(readFileSync(url, 'utf8')) as Record<
  'frechet' | 'wideFrechet' | 'kernel' | 'precision' | 'recall' | 'closer',
  number
> & {
  parzen: { mean: number; standardError: number; sigma: number; validation: number[] };
  inception: { mean: number; standardDeviation: number };
  ssim: number[];
};

/** As `numbers` of scores.py: integers below 2^53, so both languages have the same ones. */
function numbers(seed: number, count: number, width: number): Rows {
  const values = Float32Array.from(
    { length: count * width },
    (_, i) => ((i * i * 7919 + i * 104729 + seed * 15485863) % 65521) / 65521,
  );
  return asRows(values, width);
}

function map({ values, width }: Rows, change: (value: number) => number): Rows {
  return asRows(values.map(change), width);
}

/** Inputs are float32, and some are computed from others in float64 there. */
function close(actual: number, expected: number, tolerance = 1e-6): void {
  const limit = tolerance * Math.max(1, Math.abs(expected));
  assert.ok(Math.abs(actual - expected) <= limit, `${actual} is not ${expected}`);
}

describe('sample scores', () => {
  test('Parzen-window log-likelihood matches SciPy', async () => {
    const score = await parzenScore(numbers(1, 90, 21), {
      validation: numbers(2, 40, 21),
      test: numbers(3, 70, 21),
    });
    close(score.mean, reference.parzen.mean);
    close(score.standardError, reference.parzen.standardError);
    close(score.sigma, reference.parzen.sigma);
    for (const [index, { sigma, mean }] of score.validation.entries()) {
      close(sigma, parzenSigmas[index]!);
      close(mean, reference.parzen.validation[index]!);
    }
  });

  test('log-likelihood stays finite for distant rows and equals the peak density at a sample', async () => {
    const one = asRows(new Float32Array(784), 784);
    const [[far]] = (await logLikelihoods(
      one,
      map(one, () => 1000),
      [0.1],
    )) as [Float64Array];
    assert.ok(Number.isFinite(far) && far! < -1e9);
    const [[at]] = (await logLikelihoods(one, one, [0.1])) as [Float64Array];
    close(at!, -392 * Math.log(2 * Math.PI * 0.01));
  });

  test('Frechet distance matches SciPy, and is 0 for identical sets', async () => {
    const features = numbers(4, 120, 6);
    const others = map(numbers(5, 130, 6), (value) => value * 0.7 + 0.2);
    close(frechetDistance(features, others), reference.frechet);
    // Stored evaluations have all digits, and must stay comparable.
    assert.equal(frechetDistance(features, others), 0.048171038040007996);
    close(frechetDistance(features, features), 0);
    // Along one axis it is the closed form of two normal distributions.
    const line = asRows(Float32Array.of(-1, 1, -1, 1), 1);
    const shifted = map(line, (value) => 3 * value + 5);
    close(frechetDistance(line, shifted), 25 + (3 * Math.sqrt(4 / 3) - Math.sqrt(4 / 3)) ** 2);
  });

  test('Frechet distance is correct with fewer rows than features', () => {
    const few = numbers(4, 9, 20);
    const more = numbers(5, 14, 20);
    for (const found of [wideFrechetDistance(few, more), wideFrechetDistance(more, few)])
      assert.ok(Math.abs(found - reference.wideFrechet) < 1e-6);
  });

  test('the Frechet distance for many features equals the plain one', () => {
    /** With a constant column, and one that repeats another. */
    const degenerate = ({ values, width }: Rows): Rows =>
      asRows(
        values.map((value, at) => [0.5, value, values[at - 1]!][at % width] ?? value),
        width,
      );
    const constant = map(numbers(1, 30, 12), () => 2);
    for (const [a, b] of [
      [numbers(4, 60, 21), numbers(5, 45, 21)],
      [numbers(4, 7, 21), numbers(5, 45, 21)],
      [numbers(4, 2, 1), numbers(5, 3, 1)],
      [degenerate(numbers(4, 40, 12)), numbers(5, 50, 12)],
      [degenerate(numbers(4, 40, 12)), degenerate(numbers(4, 40, 12))],
      [constant, numbers(5, 50, 12)],
    ] as const)
      assert.ok(Math.abs(wideFrechetDistance(a, b) - frechetDistance(a, b)) < 1e-6);
    const broken = map(numbers(1, 30, 12), () => NaN);
    assert.ok(Number.isNaN(wideFrechetDistance(broken, constant)));
  });

  test('kernel distance is the unbiased estimate with the kernel of scikit-learn', async () => {
    const others = map(numbers(5, 130, 6), (value) => value * 0.7 + 0.2);
    assert.ok(
      Math.abs((await kernelDistance(numbers(4, 120, 6), others)) - reference.kernel) < 1e-7,
    );
  });

  test('precision and recall match scikit-learn', async () => {
    const samples = map(numbers(5, 130, 6), (value) => value * 0.7 + 0.2);
    const real = numbers(4, 120, 6);
    assert.deepEqual(await precisionRecall(samples, real), {
      precision: reference.precision,
      recall: reference.recall,
    });
  });

  test('the Inception-style score matches SciPy and ranges from 1 to the class count', async () => {
    const raw = numbers(6, 60, 10);
    const classes = map(raw, (value) => value ** 6 + 0.001);
    for (let row = 0; row < 60; row += 1) {
      const own = classes.values.subarray(row * 10, row * 10 + 10);
      const sum = own.reduce((a, b) => a + b);
      own.forEach((value, index) => (own[index] = value / sum));
    }
    const score = inceptionScore(classes);
    close(score.mean, reference.inception.mean, 1e-5);
    close(score.standardDeviation, reference.inception.standardDeviation, 1e-5);
    const certain = asRows(
      Float32Array.from({ length: 400 }, (_, i) => (Math.floor(i / 4) % 4 === i % 4 ? 1 : 0)),
      4,
    );
    close(inceptionScore(certain, 5).mean, 4);
    close(inceptionScore(map(certain, () => 0.25)).mean, 1);
    for (const share of classShares(certain)) close(share, 0.25);
  });

  test('structural similarity matches scikit-image', async () => {
    const [p0, p1, p2, , p4, p5] = Array.from({ length: 6 }, (_, index) =>
      numbers(7, 6, 784).values.slice(index * 784, (index + 1) * 784),
    );
    const mixed = p0!.map((value, index) => value * 0.9 + p1![index]! * 0.1);
    const images = [p0!, mixed, p2!, p2!.map((value) => value * 0.5), p4!, p5!];
    for (const pair of [0, 1, 2])
      close(ssim(images[2 * pair]!, images[2 * pair + 1]!, 28, 28), reference.ssim[pair]!);
    const all = asRows(Float32Array.from(images.flatMap((image) => [...image])), 784);
    close(meanPairwiseSsim(all, 28, 28), reference.ssim.reduce((a, b) => a + b) / 3);
    close(ssim(p0!, p0!, 28, 28), 1);
  });

  test('copied samples are all closer to the training set than to the test set', async () => {
    const training = numbers(3, 70, 21);
    const others = numbers(8, 70, 21);
    close(await shareCloserToTraining(numbers(1, 90, 21), training, others), reference.closer);
    const copies = asRows(training.values.slice(0, 21 * 10), 21);
    assert.equal(await shareCloserToTraining(copies, training, others), 1);
    assert.deepEqual([...(await nearest(copies, training)).index], [0, 1, 2, 3, 4, 5, 6, 7, 8, 9]);
    assert.equal(await shareCloserToTraining(copies, training, training), 0.5);
  });

  test('novel samples are equally often nearest to training and test rows', async () => {
    const next = sequence(1, 0, 0, 0);
    /** Rows of four classes that lie far apart, one class after the other. */
    const draw = (count: number) =>
      asRows(
        Float32Array.from(
          { length: 8 * count },
          (_, index) => 10 * Math.floor((4 * index) / (8 * count)) + uniform(next),
        ),
        8,
      );
    const samples = draw(400);
    const small = draw(400);
    const large = draw(2400);
    for (const [training, heldOut] of [
      [small, large],
      [large, small],
    ] as const) {
      const share = await shareCloserToTraining(samples, training, heldOut);
      assert.ok(Math.abs(share - 0.5) < 0.1, String(share));
    }
  });

  test('computes correct distances for rows of any width', async () => {
    for (const [width, columns] of [1, 2, 3, 4, 5, 7, 8].flatMap((each) => [
      [each, 3] as const,
      [each, 70] as const,
    ])) {
      const from = numbers(1, 130, width);
      const to = numbers(2, columns, width);
      let rows = 0;
      await eachSquaredDistances(from, to, (row, distances) => {
        assert.equal(row, rows);
        rows += 1;
        assert.equal(distances.length, columns);
        for (const [column, distance] of distances.entries()) {
          let expected = 0;
          for (let k = 0; k < width; k += 1)
            expected += (from.values[row * width + k]! - to.values[column * width + k]!) ** 2;
          close(distance, expected, 1e-12);
        }
      });
      assert.equal(rows, 130);
    }
  });
});
