/** Opens the folder of a model without its run, for samples and predictions in this process. */
import { join, resolve } from 'node:path';
import { newestReading } from '@lockstep/data/core';
import {
  describeBase,
  isRecipePath,
  isRemote,
  openRecipe,
  readRecipeFiles,
} from '@lockstep/models/core';
import type { StoredRun } from '@lockstep/outputs';
import {
  type BaseSpec,
  exists,
  imageInput,
  LockstepError,
  type Logger,
  msg,
  option,
  type Recipe,
  type RunBase,
  type RunBases,
} from '@lockstep/shared';
import { isCodeWithHash } from '../../migrate/index.ts';
import { shortPath } from '../../options/short-path.ts';
import { nameOrPathOf } from '../../planning/initial-weights/bases.ts';
import { parseInitFrom } from '../../planning/initial-weights/source.ts';
import { untrusted } from '../../planning/run-code/run-code.ts';
import { isTrusted, trustCode } from '../../planning/run-code/trust.ts';
import { basesFolder, modelDescriptionName, recipeFolder } from '../../storage/run/file-table.ts';
import { type ModelDescription, readModelFolder } from '../../storage/run/model-folder.ts';
import { holdsRun } from '../../storage/run/run-directory.ts';

export interface ModelRequest {
  readonly step?: number | undefined;
  readonly recipe?: string | undefined;
  /** Where the frozen bases are: `PLACE`, or `NAME=PLACE` for each. Only a model's folder takes it. */
  readonly base?: readonly string[] | undefined;
}

/** The folder of a model that a path is, or that an export has there. Undefined for a run. */
export async function findModelFolder(path: string | undefined): Promise<string | undefined> {
  if (typeof path !== 'string' || path === '' || (await holdsRun(path))) return undefined;
  for (const folder of [resolve(path), resolve(path, 'model')])
    if (await exists(join(folder, modelDescriptionName))) return folder;
  return undefined;
}

/** Runs only code that the user has asked for. Throws `init-invalid`, `recipe-invalid` and `usage`. */
export async function readModelAlone(
  path: string,
  request: ModelRequest,
  log: Logger,
): Promise<StoredRun> {
  const { description, files, hashes } = await readModelFolder(path);
  const { step, seed, batchSize, shardCount, backend, isFineTuned, data } = description;
  if ((request.step ?? step) !== step)
    throw new LockstepError(
      'usage',
      msg`${shortPath(path)} has only the model of step ${step}. Drop ${option('step')}, or give the directory of its run.`,
    );
  const definition = await openRecipe(await chooseRecipe(path, description, request.recipe));
  const { recipe, hash, given, file: recipeFile } = definition.make(description.given);
  const layersModels = new Map<string, () => Map<string, Uint8Array>>();
  for (const network of Object.keys(recipe.networks))
    for (const folder of [network, `${network}-average`]) {
      const own = [...files]
        .filter(([name]) => name.startsWith(`${folder}/`))
        .map(([name, bytes]) => [name.slice(folder.length + 1), bytes] as const);
      if (own.length > 0) layersModels.set(folder, () => new Map(own));
      else if (folder === network)
        throw new LockstepError(
          'init-invalid',
          `${join(path, modelDescriptionName)} lists no network '${network}'. Export the model again.`,
        );
    }
  const bases = await findBases(path, description, { recipe, recipeFile }, request.base ?? [], log);
  const { fields, pictureSize, imageShape, ...known } = data;
  const image = imageShape && imageInput(recipe);
  return {
    path,
    isWithoutRun: true,
    recipe,
    recipeFile,
    definition,
    runId: '',
    step,
    backend,
    isFineTuned,
    settings: {
      recipe: { name: recipe.name, hash, ...(given && { given }) },
      ...(bases && { bases }),
      seed,
      batchSize,
      shardCount,
      execution: 'graph',
    },
    dataset: {
      source: 'data that is not with the model',
      count: 0,
      fields: image ? [{ name: image.name, shape: imageShape, dtype: 'uint8' }] : [],
      sha256: '',
    },
    dataRequest: { path: undefined, split: 'train', pictureSize },
    dataDecisions: { reading: newestReading, known, decisions: [] },
    dataFlags: { fields, pictureSize },
    tokenizer: undefined,
    networks: [],
    layersModels,
    hashWeights: async () => ({ weightsSha256: hashes }),
  };
}

