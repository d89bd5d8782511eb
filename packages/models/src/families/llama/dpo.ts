/**
 * Direct Preference Optimization (Rafailov et al. 2023), with LoRA: the chosen answer of each pair
 * becomes likelier than the rejected one, compared with a reference. That is the model of
 * `--init-from`: a base, or a run or an adapter on one.
 */
import { defineRecipe, type Recipe, type Tensor, type Tf } from '@lockstep/shared';
import { adaptLlama } from './adapt-llama.ts';
import { llama, noModel } from './llama.ts';
import { llamaNeeds } from './needs.ts';

/**
 * Rows of packed pairs. `answers` says for each target whose it is: 2k for the chosen answer of
 * pair k, and 2k + 1 for the rejected one.
 */
type Pairs = Record<
  'tokens' | 'positions' | 'segments' | 'prompts' | 'indices' | 'targets' | 'mask' | 'answers',
  Tensor
>;

/**
 * The means over the pairs of a batch, and their number. `gains`: by how much the log-probability
 * of each target exceeds the reference's. An answer's reward is beta times the sum of its gains,
 * and a pair's margin is the chosen answer's reward less the rejected one's.
 */
function preferences(
  tf: Tf,
  gains: Tensor,
  { answers, mask }: Pick<Pairs, 'answers' | 'mask'>,
  beta: number,
) {
  const [rows, predictions] = mask.shape as [number, number];
  const numbers = tf.range(0, 2 * Math.ceil(predictions / 2));
  const oneHot = tf.cast(
    tf.equal(tf.expandDims(tf.cast(answers, 'float32'), 2), numbers),
    'float32',
  );
  /** The sums over each answer's targets, for the chosen answers and for the rejected ones. */
  const sumsOf = (values: Tensor) =>
    tf.unstack(
      tf.reshape(tf.matMul(tf.reshape(values, [rows, 1, predictions]), oneHot), [-1, 2]),
      1,
    );
  const [chosen, rejected] = sumsOf(gains);
  const margins = tf.mul(tf.sub(chosen!, rejected!), beta);
  const isPair = tf.minimum(sumsOf(tf.cast(mask, 'float32'))[0]!, 1);
  const count = tf.sum(isPair);
  const meanOf = (values: Tensor) => tf.div(tf.sum(tf.mul(values, isPair)), tf.maximum(count, 1));
  const accuracy = meanOf(tf.cast(tf.greater(margins, 0), 'float32'));
  return { loss: meanOf(tf.softplus(tf.neg(margins))), margin: meanOf(margins), accuracy, count };
}

export const dpo = defineRecipe(
  (args) => {
    const { base, settings } = args;
    if (!(settings.beta > 0))
      throw new Error(`beta must be a number above 0, not ${settings.beta}`);
    const model = adaptLlama(base?.config ?? noModel, {
      ...settings,
      hasReference: true,
      recompute: settings.recompute === 'true',
    });
    // Rows, their batches and what is generated are those of supervised fine-tuning.
    const supervised = llama({
      ...args,
      data: { indices: args.data.label, ...args.data },
      settings: { ...settings, lora: true },
    });
    const { segments, indices } = supervised.data!;
    const data = { ...supervised.data, prompts: segments!, answers: indices! };
    const inputs = Object.keys(data);
    const measure = (context: { readonly tf: Tf; readonly networks: object }) => {
      const { tf } = context;
      const batch = context as unknown as Pairs;
      // As one operation, so that nothing of the reference's pass is kept for a gradient.
      const ofReference = tf.customGrad(() => ({
        value: model.reference(context).logProbabilities(batch),
        gradFunc: () => [],
      }))(batch.mask);
      return preferences(
        tf,
        tf.sub(model.decoder(context).logProbabilities(batch), ofReference),
        batch,
        settings.beta,
      );
    };
    const optimizer = supervised.optimizers['adapter']!;
    const recipe: Recipe = {
      ...supervised,
      name: 'dpo',
      data,
      networks: { adapter: model.network },
      phases: [
        {
          name: 'prefer',
          updates: 'adapter',
          inputs,
          loss(context) {
            const { loss, count } = measure(context);
            return { loss, weight: count };
          },
        },
      ],
      evaluations: [
        {
          name: 'test',
          inputs,
          metrics(context) {
            const { loss, margin, accuracy } = measure(context);
            return { loss, margin, accuracy };
          },
          weight(context) {
            const batch = context as unknown as Pairs;
            return preferences(context.tf, context.tf.cast(batch.mask, 'float32'), batch, 1).count;
          },
        },
      ],
      // At the rate of supervised fine-tuning, both answers soon become unlikely.
      optimizers: { adapter: { ...optimizer, learningRate: optimizer.learningRate / 10 } },
    };
    return recipe;
  },
  // `beta`: higher keeps the model closer to its reference. The others are those of the recipe
  // llama.
  {
    beta: 0.1,
    rank: 8,
    alpha: 16,
    modules: 'all',
    tokens: 'auto',
    bits: 16,
    context: 0,
    recompute: 'auto',
  },
  {
    ...llamaNeeds,
    packedRows: (args) => ({ ...llamaNeeds.packedRows!(args), hasPairs: true }),
    untrainedTokens: 'tokens',
  },
);
