/**
 * The networks and bases of a trained run, in this process, as the functions of its recipe get them
 * outside of training.
 */
import {
  applyOf,
  disposeModel,
  loadOnDemand,
  type NetworkBuilder,
  plainBase,
  readBaseWeights,
  whereIn,
} from '@lockstep/models/core';
import {
  type Apply,
  type Base,
  type BaseSpec,
  invalidRecipe,
  type LayersModel,
  LockstepError,
  type Tensor,
  type Tf,
} from '@lockstep/shared';
import { compileInference, type Inference, prepareInference } from '@lockstep/tensorflow';
import { modelFrom } from './load-model.ts';
import type { StoredRun } from '../common/stored-run.ts';

export type Networks = Readonly<Record<string, Apply | Base>>;

export interface LoadedNetworks {
  /**
   * Calls `use`, again after each network or base that it makes load. Throws `recipe-invalid` and
   * `init-invalid`.
   */
  readonly withNetworks: <Result>(use: (networks: Networks) => Result) => Promise<Result>;
  /**
   * As `compileInference`, for a function of the networks. Call the result within `withNetworks`.
   * `dispose` frees its code.
   */
  readonly compile: (
    compute: (networks: Networks, inputs: Parameters<Inference['run']>[0]) => readonly Tensor[],
  ) => Inference['run'];
  /** The networks that have been loaded so far, without the bases. */
  readonly models: ReadonlyMap<string, LayersModel>;
  readonly dispose: () => void;
}

/** Takes averaged weights where a network has them. `prepare` is called with each that is built. */
export function openNetworks(
  tf: Tf,
  run: StoredRun,
  prepare?: (model: LayersModel) => void,
): LoadedNetworks {
  const { recipe, settings } = run;
  const specs: Readonly<Record<string, BaseSpec>> = recipe.bases ?? {};
  const baseNames = Object.keys(settings.bases ?? {}).filter(
    (name) => specs[name]?.onlyInTraining !== true,
  );
  const models = new Map<string, LayersModel>();
  const bases = new Map<string, ReturnType<typeof plainBase>>();
  /** What the networks' functions have made beside weights, such as constants for their layers. */
  const made: Tensor[] = [];
  async function load(name: string): Promise<Apply | Base> {
    await prepareInference(tf);
    if (baseNames.includes(name)) {
      const weights = await readBaseWeights(name, settings.bases![name]!, specs[name]);
      return bases.set(name, plainBase(tf, weights)).get(name)!;
    }
    models.set(name, await buildNetwork(tf, run, name, made));
    prepare?.(models.get(name)!);
    return applyOf(tf, models.get(name)!);
  }
  const onDemand = loadOnDemand([...Object.keys(recipe.networks), ...baseNames], load);
  let networks: Networks;
  const compiled: Inference[] = [];
  const listWeights = (): Tensor[] => [
    ...[...models.values()].flatMap(({ weights }) => weights.map((weight) => weight.read())),
    ...[...bases.values()].flatMap(({ shapes, weight }) => Object.keys(shapes).map(weight)),
  ];
  return {
    withNetworks: (use) => onDemand((all) => use((networks = all))),
    compile(compute) {
      const inference = compileInference(tf, (inputs) => compute(networks, inputs), listWeights, {
        mayMixSamples: run.recipeFile !== undefined,
      });
      compiled.push(inference);
      return inference.run;
    },
    models,
    dispose() {
      for (const each of [...compiled, ...bases.values()]) each.dispose();
      for (const model of models.values()) disposeModel(model);
      tf.dispose(made);
    },
  };
}

async function buildNetwork(
  tf: Tf,
  { recipe, recipeFile, layersModels }: StoredRun,
  name: string,
  made: Tensor[],
): Promise<LayersModel> {
  const files = (layersModels.get(`${name}-average`) ?? layersModels.get(name)!)();
  const builds: Tensor[][] = [];
  const build: NetworkBuilder = (given) =>
    notingTensors(tf, builds, () => recipe.networks[name]!(given));
  try {
    const model = await modelFrom(tf, async (file) => files.get(file)!, build);
    // A recipe's file may make a constant only once, and keep it for the next model too.
    const isAlwaysMade = recipeFile === undefined || builds[0]!.length === builds[1]?.length;
    for (const tensor of builds.slice(isAlwaysMade ? 0 : 1).flat()) made.push(tensor);
    return model;
  } catch (cause) {
    if (cause instanceof LockstepError) throw cause;
    const why = (cause instanceof Error ? cause.message : String(cause)).replace(/\.$/, '');
    throw invalidRecipe(
      `Recipe '${recipe.name}', network '${name}' cannot be built again${whereIn(cause)}: ${why}. Its function must build the same network in every process.`,
      cause,
    );
  }
}

/** Appends to `lists` one of the tensors that `tf.tidy` would dispose. */
export function notingTensors<Result>(tf: Tf, lists: Tensor[][], run: () => Result): Result {
  const engine = tf.engine();
  engine.startScope();
  try {
    return run();
  } finally {
    lists.push(engine.state.activeScope.track.splice(0));
    engine.endScope();
  }
}
