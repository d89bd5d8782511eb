/** A backward pass that is cut into buckets, on TensorFlow's CPU, has the bits of the whole. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { bucketsOf, type Recipe, systemClock, type Tensor } from '@lockstep/shared';
import type { Backend, PhaseInputs, StageOptions } from '@lockstep/tensorflow';
import { backendFor } from '../../packages/tensorflow/src/backend/execution.ts';
import { loadTensorflow } from '../../packages/tensorflow/src/native/tensorflow.ts';
import { bindingOf } from '../../packages/tensorflow/src/native/binding/binding.ts';
import { createCompute } from '../../packages/worker/src/compute/compute.ts';
import { createHostReplica } from '../../packages/worker/src/compute/replica/host-replica.ts';
import {
  createProbe,
  hasEqualBits,
  takeReference,
} from '../../packages/worker/src/compute/round/equal-bits.ts';
import { replicaOf } from '../gpu/replica.ts';
import { assertEqualInBuckets, cases, run } from './buckets.ts';
import { loadNative, requireBuild } from '../support/tensorflow.ts';

async function open(
  recipe: Recipe,
  way: object,
  change = (backend: Backend) => backend,
  warn: (sentence: string) => void = assert.fail,
) {
  const settings = { ...run, execution: 'graph' as const, ...way };
  const backend = change(backendFor({ ...settings, threads: 2 }, await loadTensorflow()));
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

describe('gradient buckets', () => {
  for (const [name, recipe, way] of cases)
    test(`are bit-identical to the whole gradient, with ${name}`, async (t) => {
      if (requireBuild(t)) assert.ok((await open(recipe, way)).includes(8));
    });

  for (const [fault, reason, change] of [
    [
      'have other bits',
      'that would change the last bits of the results',
      (options: StageOptions) =>
        ({ ...options, rounded: { format: 'bf16', count: 9000 } }) as const,
    ],
    ['cannot be compiled', 'why', () => assert.fail('why')],
  ] as const)
    test(`a phase whose stages ${fault} is computed unstaged, with one warning`, async (t) => {
      if (!requireBuild(t)) return;
      const [[, recipe]] = cases;
      const warnings: string[] = [];
      const faulty = (backend: Backend): Backend => ({
        ...backend,
        compile(eager) {
          const phase = backend.compile(eager);
          const { inStages } = phase;
          phase.inStages = (inputs, options) => inStages!(inputs, change(options));
          return phase;
        },
      });
      assert.deepEqual(await open(recipe, {}, faulty, (each) => warnings.push(each)), [undefined]);
      assert.deepEqual(
        warnings.map((each) => each.split(/[;)]/)[0]),
        ['both', 'decoder'].map(
          (name) => `Phase '${name}' cannot be computed in buckets (${reason}`,
        ),
      );
    });

  test('the stage comparison detects differences despite zero weights, and is inconclusive on NaN', async (t) => {
    const tf = await loadNative(t);
    if (tf === undefined) return;
    const order = bucketsOf(256);
    const probe = createProbe(tf, { weights: { net: [tf.zeros([256])] }, inputs: {} });
    const plus = ({ weights }: PhaseInputs, first: number, second: number): Tensor =>
      tf.add(tf.add(weights['net']![0]!, first), second);
    const referenceWith = (loss: number) =>
      takeReference(tf, () => ({
        gradient: plus(probe, 0.1, 0.7),
        loss: tf.scalar(loss),
        metrics: {},
      }));
    const compare = (first: number, second: number, loss = 1): boolean => {
      const begin = (inputs: PhaseInputs) => {
        const waiting = [...order];
        const next = () => {
          const { start, end } = waiting.shift()!;
          return [
            tf.slice(plus(inputs, first, second), start, end - start),
            ...(start === 0 ? [tf.tensor1d([loss])] : []),
          ];
        };
        return { next, close() {} };
      };
      return hasEqualBits(tf, { order, begin, close() {} }, probe, referenceWith(1)!);
    };
    assert.deepEqual(
      [compare(0.1, 0.7), compare(0.7, 0.1), compare(0.1, 0.7, 2)],
      [true, false, false],
    );
    assert.equal(referenceWith(NaN), undefined);
  });
});
