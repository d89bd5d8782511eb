/** A backward pass that is cut into buckets, on TensorFlow's CPU, has the bits of the whole. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  bucketsOf,
  newestArithmetic,
  type Recipe,
  systemClock,
  type Tensor,
} from '@lockstep/shared';
import type { Backend } from '@lockstep/tensorflow';
import { hasEqualBits } from '../../packages/tensorflow/src/backends/buckets/check-buckets.ts';
import { backendFor } from '../../packages/tensorflow/src/backends/execution.ts';
import { loadTensorflow } from '../../packages/tensorflow/src/backends/tensorflow.ts';
import { bindingOf } from '../../packages/tensorflow/src/binding/binding.ts';
import { createCompute } from '../../packages/worker/src/compute/compute.ts';
import { createHostReplica } from '../../packages/worker/src/compute/replica/host-replica.ts';
import { replicaOf } from '../gpu/replica.ts';
import { assertEqualInBuckets, cases, run } from './buckets.ts';
import { loadNative, requireBuild } from './tensorflow.ts';

async function open(
  recipe: Recipe,
  way: object,
  change = (backend: Backend) => backend,
  warn: (sentence: string) => void = assert.fail,
) {
  const settings = { ...run, arithmetic: newestArithmetic, execution: 'graph' as const, ...way };
  const backend = change(backendFor(settings, await loadTensorflow()));
  const compute = await createCompute({ backend, recipe, run: settings, warn });
  const replica = await replicaOf(compute, recipe, (lent) =>
    createHostReplica(compute, settings, lent, systemClock),
  );
  const counts = await assertEqualInBuckets(
    replica,
    recipe,
    () => backend.tf.memory().numTensors + bindingOf(backend.tf)!.tensors.count(),
  );
  compute.dispose();
  return counts;
}

for (const [name, recipe, way] of cases)
  test(`buckets have the bits of the whole gradient, with ${name}`, async (t) => {
    if (requireBuild(t)) assert.ok((await open(recipe, way)).includes(8));
  });

test('a phase whose pieces have other bits is computed whole, with one warning', async (t) => {
  if (!requireBuild(t)) return;
  const [[, recipe]] = cases;
  const warnings: string[] = [];
  const refusing = (backend: Backend): Backend => ({
    ...backend,
    compile: (eager) =>
      Object.assign(backend.compile(eager), { inBuckets: () => ({ reason: 'why' }) }),
  });
  assert.deepEqual(await open(recipe, {}, refusing, (each) => warnings.push(each)), [undefined]);
  assert.deepEqual(
    warnings.map((each) => /^Phase '(\w+)' cannot be computed in buckets \(why\)/.exec(each)?.[1]),
    ['both', 'decoder'],
  );
});

test('the comparison finds a difference behind weights that are zero', async (t) => {
  const tf = await loadNative(t);
  if (tf === undefined) return;
  const order = bucketsOf(256);
  const compare = (whole: (w: Tensor) => Tensor, pieces: (w: Tensor) => Tensor): boolean => {
    const begin = ([w]: readonly Tensor[]) => {
      const waiting = [...order];
      const next = () => {
        const { start, end } = waiting.shift()!;
        return [tf.slice(pieces(w!), start, end - start), ...(start === 0 ? [tf.scalar(1)] : [])];
      };
      return { next, close() {} };
    };
    const sessions = {
      whole: { run: ([w]: readonly Tensor[]) => [whole(w!), tf.scalar(1)], close() {} },
      pieces: { order, begin, close() {} },
    };
    return tf.tidy(() => hasEqualBits(tf, sessions, [tf.zeros([256])], 1));
  };
  const plus = (first: number, second: number) => (w: Tensor) => tf.add(tf.add(w, first), second);
  assert.equal(compare(plus(0.1, 0.7), plus(0.1, 0.7)), true);
  assert.equal(compare(plus(0.1, 0.7), plus(0.7, 0.1)), false);
});
