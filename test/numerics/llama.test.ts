/**
 * The Llama family against transformers and PEFT (`test/fixtures/llama.py`), and its shortcuts
 * against the plain computation.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { describe, test } from 'node:test';
import { elementCount, type Tensor } from '@lockstep/shared';
import { type Adapter, adapterWeights } from '../../packages/models/src/families/llama/adapter.ts';
import { parseLlamaConfig } from '../../packages/models/src/families/llama/config.ts';
import { createDecoder, type Decoder } from '../../packages/models/src/families/llama/decoder.ts';
import {
  fusedModules,
  linearModules,
  llamaWeights,
} from '../../packages/models/src/families/llama/weights.ts';
import { wasm } from '../support/numerics.ts';

type Measured = { logits: number[]; loss: number; gradients: number[] };
const reference = JSON.parse(
  readFileSync(new URL('../fixtures/llama.json', import.meta.url), 'utf8'),
) as Record<string, { config: object; full: Measured; lora: Measured }>;
const { tf } = await wasm();
const lora: Adapter = {
  lora: true,
  rank: 2,
  alpha: 6,
  modules: [...linearModules, ...fusedModules],
};
const text = Array.from({ length: 13 }, (_, index) => (7 * index * index + 3 * index + 1) % 40);
const ints = (...rows: number[][]) => tf.tensor(rows, undefined, 'int32');
const ones = (count: number) => Array.from({ length: count }, () => 1);
const whole = () => ({
  tokens: ints(text.slice(0, -1)),
  targets: ints(text.slice(1)),
  mask: ints(ones(12)),
});

function noise(name: string, shape: readonly number[], mean: number): Tensor {
  const start = Buffer.from(name).reduce((sum, byte) => sum + byte, 0);
  const values = Array.from(
    { length: elementCount(shape) },
    (_, index) => mean + 0.3 * Math.sin(start + index * index * 0.37),
  );
  return tf.tensor(values, [...shape]);
}

function modelOf(title: string, adapter: Adapter, recompute = false) {
  const config = parseLlamaConfig(reference[title]!.config, title);
  const base = new Map(
    llamaWeights(config).map(({ name, shape }) => [
      name,
      noise(name, shape, name.endsWith('norm.weight') ? 1 : 0),
    ]),
  );
  const frozen = {
    linear: (x: Tensor, name: string) => tf.matMul(x, base.get(name)!, false, true),
    linearTransposed: (dy: Tensor, name: string) => tf.matMul(dy, base.get(name)!),
    embedding: (ids: Tensor, name: string) => tf.gather(base.get(name)!, ids),
    weight: (name: string) => base.get(name)!,
  };
  const listed = adapterWeights(config, adapter).toSorted((left, right) =>
    left.name < right.name ? -1 : 1,
  );
  const weights = listed.map(({ name, shape }) =>
    adapter.lora ? noise(name, shape, 0) : tf.zeros([...shape]),
  );
  const decoderOf = (tensors: Tensor[]) =>
    createDecoder(
      tf,
      { config, adapter, recompute },
      frozen,
      Object.fromEntries(listed.map(({ name }, index) => [name, tensors[index]!])),
    );
  const differentiate = (lossOf: (decoder: Decoder) => Tensor) =>
    tf.valueAndGrads((...all) => lossOf(decoderOf(all)))(weights);
  return { config, listed, decoder: decoderOf(weights), differentiate };
}

function assertClose(found: ArrayLike<number>, wanted: ArrayLike<number>) {
  assert.equal(found.length, wanted.length);
  for (let index = 0; index < wanted.length; index += 1)
    assert.ok(
      Math.abs(found[index]! - wanted[index]!) < 3e-5,
      `element ${index} is ${found[index]}, not ${wanted[index]}`,
    );
}

const flat = (tensors: Tensor[]) =>
  tf.concat(tensors.map((each) => tf.reshape(each, [-1]))).dataSync();

describe('Llama numerics', () => {
  for (const [title, wanted] of Object.entries(reference))
    for (const kind of ['lora', 'full'] as const)
      test(`${title}, ${kind}: logits, loss and gradients match transformers`, () =>
        tf.tidy(() => {
          const { listed, decoder, differentiate } = modelOf(
            title,
            kind === 'lora' ? lora : { lora: false },
          );
          assertClose(
            tf.slice(decoder.logits(whole()), [0, 11, 0], [1, 1, 8]).dataSync(),
            wanted[kind].logits,
          );
          const { value, grads } = differentiate((each) => each.loss(whole()).loss);
          assertClose(
            [value.dataSync()[0]!, decoder.metrics(whole()).loss.dataSync()[0]!],
            [wanted[kind].loss, wanted[kind].loss],
          );
          const products = listed.map(({ name, shape }, index) =>
            tf.sum(tf.mul(grads[index]!, noise(name.replace('.delta', ''), shape, 0.1))),
          );
          assertClose(tf.stack(products).dataSync(), wanted[kind].gradients);
        }));

  test('activation checkpointing gives bit-identical results', () =>
    tf.tidy(() => {
      const [kept, again] = [false, true].map((recompute) =>
        modelOf('Qwen 3', lora, recompute).differentiate((each) => each.loss(whole()).loss),
      );
      assert.deepEqual(flat(again!.grads), flat(kept!.grads));
    }));

  for (const title of ['Llama 3', 'Mistral', 'Ministral 3', 'Gemma 3']) {
    test(`${title}: packed sequences with a shared prefix match separate ones`, () =>
      tf.tidy(() => {
        const { differentiate } = modelOf(title, {
          ...lora,
          modules: ['v_proj', 'k_proj', 'up_proj'],
        });
        const separate = differentiate(
          (each) =>
            each.loss({
              tokens: ints([1, 2, 3, 4, 5, 6], [1, 2, 7, 8, 9, 0]),
              targets: ints([0, 0, 0, 5, 6, 11], [0, 0, 0, 0, 12, 0]),
              mask: ints([0, 0, 0, 1, 1, 1], [0, 0, 0, 0, 1, 0]),
            }).loss,
        );
        const packed = differentiate(
          (each) =>
            each.loss({
              tokens: ints([1, 2, 3, 4, 5, 6, 7, 8, 9, 0]),
              positions: ints([0, 1, 2, 3, 4, 5, 2, 3, 4, 0]),
              segments: ints([0, 0, 1, 1, 1, 1, 2, 2, 2, 0]),
              indices: ints([3, 4, 5, 8, 0]),
              targets: ints([5, 6, 11, 12, 0]),
              mask: ints([1, 1, 1, 1, 0]),
            }).loss,
        );
        assertClose(
          flat([packed.value, ...packed.grads]),
          flat([separate.value, ...separate.grads]),
        );
      }));

    test(`${title}: decoding with the KV cache matches the logits of whole sequences`, () =>
      tf.tidy(() => {
        const { config, decoder } = modelOf(title, lora);
        const all = decoder.logits(whole());
        const at = (...positions: number[]) =>
          flat(positions.map((position) => tf.slice(all, [0, position, 0], [1, 1, -1])));
        const empty = Array.from({ length: 2 * config.layers }, () =>
          tf.zeros([2, config.keyValueHeads, 9, config.headSize]),
        );
        const prompts = ints(text.slice(0, 6), [0, 0, ...text.slice(0, 4)]);
        const first = decoder.step(prompts, ints([0, 1, 2, 3, 4, 5], [-1, -1, 0, 1, 2, 3]), empty);
        assertClose(first.logits.dataSync(), at(5, 3));
        assertClose(
          decoder.step(ints([text[6]!], [text[4]!]), ints([6], [4]), first.cache).logits.dataSync(),
          at(6, 4),
        );
      }));
  }
});
