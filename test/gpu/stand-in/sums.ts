/**
 * Random models whose sums share terms with a `gather`. The gather waits for its indices to reach the
 * GPU, so timing decides which terms TensorFlow's AddN may overwrite. sums.test.ts runs this file on
 * the stand-in that computes.
 */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { inputRows, sha256, type Tensor } from '@lockstep/shared';
import { backendFor, loadBackend } from '@lockstep/tensorflow';
import type {
  PhaseFunction,
  PhaseInputs,
} from '../../../packages/tensorflow/src/backend/backend.ts';
import { useRepairs } from '../../../packages/tensorflow/src/load/use-repairs.ts';
import { createRandom } from '../../simulation/random.ts';
import { seed } from '../../support/seed.ts';

const { backend: loaded } = await loadBackend('cuda', undefined);
const { tf } = loaded;
useRepairs(tf);

const backend = backendFor({ execution: 'graph', precision: 'float32' }, loaded);

const [modelCount, repeats] = [20, 6];
const [rows, width] = [4, 6];

const noise = (shape: number[], stream: number): Tensor =>
  tf.tensor(inputRows({ shape, distribution: 'normal' }, seed, stream, 0, 0, 1), shape);

interface Model {
  /** Returns the sum of all heads, and the loss. */
  readonly forward: (weights: Tensor[], inputs: PhaseInputs['inputs']) => [Tensor, Tensor];
  readonly weights: Tensor[];
}

/** Three to five heads are summed. The first two, and perhaps others, also have a loss of their own. */
function drawModel(index: number): Model {
  const random = createRandom(seed + index);
  const heads = Array.from({ length: random.between(3, 5) }, (_, head) => ({
    activate: random.pick([tf.tanh, tf.sigmoid, tf.sin]),
    isGathered: head < 2 || random.chance(30),
  }));
  // Grappler turns a chain of additions into an AddN.
  const isChain = random.chance(50);
  return {
    weights: heads.map((_, head) => noise([rows, width], 10 * index + head)),
    forward(weights, { x, label }) {
      const terms = heads.map(({ activate }, head) => activate(tf.mul(x!, weights[head]!)));
      const sum = isChain ? terms.reduce((left, right) => tf.add(left, right)) : tf.addN(terms);
      const gathered = terms
        .filter((_, head) => heads[head]!.isGathered)
        .map((term) => tf.sum(tf.square(tf.gather(term, label!, 1))));
      return [sum, gathered.reduce((left, right) => tf.add(left, right), tf.sum(tf.square(sum)))];
    },
  };
}

const phaseOf = ({ forward }: Model): PhaseFunction =>
  backend.compile(({ weights, inputs }) => {
    const lossOf = (...each: Tensor[]): Tensor => forward(each, inputs)[1];
    const { value, grads } = tf.valueAndGrads(lossOf)([...weights['net']!]);
    return { gradient: tf.concat(grads.map((each) => each.flatten())), loss: value, metrics: {} };
  });

/** The labels are new in every call, so they have to be copied to the GPU. */
const inputsOf = ({ weights }: Model): PhaseInputs => ({
  weights: { net: weights },
  inputs: { x: noise([rows, width], 1000), label: tf.tensor([4, 0, 3], [3], 'int32') },
});

/** Counts the different results of repeated calls. */
function countResults(compute: () => Tensor): number {
  const hashOnce = (): string => tf.tidy(() => sha256(Buffer.from(compute().dataSync().join())));
  return new Set(Array.from({ length: repeats }, hashOnce)).size;
}

const models = Array.from({ length: modelCount }, (_, index) => drawModel(index));
const phases = models.map(phaseOf);
const oneEach = models.map(() => 1);

describe('ordered sums on a GPU', () => {
  test('twenty random models give deterministic gradients as whole graphs', () => {
    const counts = models.map((model, index) =>
      countResults(() => phases[index]!(inputsOf(model)).gradient),
    );
    assert.deepEqual(counts, oneEach);
  });

  test('staged graphs give the same gradients as whole graphs', () => {
    const counts = models.map((model, index) => {
      const phase = phases[index]!;
      const stages = phase.inStages!(inputsOf(model), { cut: 'none' });
      let calls = 0;
      return countResults(() => {
        if ((calls += 1) === 1) return phase(inputsOf(model)).gradient;
        const pass = stages.begin(inputsOf(model));
        const [gradient] = pass.next();
        pass.close();
        return gradient!;
      });
    });
    assert.deepEqual(counts, oneEach);
  });

  test('evaluations give the same sums as eager execution', () => {
    const counts = models.map((model) => {
      const eager = ({ weights, inputs }: PhaseInputs) =>
        model.forward([...weights['net']!], inputs);
      const { run } = backend.accelerator!.compile!((inputs) => {
        const [sum, loss] = eager(inputs);
        return [tf.neg(sum), loss];
      });
      let calls = 0;
      return countResults(() =>
        (calls += 1) === 1 ? tf.neg(eager(inputsOf(model))[0]) : run(inputsOf(model))[0]!,
      );
    });
    assert.deepEqual(counts, oneEach);
  });

  test('a sum begins with its first term, whichever is free', () => {
    // Only the last term is free, so TensorFlow would begin with it, and give 1.
    const phase = backend.compile(({ inputs: { x, y, z } }) => {
      const gradient = tf.addN([x!, y!, tf.abs(z!)]);
      return { gradient, loss: tf.sum(gradient), metrics: {} };
    });
    const [x, y, z] = [1, -(2 ** 30), 2 ** 30].map((value) => tf.tensor([value, value]));
    assert.equal(phase({ weights: {}, inputs: { x: x!, y: y!, z: z! } }).gradient.dataSync()[0], 0);
  });
});
