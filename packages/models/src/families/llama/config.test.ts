import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseLlamaConfig } from './config.ts';
import { tinyConfig } from './testing.ts';
import { llamaWeights, parameterCount } from './weights.ts';

const parse = (changes: object) => parseLlamaConfig({ ...tinyConfig, ...changes }, 'hf:a/b');

test('the table of weights has as many parameters as SmolLM2-135M and Qwen2.5-0.5B', () => {
  const sizes = (vocab_size: number, hidden_size: number, intermediate_size: number, layers: number, heads: number, keys: number) => ({
    vocab_size,
    hidden_size,
    intermediate_size,
    num_hidden_layers: layers,
    num_attention_heads: heads,
    num_key_value_heads: keys,
    head_dim: undefined,
  });
  assert.equal(parameterCount(llamaWeights(parse(sizes(49_152, 576, 1536, 30, 9, 3)))), 134_515_008);
  assert.equal(parameterCount(llamaWeights(parse({ model_type: 'qwen2', ...sizes(151_936, 896, 4864, 24, 14, 2) }))), 494_032_768);
});

test('RoPE is read as transformers 4 and 5 write it', () => {
  const older = parse({ rope_theta: 5e5, rope_scaling: { type: 'linear', factor: 2 } });
  assert.deepEqual(parse({ rope_theta: undefined, rope_parameters: { rope_type: 'linear', factor: 2, rope_theta: 5e5 } }), older);
  assert.deepEqual([older.ropeTheta, older.ropeScaling], [5e5, { type: 'linear', factor: 2 }]);
});

test('a window applies to Mistral, and not to a Qwen that only names one', () => {
  assert.equal(parse({ model_type: 'mistral', sliding_window: 9 }).slidingWindow, 9);
  assert.equal(parse({ model_type: 'mistral', sliding_window: null }).slidingWindow, undefined);
  assert.equal(parse({ model_type: 'qwen2', sliding_window: 9, use_sliding_window: false }).slidingWindow, undefined);
});

for (const [changes, message] of [
  [{ model_type: 'gemma2' }, /model_type "gemma2"/],
  [{ hidden_act: 'gelu' }, /hidden_act "gelu"/],
  [{ attention_dropout: 0.1 }, /attention_dropout 0.1/],
  [{ model_type: 'qwen2', use_sliding_window: true }, /use_sliding_window true/],
  [{ rope_scaling: { rope_type: 'longrope' } }, /rope_type "longrope"/],
  [{ rope_scaling: { type: 'yarn', factor: 2, mscale: 1 } }, /mscale 1/],
  [{ quantization_config: { bits: 4 } }, /quantized/],
  [{ architectures: ['LlamaForSequenceClassification'] }, /LlamaForSequenceClassification/],
  [{ hidden_size: undefined }, /has no hidden_size/],
  [{ num_hidden_layers: '2' }, /num_hidden_layers "2"/],
  [{ num_key_value_heads: 3 }, /no multiple/],
] as const)
  test(`refuses ${JSON.stringify(changes)} by name`, () => assert.throws(() => parse(changes), { code: 'init-invalid', message }));
