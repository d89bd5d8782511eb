import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { parseLlamaConfig } from './config.ts';
import { tinyConfig } from './testing.ts';
import { languageWeightName, llamaWeights, parameterCount } from './weights.ts';

const parse = (changes: object) => parseLlamaConfig({ ...tinyConfig, ...changes }, 'hf:a/b');

describe('Llama config', () => {
  test('yields the parameter counts of SmolLM2-135M and Qwen2.5-0.5B', () => {
    const sizes = (
      vocab_size: number,
      hidden_size: number,
      intermediate_size: number,
      layers: number,
      heads: number,
      keys: number,
    ) => ({
      vocab_size,
      hidden_size,
      intermediate_size,
      num_hidden_layers: layers,
      num_attention_heads: heads,
      num_key_value_heads: keys,
      head_dim: undefined,
    });
    assert.equal(
      parameterCount(llamaWeights(parse(sizes(49_152, 576, 1536, 30, 9, 3)))),
      134_515_008,
    );
    assert.equal(
      parameterCount(
        llamaWeights(parse({ model_type: 'qwen2', ...sizes(151_936, 896, 4864, 24, 14, 2) })),
      ),
      494_032_768,
    );
  });

  test('RoPE is read as transformers 4 and 5 write it', () => {
    const older = parse({ rope_theta: 5e5, rope_scaling: { type: 'linear', factor: 2 } });
    assert.deepEqual(
      parse({
        rope_theta: undefined,
        rope_parameters: { rope_type: 'linear', factor: 2, rope_theta: 5e5 },
      }),
      older,
    );
    assert.deepEqual([older.ropeTheta, older.ropeScaling], [5e5, { type: 'linear', factor: 2 }]);
  });

  test('applies a sliding window for Mistral, but not where Qwen only declares one', () => {
    assert.equal(parse({ model_type: 'mistral', sliding_window: 9 }).slidingWindow, 9);
    assert.equal(parse({ model_type: 'mistral', sliding_window: null }).slidingWindow, undefined);
    assert.equal(
      parse({ model_type: 'qwen2', sliding_window: 9, use_sliding_window: false }).slidingWindow,
      undefined,
    );
  });

  test('fills in defaults for the sparse config of Gemma 3 4B', () => {
    const sizes = { hidden_size: 2560, intermediate_size: 10_240, num_hidden_layers: 34 };
    const text = {
      model_type: 'gemma3_text',
      ...sizes,
      rope_scaling: { rope_type: 'linear', factor: 8 },
      sliding_window: 1024,
    };
    const config = parseLlamaConfig(
      {
        model_type: 'gemma3',
        architectures: ['Gemma3ForConditionalGeneration'],
        text_config: text,
      },
      '',
    );
    assert.equal(parameterCount(llamaWeights(config)), 3_880_263_168);
    assert.deepEqual(
      [config.ropeTheta, config.ropeScaling, config.slidingWindow],
      [1e6, { type: 'linear', factor: 8 }, undefined],
    );
    assert.deepEqual(config.otherBlocks?.positions, {
      ropeTheta: 10_000,
      ropeScaling: undefined,
      slidingWindow: 1024,
    });
    assert.deepEqual(config.otherBlocks.blocks.slice(0, 7), [0, 1, 2, 3, 4, 6, 7]);
  });

  test("unties a multimodal model's embeddings if either config level says so", () => {
    const isTied = (outer: boolean | undefined, inner: boolean | undefined): boolean => {
      const text = { ...tinyConfig, model_type: 'ministral3', tie_word_embeddings: inner };
      return parseLlamaConfig(
        { model_type: 'mistral3', tie_word_embeddings: outer, text_config: text },
        '',
      ).tiedEmbeddings;
    };
    assert.deepEqual([isTied(undefined, true), isTied(true, undefined)], [true, true]);
    assert.deepEqual(
      [isTied(true, false), isTied(false, true), isTied(undefined, undefined)],
      [false, false, false],
    );
  });

  test('the weights of a language model are found under each prefix that transformers has given them', () => {
    for (const prefix of [
      'model.',
      'language_model.model.',
      'model.language_model.',
      'language_model.',
    ])
      assert.equal(languageWeightName(`${prefix}norm.weight`), 'model.norm.weight');
    for (const prefix of ['', 'language_model.'])
      assert.equal(languageWeightName(`${prefix}lm_head.weight`), 'lm_head.weight');
    for (const part of ['vision_tower', 'model.multi_modal_projector'])
      assert.equal(languageWeightName(`${part}.norm.weight`), undefined);
  });

  test('limits Phi with LongRoPE to its short-factor context', () => {
    const scaling = { type: 'longrope', short_factor: [1, 1, 1, 2], long_factor: [2, 3, 4, 5] };
    const config = parse({
      model_type: 'phi3',
      original_max_position_embeddings: 64,
      rope_scaling: scaling,
    });
    assert.deepEqual([config.maxPositions, config.ropeScaling?.factor], [64, 8]);
  });

  for (const [changes, message] of [
    [{ model_type: 'gemma2' }, /model_type "gemma2"/],
    [{ hidden_act: 'gelu' }, /hidden_act "gelu"/],
    [{ attention_dropout: 0.1 }, /attention_dropout 0.1/],
    [{ model_type: 'qwen2', use_sliding_window: true }, /use_sliding_window true/],
    [{ rope_scaling: { rope_type: 'dynamic' } }, /rope_type "dynamic"/],
    [{ rope_scaling: { type: 'yarn', factor: 2, truncate: false } }, /truncate false/],
    [{ partial_rotary_factor: 0.5 }, /partial_rotary_factor 0.5/],
    [{ model_type: 'gemma3n_text' }, /model_type "gemma3n_text"/],
    [{ model_type: 'mistral3', text_config: { model_type: 'mistral4' } }, /model_type "mistral4"/],
    [{ model_type: 'gemma3_text', final_logit_softcapping: 30 }, /final_logit_softcapping 30/],
    [
      { model_type: 'gemma3_text', use_bidirectional_attention: true },
      /use_bidirectional_attention true/,
    ],
    [
      { model_type: 'gemma3_text', layer_types: ['full_attention', 'chunked_attention'] },
      /invalid layer_types: expected/,
    ],
    [
      { model_type: 'smollm3', no_rope_layers: [1] },
      /invalid no_rope_layers: expected 1 or 0 for each of its 2 layers/,
    ],
    [{ model_type: 'phi3', resid_pdrop: 0.1 }, /resid_pdrop 0.1/],
    [
      { model_type: 'phi3', rope_scaling: { type: 'su', short_factor: [1] } },
      /short_factor is not a list of 4 numbers/,
    ],
    [{ quantization_config: { bits: 4 } }, /quantized/],
    [{ architectures: ['LlamaForSequenceClassification'] }, /LlamaForSequenceClassification/],
    [{ hidden_size: undefined }, /has no hidden_size/],
    [{ num_hidden_layers: '2' }, /num_hidden_layers "2"/],
    [{ num_key_value_heads: 3 }, /not a multiple/],
  ] as const)
    test(`rejects ${JSON.stringify(changes)}, naming the setting`, () =>
      assert.throws(() => parse(changes), { code: 'init-invalid', message }));
});
