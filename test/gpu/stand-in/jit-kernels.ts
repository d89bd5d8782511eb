/** The compiler's kernels for GPUs. jit.test.ts runs this file on the stand-in. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import {
  compareEveryTile,
  compareLargeGraphs,
  compareTensorCores,
  openGpu,
} from '../../jit/on-gpu.ts';
import { comparePrimitives } from '../../jit/primitives.ts';
import { compareRandomGraphs, findMissedIndices } from '../../jit/random-graphs.ts';
import { isLong } from '../../support/form.ts';
import { seed } from '../../support/seed.ts';

const gpu = await openGpu();
const factor = isLong ? 10 : 1;

describe('code for a GPU', () => {
  test("has the interpreter's bits in each primitive", () =>
    assert.deepEqual(comparePrimitives(gpu.runners.slice(0, 1)), []));

  test('reports a bad index as the interpreter does', () =>
    assert.deepEqual(findMissedIndices(gpu.runners), []));

  test("has the interpreter's bits in random graphs", () =>
    assert.deepEqual(compareRandomGraphs(gpu.runners, seed, 60 * factor), []));

  test("has the CPU's bits in larger layers and their gradients", () =>
    assert.deepEqual(compareLargeGraphs(gpu, seed, 16 * factor), []));

  test('is near them on tensor cores, whatever its tiles', () =>
    assert.deepEqual(compareTensorCores(gpu, seed, 12 * factor), []));

  test('has the same bits with every tile', () =>
    assert.deepEqual(compareEveryTile(gpu, seed), []));
});
