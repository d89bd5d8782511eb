/**
 * The networks and bases of a trained run, in this process, as the functions of its recipe get them
 * outside of training.
 */
import { basename } from 'node:path';
import { plainBase, readBaseWeights } from '@lockstep/models';
import type { Apply, Base, BaseSpec, LayersModel, Tensor, Tf } from '@lockstep/shared';
import { filesOf } from '../../storage/run/model-export.ts';
import { exportsOf, trainedNetworks } from '../../storage/run/results.ts';
import { loadExported } from './load-model.ts';
import type { TrainedRun } from './trained-run.ts';

export interface LoadedNetworks {
  readonly networks: Readonly<Record<string, Apply | Base>>;
  /** The networks, without the bases. */
  readonly models: ReadonlyMap<string, LayersModel>;
  readonly dispose: () => void;
}

/** Takes averaged weights where a network has them. Throws `recipe-invalid` and `init-invalid`. */
export async function loadNetworks(
  tf: Tf,
  {
    prepared: {
      recipe,
      plan: { run },
    },
    checkpoint,
  }: TrainedRun,
): Promise<LoadedNetworks> {
  const exported = new Map(
    exportsOf({ modelPath: '' }, trainedNetworks(checkpoint)).map((each) => [
      basename(each.directory),
      each,
    ]),
  );
  const models = new Map<string, LayersModel>();
  for (const name of Object.keys(recipe.networks)) {
    const { manifest, weights, state } = exported.get(`${name}-average`) ?? exported.get(name)!;
    models.set(name, await loadExported(tf, name, filesOf(manifest, weights, state)));
  }
  const specs: Readonly<Record<string, BaseSpec>> = recipe.bases ?? {};
  const bases = new Map<string, ReturnType<typeof plainBase>>();
  for (const [name, base] of Object.entries(run.bases ?? {}))
    if (specs[name]?.onlyInTraining !== true)
      bases.set(name, plainBase(tf, await readBaseWeights(name, base, specs[name])));
  return {
    networks: {
      ...Object.fromEntries([...models].map(([name, model]) => [name, applyOf(model)])),
      ...Object.fromEntries(bases),
    },
    models,
    dispose: () => [...models.values(), ...bases.values()].forEach((each) => each.dispose()),
  };
}

function applyOf(model: LayersModel): Apply {
  const weights = Object.fromEntries(
    model.weights.map((weight) => [weight.originalName, weight.read()]),
  );
  const frozenWeights = Object.fromEntries(
    model.nonTrainableWeights.map((weight) => [weight.originalName, weight.read()]),
  );
  return Object.assign((...inputs: Tensor[]) => model.apply(inputs, { training: false }), {
    weights,
    frozenWeights,
  }) as unknown as Apply;
}
