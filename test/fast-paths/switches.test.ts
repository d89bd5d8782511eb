/** The switches of `--arithmetic` on `jit` and `wasm`. Those of TensorFlow are in test/native. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { LockstepError } from '@lockstep/shared';
import { createCompute } from '../../packages/worker/src/compute/compute.ts';
import { listSwitchTests } from '../compatibility/switches.ts';
import { jit, wasm } from '../support/numerics.ts';

/** The faults of which a run is told if its model has them. */
const told: Readonly<Record<string, RegExp>> = {
  correctsPadding:
    /as long as the window of its convolution, gives a wrong gradient.* Train a new run/,
  keepsCountsExact: /small numbers in place of zeros/,
  runsOwnClasses: /layer with the className of a built-in one/,
};

const tests = listSwitchTests(['jit', 'wasm'], async (_, { place, recipe }, run, name) => {
  const backend = await (place === 'jit' ? jit() : wasm());
  const noted = new Set<unknown>();
  const compute = await createCompute({ backend, run, recipe: recipe((seen) => noted.add(seen)) });
  let remark = '';
  try {
    const fingerprint = await compute.fingerprint(({ reason }) => (remark = reason));
    if (run.arithmeticWithout in told) assert.match(remark, told[name]!);
    else assert.doesNotMatch(remark, /keeps an arithmetic/);
    return [fingerprint, ...noted];
  } catch (error) {
    if (name !== 'checksIndices' || !(error instanceof LockstepError)) throw error;
    return error.code;
  } finally {
    compute.dispose();
  }
});

for (const [title, run] of tests) test(title, run);
