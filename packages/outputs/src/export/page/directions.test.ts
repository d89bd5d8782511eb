import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { combination, mainDirections, orthonormal } from './directions.ts';
import { latentOf } from './latent.ts';

const dot = (a: Float32Array, b: Float32Array): number =>
  a.reduce((sum, value, index) => sum + value * b[index]!, 0);
const near = (actual: number, expected: number): void =>
  assert.ok(Math.abs(actual - expected) < 1e-4, `${actual}, not ${expected}`);

/** Of eight numbers. */
const latent = latentOf(
  {
    inputs: {
      a: { shape: [2, 3], distribution: 'normal' },
      b: { shape: [2], distribution: 'uniform' },
    },
  },
  1,
);

describe('latent directions', () => {
  test('orthonormalizes vectors', () => {
    const ways = orthonormal(latent.normals(8));
    for (const [one, a] of ways.entries())
      for (const [other, b] of ways.entries()) near(dot(a, b), one === other ? 1 : 0);
  });

  test("finds the singular vectors of the image's response, strongest first", () => {
    const ways = orthonormal(latent.normals(8));
    // An image of three values, each along an axis of its own: the axes, by strength, are what must
    // be found.
    const axes = [5, 2, 7];
    const strengths = [1, 9, 3];
    const image = (vector: Float32Array): Float32Array =>
      Float32Array.from(axes, (axis, at) => vector[axis]! * strengths[at]!);
    const found = mainDirections(ways, ways.map(image), 3);
    for (const [at, axis] of [2, 7, 5].entries()) near(Math.abs(found[at]![axis]!), 1);
    for (const direction of found) near(dot(direction, direction), 1);
  });

  test('returns directions even for a constant image', () => {
    const ways = orthonormal(latent.normals(2));
    const still = ways.map(() => new Float32Array(4));
    for (const direction of mainDirections(ways, still, 6)) near(dot(direction, direction), 1);
  });

  test('concatenates all latent inputs and keeps uniform ones in [0, 1]', () => {
    const vector = latent.vectorOf(5);
    assert.equal(vector.length, 8);
    assert.deepEqual(latent.vectorOf(5), vector);
    assert.notDeepEqual(latent.vectorOf(6), vector);
    const moved = latent.moved(vector, new Float32Array(8).fill(-10));
    assert.deepEqual([...moved.subarray(6)], [0, 0]);
    near(moved[0]!, vector[0]! - 10);
    const { a, b } = latent.rowsOf([vector, moved]);
    assert.deepEqual([...a!], [...vector.subarray(0, 6), ...moved.subarray(0, 6)]);
    assert.deepEqual([...b!], [...vector.subarray(6), 0, 0]);
    assert.deepEqual(combination([vector], [1]), vector);
  });
});
