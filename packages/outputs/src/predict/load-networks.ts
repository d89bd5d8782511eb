/**
 * The networks and bases of a trained run, in this process, as the functions of its recipe get them
 * outside of training.
 */
import { plainBase, readBaseWeights } from '@lockstep/models';
import type { Apply, Base, BaseSpec, LayersModel, Tensor, Tf } from '@lockstep/shared';
import { loadExported } from './load-model.ts';
import type { StoredRun } from '../common/stored-run.ts';

export interface LoadedNetworks {
  readonly networks: Readonly<Record<string, Apply | Base>>;
  /** The networks, without the bases. */
  readonly models: ReadonlyMap<string, LayersModel>;
  readonly dispose: () => void;
}

/** Takes averaged weights where a network has them. Throws `recipe-invalid` and `init-invalid`. */
export async function loadNetworks(
  tf: Tf,
  { recipe, settings, layersModels }: StoredRun,
): Promise<LoadedNetworks> {
  const models = new Map<string, LayersModel>();
  for (const name of Object.keys(recipe.networks)) {
    const encode = layersModels.get(`${name}-average`) ?? layersModels.get(name)!;
    models.set(name, await loadExported(tf, name, encode()));
  }
  const specs: Readonly<Record<string, BaseSpec>> = recipe.bases ?? {};
  const bases = new Map<string, ReturnType<typeof plainBase>>();
  for (const [name, base] of Object.entries(settings.bases ?? {}))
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
