/**
 * Gives a trained model other settings, such as the guidance. No recipe says which of its settings
 * are for sampling: it is made again, and must declare the same training, and build the same networks.
 */
import { isDeepStrictEqual } from 'node:util';
import { mediumOf } from '@lockstep/data/media';
import { type LoadedRecipe, topologyOf } from '@lockstep/models/core';
import {
  LockstepError,
  type Needs,
  type Recipe,
  type RecipeArguments,
  type Settings,
  type Tensor,
  type Tf,
} from '@lockstep/shared';
import type { StoredRun } from '../common/stored-run.ts';
import { madeUpOutputs } from './load-model.ts';
import { notingTensors, openNetworks } from './load-networks.ts';

export interface ChangedModel {
  /** The model itself, if it has these settings already. */
  readonly model: StoredRun;
  /** Frees the constants that the recipe's function has made. */
  readonly dispose: () => void;
}

/** Throws `usage` for a setting that cannot change, and `recipe-invalid` for a value that the recipe refuses. */
export type ChangeSettings = (settings: Settings) => Promise<ChangedModel>;

/**
 * `servesMany`: a setting that has left the networks alone with values far apart is not checked
 * again, so that later requests build nothing.
 */
export function createSettingsChanger(tf: Tf, run: StoredRun, servesMany = false): ChangeSettings {
  const { given } = run.settings.recipe;
  const trained = given?.settings ?? {};
  /** The settings, by their `keyOf`, that have left the networks alone. */
  const harmless = new Set<string>();
  const keyOf = ([name, value]: Entry): string =>
    typeof value === 'number' ? name : `${name}=${value}`;
  let ownTraining: Promise<unknown> | undefined;
  let ownNetworks: Promise<unknown> | undefined;

  /** Calls `use` with the recipe for these settings. */
  async function trying<Result>(
    entries: readonly Entry[],
    use: (made: LoadedRecipe) => Result | Promise<Result>,
  ): Promise<Result> {
    const { made, dispose } = makeRecipe(tf, run, entries);
    try {
      return await use(made);
    } finally {
      dispose();
    }
  }
  const trainingWith = (entries: readonly Entry[]): Promise<unknown> =>
    trying(entries, (made) => describeTraining(made, run.definition.needs));
  const networksWith = (entries: readonly Entry[]): Promise<unknown> =>
    trying(entries, ({ recipe }) => describeNetworks(tf, { ...run, recipe }));

  /** Says what these settings would change of the trained model. Undefined if nothing. */
  async function findObstacle(entries: readonly Entry[]): Promise<string | undefined> {
    const training = await trainingWith(entries);
    if (!entries.every((entry) => harmless.has(keyOf(entry)))) {
      const own = await (ownNetworks ??= networksWith([]));
      // The trained weights may not even fit.
      const networks = await networksWith(entries).catch(() => undefined);
      if (!isDeepStrictEqual(networks, own)) return 'shapes the networks';
    }
    const isSame = isDeepStrictEqual(training, await (ownTraining ??= trainingWith([])));
    return isSame ? undefined : 'decides how the data is read, or how the model is trained';
  }

  /** A width that is rounded or capped gives the same networks for values that are close. */
  async function holdsFarAway([name, value]: Entry): Promise<boolean> {
    const own = trained[name]!;
    const far =
      typeof value === 'number' && typeof own === 'number'
        ? [Math.ceil(Math.min(value, own) / 4), 2 * Math.ceil(Math.max(value, own)) + 1]
        : [];
    for (const each of far) {
      // A value that the recipe refuses shows nothing.
      const fits = await trying([[name, each]], ({ recipe }) =>
        describeNetworks(tf, { ...run, recipe }).then(
          async (networks) => isDeepStrictEqual(networks, await ownNetworks),
          () => false,
        ),
      ).catch(() => true);
      if (!fits) return false;
    }
    return true;
  }

  async function check(entries: readonly Entry[]): Promise<void> {
    const obstacle = await findObstacle(entries);
    if (obstacle !== undefined) {
      for (const entry of entries.length > 1 ? entries : []) {
        const alone = await findObstacle([entry]).catch(() => undefined);
        if (alone !== undefined) refuseSettings([entry], alone, trained);
      }
      refuseSettings(entries, obstacle, trained);
    }
    for (const entry of servesMany ? entries : [])
      if (!harmless.has(keyOf(entry)) && (await holdsFarAway(entry))) harmless.add(keyOf(entry));
  }

  // One check at a time: each may hold a network, and spares the next its work.
  let checking: Promise<unknown> = Promise.resolve();
  return async (settings) => {
    const entries = listChanges(settings, trained, run.recipe);
    if (entries.length === 0) return { model: run, dispose() {} };
    const checked = checking.then(() => check(entries));
    checking = checked.catch(() => {});
    await checked;
    const { made, dispose } = makeRecipe(tf, run, entries);
    // The run's own optimizers have the length of their schedules.
    const recipe = { ...made.recipe, optimizers: run.recipe.optimizers };
    const identity = { name: recipe.name, hash: made.hash, given: made.given! };
    return { model: { ...run, recipe, settings: { ...run.settings, recipe: identity } }, dispose };
  };
}

