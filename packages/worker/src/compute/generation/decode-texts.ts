/** Runs a recipe's `generate.decode` on a worker: as a graph or a recording, and beside the base model. */
import type { Tensor } from '@lockstep/shared';
import type { PhaseInputs } from '@lockstep/tensorflow';
import { decodeAll, decodeStep, promptTokensAtOnce } from '@lockstep/models/core';
import { inferencePass } from '../../networks/pass.ts';
import type { Compute } from '../compute-interface.ts';
import type { ComputeContext } from '../compute-context.ts';
import { applyAll, type WeightsByNetwork } from '../recipe/recipe-functions.ts';
import { textJobOf } from './generate.ts';

type Step = (given: PhaseInputs) => readonly Tensor[];

/**
 * Creates the function that generates texts, as tokens [texts, length] without the prompts. Texts
 * that end early are filled up with `end`.
 */
export function createDecode(context: ComputeContext): Compute['generate'] {
  const { backend, recipe, networks, held, run } = context;
  /** The texts of the base model, which never change. */
  let ofBase: { readonly request: string; readonly tokens: Float32Array } | undefined;
  return (job) =>
    held.run('generate', job.averages, async (weights) => {
      const eager: Step = (given) =>
        decodeStep(
          backend.tf,
          recipe,
          applyAll(networks, given.weights, inferencePass),
          given.inputs,
        );
      const compiled = (backend.accelerator?.compile ?? backend.graphs?.replay)?.(eager);
      const token = compiled?.run ?? eager;
      // Prompts are read once. Only a long piece is worth recording, where that makes it faster.
      const prompt: Step = (given) => {
        const isLong = given.inputs['tokens']!.shape[1] === promptTokensAtOnce;
        return (isLong && backend.jit !== undefined ? token : eager)(given);
      };
      const generate = (used: WeightsByNetwork, count: number): Promise<Float32Array> =>
        decodeAll(backend.tf, recipe, textJobOf({ ...job, count }, run.seed, true), {
          prompt: (inputs) => prompt({ weights: used, inputs }),
          token: (inputs) => token({ weights: used, inputs }),
        });
      const zeros: Record<string, Tensor[]> = {};
      try {
        if (job.writing!.withBase !== true) return await generate(weights, job.count);
        const trained = await generate(weights, job.count / 2);
        const request = JSON.stringify([job.count, job.sampleSeed, job.writing]);
        if (ofBase?.request !== request) {
          for (const name of Object.keys(recipe.networks))
            zeros[name] = weights[name]!.map(({ shape }) => backend.tf.zeros(shape));
          ofBase = { request, tokens: await generate({ ...weights, ...zeros }, job.count / 2) };
        }
        return Float32Array.from([...trained, ...ofBase.tokens]);
      } finally {
        compiled?.close();
        backend.tf.dispose(zeros);
      }
    });
}
