/**
 * The recipe `dpo`, on packed pairs, against TRL's DPOTrainer on padded ones
 * (`test/fixtures/dpo.py`).
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { elementCount, mnistArguments, type Tensor } from '@lockstep/shared';
import { fieldsOfRow, pack, type PackedField } from '../../packages/data/src/chats/packing.ts';
import { adaptLlama } from '../../packages/models/src/families/llama/adapt-llama.ts';
import { adapterWeights } from '../../packages/models/src/families/llama/adapter.ts';
import { dpo } from '../../packages/models/src/families/llama/dpo.ts';
import { llamaWeights } from '../../packages/models/src/families/llama/weights.ts';
import { wasm } from '../support/numerics.ts';

const fixture = (name: string): unknown =>
  JSON.parse(readFileSync(new URL(`../fixtures/${name}.json`, import.meta.url), 'utf8'));
const models = fixture('llama') as Record<string, { config: Record<string, unknown> }>;
const { beta, pairs, cases } = fixture('dpo') as {
  beta: number;
  pairs: [prompt: number[], chosen: number[], rejected: number[]][];
  cases: {
    title: string;
    hasAdapter: boolean;
    tokens: number[] | null;
    loss: number;
    margin: number;
    accuracy: number;
    gradients: number[];
  }[];
};
const { tf } = await wasm();

function noise(name: string, shape: readonly number[], mean: number): Tensor {
  const start = Buffer.from(name).reduce((sum, byte) => sum + byte, 0);
  const values = Array.from(
    { length: elementCount(shape) },
    (_, index) => mean + 0.3 * Math.sin(start + index * index * 0.37),
  );
  return tf.tensor(values, [...shape]);
}

function packedPairs(): Record<string, Tensor> {
  const sequenceOf = (prompt: number[], answer: number[]) => ({
    tokens: Int32Array.from([...prompt, ...answer]),
    counts: Uint8Array.from([...prompt.map(() => 0), ...answer.map(() => 1)]),
  });
  const size = { length: 24, predictions: 17 };
  const { rows, shared } = pack(
    pairs.map(([prompt, chosen, rejected]) => ({
      ...sequenceOf(prompt, chosen),
      rejected: sequenceOf(prompt, rejected),
    })),
    size,
  );
  assert.deepEqual([rows.length, shared], [2, 2]);
  const all = rows.map((row) => fieldsOfRow(row, shared, size, false));
  return Object.fromEntries(
    Object.keys(all[0]!).map((name) => [
      name,
      tf.tensor(
        all.map((row) => [...row[name as PackedField]]),
        undefined,
        'int32',
      ),
    ]),
  );
}

for (const { title, hasAdapter, tokens, ...wanted } of cases)
  test(`DPO matches TRL for ${title} against ${hasAdapter ? 'an earlier adapter' : 'the base'}${tokens ? ', with rows of tokens' : ''}`, () =>
    tf.tidy(() => {
      const settings = {
        ...dpo.settings,
        beta,
        rank: 2,
        alpha: 6,
        tokens: tokens?.join() ?? 'none',
      };
      const recipe = dpo({ ...mnistArguments({}), base: models[title]!, settings });
      const { config, adapter } = adaptLlama(models[title]!.config, {
        ...settings,
        recompute: false,
      });
      const frozen = new Map(
        llamaWeights(config).map(({ name, shape }) => [
          name,
          noise(name, shape, name.endsWith('norm.weight') ? 1 : 0),
        ]),
      );
      const base = {
        linear: (x: Tensor, name: string) => tf.matMul(x, frozen.get(name)!, false, true),
        linearTransposed: (dy: Tensor, name: string) => tf.matMul(dy, frozen.get(name)!),
        embedding: (ids: Tensor, name: string) => tf.gather(frozen.get(name)!, ids),
        weight: (name: string) => frozen.get(name)!,
      };
      const listed = adapterWeights(config, adapter).toSorted((left, right) =>
        left.name < right.name ? -1 : 1,
      );
      const named = (layer: string, tensors: Tensor[]) =>
        Object.fromEntries(listed.map(({ name }, index) => [`${layer}/${name}`, tensors[index]!]));
      const before = listed.map(({ name, shape }) =>
        hasAdapter ? noise(`${name} before`, shape, 0) : tf.zeros([...shape]),
      );
      const trained = listed.map(({ name, shape }) => noise(name, shape, 0));
      const batch = packedPairs();
      const contextOf = (weights: Tensor[]) =>
        ({
          tf,
          ...batch,
          networks: {
            base,
            adapter: {
              weights: named('adapter', weights),
              frozenWeights: named('reference', before),
            },
          },
        }) as never;

      const { value, grads } = tf.valueAndGrads(
        (...weights) => (recipe.phases[0]!.loss(contextOf(weights)) as { loss: Tensor }).loss,
      )(trained);
      const [{ metrics, weight }] = recipe.evaluations as [
        NonNullable<typeof recipe.evaluations>[number],
      ];
      const { loss, margin, accuracy } = metrics(contextOf(trained));
      const products = listed.map(({ name, shape }, index) =>
        tf.sum(tf.mul(grads[index]!, noise(name, shape, 0.1))),
      );
      const found = tf
        .stack([weight!(contextOf(trained)), value, loss!, margin!, accuracy!, ...products])
        .dataSync();
      const expected = [
        pairs.length,
        wanted.loss,
        wanted.loss,
        wanted.margin,
        wanted.accuracy,
        ...wanted.gradients,
      ];
      assert.equal(found.length, expected.length);
      for (const [index, each] of expected.entries())
        assert.ok(
          Math.abs(found[index]! - each) < 3e-5,
          `element ${index} is ${found[index]}, not ${each}`,
        );
    }));
