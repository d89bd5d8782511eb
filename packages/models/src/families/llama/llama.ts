/**
 * Fine-tunes the model of `--init-from` on chats or text, with LoRA: a Llama, Qwen, Gemma, Phi,
 * Mistral or SmolLM.
 */
import { type DataSpec, defineRecipe, type Recipe } from '@lockstep/shared';
import { adaptLlama } from './adapt-llama.ts';
import { llamaNeeds } from './needs.ts';

/**
 * Stands in for a missing config.json, so that the recipe can be listed and copied. No real model's
 * weights fit it.
 */
export const noModel = {
  model_type: 'llama',
  vocab_size: 2,
  hidden_size: 2,
  intermediate_size: 2,
  num_hidden_layers: 1,
  num_attention_heads: 1,
};

const batchSize = 4;

export const llama = defineRecipe(
  ({ data, samples, base, settings }) => {
    const model = adaptLlama(base?.config ?? noModel, {
      ...settings,
      recompute: settings.recompute === 'true',
    });
    const { vocabSize, hiddenSize } = model.config;
    // A sample is a row of packed chats. Plain text has no indices, since each of its tokens has a
    // target.
    const isChat = 'indices' in data;
    const length = data['tokens']?.shape[0] ?? 1;
    const predictions = data['targets']?.shape[0] ?? length;
    const field = (size: number, classes: number): DataSpec => ({
      shape: [size],
      dtype: 'int32',
      classes,
    });
    const fields = {
      tokens: field(length, vocabSize),
      positions: field(length, length),
      segments: field(length, length + 1),
      ...(isChat ? { indices: field(predictions, length) } : {}),
      targets: field(predictions, vocabSize),
      mask: field(predictions, 2),
    };
    const inputs = Object.keys(fields);
    // Little data is repeated more often, for some twenty steps.
    const epochs = Math.min(20, Math.max(3, Math.ceil((20 * batchSize) / samples)));
    // Wider models need lower rates: 1e-3 for SmolLM2-135M, 1.5e-4 for Llama 3 8B. All weights need
    // a twentieth of that.
    const learningRate = Math.min(1e-3, 0.6 / hiddenSize) / (settings.lora ? 1 : 20);
    const warmupSteps = Math.min(10, Math.ceil((0.05 * epochs * samples) / batchSize));
    const onGpu = model.onGpu(samples, length);
    type Batch = Parameters<ReturnType<typeof model.decoder>['loss']>[0];
    const batchOf = (context: object): Batch => context as Batch;
    const recipe: Recipe = {
      name: 'llama',
      batchSize,
      epochs,
      ...(onGpu && { onGpu }),
      data: fields,
      inputs: {},
      bases: { base: model.base },
      networks: { adapter: model.network },
      phases: [
        {
          name: 'predict',
          updates: 'adapter',
          inputs,
          loss: (context) => model.decoder(context).loss(batchOf(context)),
        },
      ],
      evaluations: [
        {
          name: 'test',
          inputs,
          metrics: (context) => model.decoder(context).metrics(batchOf(context)),
          weight: (context) => context.tf.sum(context.tf.cast(batchOf(context).mask, 'float32')),
        },
      ],
      optimizers: {
        adapter: {
          kind: 'adam',
          learningRate,
          epsilon: 1e-8,
          clipNorm: 1,
          schedule: { kind: 'cosine', warmupSteps, to: 0.1 },
        },
      },
      generate: model.generate(isChat),
    };
    return recipe;
  },
  // `tokens`: those whose rows are trained too (auto: the template's, if the base has never trained
  // them).
  // `bits`: 8 or 4 quantizes the frozen base (QLoRA).
  // `context`: the tokens in a row (0: as the data needs). `recompute`: whether activations are
  // computed again, to save memory.
  {
    lora: true,
    rank: 8,
    alpha: 16,
    modules: 'all',
    tokens: 'auto',
    bits: 16,
    context: 0,
    recompute: 'auto',
  },
  { ...llamaNeeds, untrainedTokens: 'tokens' },
);
