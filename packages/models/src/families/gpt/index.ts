/** Transformers with the architecture of GPT-2. */
import { type Family, madeBy } from '../family.ts';
import { gpt } from './gpt.ts';

/**
 * Settings of `distilgpt2` and `gpt2`, for fine-tuning published weights, which allow a context of
 * up to 1024 tokens.
 */
const pretrained = {
  heads: 12,
  width: 768,
  context: 128,
  vocabulary: 50_257,
  batchSize: 8,
  epochs: 3,
  // A step sends half a gigabyte from GPU to GPU, which only a large batch pays for. Its fewer
  // updates need a higher rate.
  onGpu: { batchSize: 32, mostShards: 32, learningRate: 1e-4 },
  optimizer: { kind: 'adam', learningRate: 5e-5, clipNorm: 1 },
} as const;

const sizes = {
  // For a book of about a megabyte. On ten plays of Shakespeare, the loss after 2,000 steps is
  // 1.74; with batches of 12 and a rate of 1e-3, 1.93.
  gpt: {
    name: 'gpt',
    layers: 4,
    heads: 4,
    width: 128,
    context: 64,
    vocabulary: 256,
    batchSize: 32,
    epochs: 5,
    onGpu: { batchSize: 128, epochs: 20 },
    optimizer: {
      kind: 'adamw',
      learningRate: 2e-3,
      beta2: 0.99,
      weightDecay: 0.1,
      clipNorm: 1,
      schedule: { kind: 'cosine', warmupSteps: 100, steps: 2000, to: 0.1 },
    },
  },
  distilgpt2: { name: 'distilgpt2', layers: 6, ...pretrained },
  gpt2: { name: 'gpt2', layers: 12, ...pretrained },
} as const;

export const gpts: Family = madeBy('gpt', gpt, sizes);