/** Returns the name of a built-in recipe, or the path of the model's code, if that may run. */
async function chooseRecipe(
  folder: string,
  { recipe, codeSha256 }: ModelDescription,
  named: string | undefined,
): Promise<string> {
  const subject = `The model in ${shortPath(folder)}`;
  if (codeSha256 === undefined && !isRecipePath(recipe)) {
    if ((named ?? recipe) === recipe) return recipe;
    const sentence = msg`${subject} has the built-in recipe '${recipe}'. Drop ${option('recipe')}.`;
    throw new LockstepError('usage', sentence);
  }
  const copy = join(folder, recipeFolder, recipe);
  const path = resolve(named ?? copy);
  const code = await readRecipeFiles(path);
  if (!isCodeWithHash(codeSha256, code, undefined))
    throw new LockstepError(
      'recipe-invalid',
      `${subject} was not trained with ${shortPath(path)} as that is now. ${path === copy ? 'Copy the whole folder again' : `Give its own copy, ${shortPath(copy)}`}.`,
    );
  if (named !== undefined) await trustCode(code.hash);
  else if (!(await isTrusted({ path, hash: code.hash, isCopy: true }, folder)))
    throw untrusted(subject, path);
  return path;
}

/** Finds each base where the user says, at the hub, beside an export, or where the recipe says. */
async function findBases(
  folder: string,
  { bases }: ModelDescription,
  { recipe, recipeFile }: { readonly recipe: Recipe; readonly recipeFile: string | undefined },
  named: readonly string[],
  log: Logger,
): Promise<RunBases | undefined> {
  const names = Object.keys(bases ?? {});
  const places = named.map(parseInitFrom);
  const stray = places.find(
    ({ name = names.length === 1 ? names[0] : '' }) => !names.includes(name!),
  );
  if (stray !== undefined)
    throw new LockstepError(
      'usage',
      names.length === 0
        ? msg`The model in ${shortPath(folder)} has no base model. Drop ${option('base')}.`
        : msg`The model in ${shortPath(folder)} has the base models ${names.join(', ')}: say which one it is, as in ${option({ base: `${names[0]}=${stray.nameOrPath}` })}.`,
    );
  if (bases === undefined) return undefined;
  const specs: Readonly<Record<string, BaseSpec>> = recipe.bases ?? {};
  const found: Record<string, RunBase> = {};
  for (const [name, { sha256, source }] of Object.entries(bases)) {
    const own = nameOrPathOf(specs[name] ?? {}, { recipeFile });
    let place = places.findLast((each) => (each.name ?? name) === name)?.nameOrPath;
    place ??= source;
    // Without a `source`, a model that the recipe names at the hub is not the one that was used.
    for (const each of [join(folder, '..', basesFolder, name), own])
      if (each !== undefined && !isRemote(each) && (await exists(each))) place ??= each;
    const base = place === undefined ? undefined : await describeBase(place, log);
    if (base?.sha256 !== sha256)
      throw new LockstepError(
        'init-invalid',
        msg`The model in ${shortPath(folder)} needs its base model '${name}' (SHA-256 ${sha256.slice(0, 12)}), which ${base === undefined ? 'is not a part of it' : `is not the model at ${place!} (${base.sha256.slice(0, 12)})`}. Say where it is, with ${option({ base: names.length === 1 ? 'PATH' : `${name}=PATH` })}.`,
      );
    found[name] = base;
  }
  return found;
}
