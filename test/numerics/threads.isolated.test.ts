/**
 * Updating a network's weights with several threads gives the bits of one, wherever long flats are
 * cut and whichever threads take the parts.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  applySummedGradient,
  atOnce,
  type Constraint,
  inputRows,
  type Manifests,
  type OptimizerSpec,
  type Recipe,
  streams,
} from '@lockstep/shared';
import fc from 'fast-check';
import {
  createModel,
  savedModel,
} from '../../packages/coordinator/src/training/arithmetic/model.ts';
import { cutting } from '../../packages/shared/src/numbers/threads/testing.ts';

const optimizers = fc.constantFrom<OptimizerSpec>(
  { kind: 'adam', learningRate: 1e-2 },
  { kind: 'adamw', learningRate: 1e-2, weightDecay: 0.1 },
  { kind: 'rmsprop', learningRate: 1e-2 },
  { kind: 'rmsprop', learningRate: 1e-2, momentum: 0.9 },
  { kind: 'sgd', learningRate: 0.1 },
  { kind: 'sgd', learningRate: 0.1, momentum: 0.9 },
);
const clipping = fc.record(
  {
    clipNorm: fc.constant(3),
    clipValue: fc.constant(0.5),
    average: fc.constantFrom({ decay: 0.9 }, { decay: 0.9, warmup: true }),
  },
  { requiredKeys: [] },
);
const constraints = fc.constantFrom<Constraint | undefined>(
  undefined,
  { kind: 'non-negative' },
  { kind: 'norm', min: 0, max: 1, rate: 1, axis: 0 },
);

test('optimizers, clipping, averages and constraints are bit-identical for any thread count', () => {
  fc.assert(
    fc.property(
      optimizers,
      clipping,
      constraints,
      fc.integer({ min: 1, max: 9000 }),
      fc.infiniteStream(fc.boolean()),
      (optimizer, extras, constraint, rows, isOurs) => {
        const shape = [rows, 3];
        const parameter = {
          name: 'only/kernel',
          shape,
          offset: 0,
          initializer: { kind: 'normal', mean: 0, deviation: 1 },
        } as const;
        const length = rows * 3;
        const parameters = [constraint === undefined ? parameter : { ...parameter, constraint }];
        const manifests: Manifests = { only: { parameters, length, topology: {} } };
        const recipe = {
          networks: { only: () => undefined },
          optimizers: { only: { ...optimizer, ...extras } },
        } as unknown as Recipe;
        const models = [undefined, cutting(() => isOurs.next().value)].map((threads) => {
          const model = atOnce(createModel(recipe, manifests, 1));
          for (let step = 0; step < 3; step += 1) {
            const gradient = inputRows(
              { shape: [length], distribution: 'normal' },
              5,
              streams.inputs,
              step,
              0,
              1,
            );
            const options = threads === undefined ? { step } : { step, threads };
            assert.ok(atOnce(applySummedGradient([...model.values()], gradient, options)));
          }
          return savedModel(model);
        });
        assert.deepEqual(models[1], models[0]);
      },
    ),
    { numRuns: 60 },
  );
});