type Entry = readonly [name: string, value: Settings[string]];

/** Checks settings, which may come from a client, and lists those that differ from the model's. */
function listChanges(settings: Settings, trained: Settings, { name: recipe }: Recipe): Entry[] {
  if (typeof settings !== 'object' || settings === null || Array.isArray(settings))
    refuse("'settings' takes an object, such as { guidance: 3 }.");
  const entries = Object.entries(settings).filter(([, value]) => value !== undefined);
  for (const [name, value] of entries) {
    if (!Object.hasOwn(trained, name))
      refuse(
        `The recipe '${recipe}' has no setting '${name}'. It has ${Object.keys(trained).join(', ') || 'none'}.`,
      );
    const own = trained[name]!;
    if (typeof value !== typeof own || (typeof value === 'number' && !Number.isFinite(value)))
      refuse(`The setting '${name}' takes a ${typeof own}, such as ${JSON.stringify(own)}.`);
  }
  return entries.filter(([name, value]) => value !== trained[name]);
}

function refuse(sentence: string): never {
  throw new LockstepError('usage', sentence);
}

function refuseSettings(entries: readonly Entry[], obstacle: string, trained: Settings): never {
  const names = entries.map(([name]) => `'${name}'`).join(' with ');
  const own = entries.map(([name]) => `${name}=${trained[name]}`).join(' ');
  refuse(
    `The setting ${names} ${obstacle}, so it cannot change after training, which had ${own}. Drop it, or train a new model with it.`,
  );
}

function makeRecipe(
  tf: Tf,
  { definition, settings }: StoredRun,
  entries: readonly Entry[],
): { readonly made: LoadedRecipe; readonly dispose: () => void } {
  const given = settings.recipe.given!;
  const args: RecipeArguments = {
    ...given,
    settings: { ...given.settings, ...Object.fromEntries(entries) },
  };
  const lists: Tensor[][] = [];
  const make = (): LoadedRecipe => notingTensors(tf, lists, () => definition.make(args));
  const made = make();
  if (lists[0]!.length === 0) return { made, dispose() {} };
  // A recipe's file may make a constant only once, and keep it for its next call.
  const again = make();
  const isAlwaysMade = lists[0]!.length === lists[1]!.length;
  return { made: again, dispose: () => tf.dispose(lists.slice(isAlwaysMade ? 0 : 1)) };
}

/** What a recipe declares of its data and its training, and the settings by which data is prepared. */
function describeTraining({ recipe, given }: LoadedRecipe, needs: Needs = {}): unknown {
  const { settings, base } = given!;
  const { optionalClasses, target, largestSide, cropSize, untrainedTokens, memory } = needs;
  const named = [
    optionalClasses,
    target,
    largestSide,
    cropSize,
    untrainedTokens,
    memory?.recompute,
  ];
  const ofMedium = Object.keys(mediumOf(recipe)?.medium.settings ?? {});
  const ofData = [...named, ...ofMedium].map((name) => typeof name === 'string' && settings[name]);
  let rows: unknown;
  try {
    rows = base && needs.packedRows?.({ base, settings });
  } catch {
    rows = 'none that training could have had';
  }
  const { data, real, phases, optimizers, spectralNormalization, batchSize, epochs } = recipe;
  const declared = { data, real, phases, optimizers, spectralNormalization, batchSize, epochs };
  // JSON leaves out the functions.
  return JSON.stringify([ofData, rows, declared, recipe.bases, recipe.predict]);
}

/** Builds each network in turn with its trained weights, and describes what it computes. */
async function describeNetworks(tf: Tf, run: StoredRun): Promise<unknown> {
  const described: Record<string, unknown> = {};
  for (const name of Object.keys(run.recipe.networks)) {
    const { withNetworks, models, dispose } = openNetworks(tf, run);
    try {
      await withNetworks((networks) => networks[name]);
      const model = models.get(name)!;
      // A layer of the user's may read a setting that its config does not show.
      const outputs = run.recipeFile === undefined ? undefined : madeUpOutputs(tf, model);
      // It may also draw noise.
      const isRepeated = outputs && isDeepStrictEqual(outputs, madeUpOutputs(tf, model));
      described[name] = [topologyOf(model), isRepeated && outputs];
    } finally {
      dispose();
    }
  }
  return described;
}
