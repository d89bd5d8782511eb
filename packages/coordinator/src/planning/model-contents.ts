/** What the folder of a run's model holds (`storage/run/model-folder.ts`). Pure. */
import { fieldOf, publishedData, tokenizerConfigName } from '@lockstep/data/core';
import { type BaseSpec, imageInput, type RecipeArguments, tokenizerName } from '@lockstep/shared';
import type { Options } from '../options/option-table.ts';
import { recipeFolder } from '../storage/run/file-table.ts';
import type { ModelContents } from '../storage/run/model-folder.ts';
import type { TrainedNetwork } from '../storage/run/results.ts';
import type { PreparedRun } from './plan.ts';

interface TrainedWeights {
  readonly step: number;
  readonly backend: string;
  readonly networks: readonly TrainedNetwork[];
}

export async function modelContentsOf(
  { fields, pictureSize, initFrom, epsilon }: Options,
  { plan, recipe, code, dataset, tokenizer, tokenizerConfig }: PreparedRun,
  { step, backend, networks }: TrainedWeights,
): Promise<ModelContents> {
  const { run, dataDecisions, resolvedFlags } = plan;
  const { seed, batchSize, shardCount } = run;
  const specs: Readonly<Record<string, BaseSpec>> = recipe.bases ?? {};
  const bases = Object.entries(run.bases ?? {})
    .filter(([name]) => specs[name]?.onlyInTraining !== true)
    .map(([name, { sha256, source }]) => [name, { sha256, source }] as const);
  const image = recipe.generate && imageInput(recipe);
  const copy = [...(code?.files ?? [])];
  const inputs = new Map(copy.map(([name, bytes]) => [`${recipeFolder}/${name}`, bytes]));
  if (tokenizer !== undefined) inputs.set(tokenizerName, Buffer.from(tokenizer.json));
  if (tokenizerConfig !== undefined) inputs.set(tokenizerConfigName, withoutPaths(tokenizerConfig));
  const description = {
    recipe: copy.at(-1)?.[0] ?? recipe.name,
    codeSha256: code?.hash,
    given: run.recipe.given && withoutPlaceOfBase(run.recipe.given),
    bases: bases.length === 0 ? undefined : Object.fromEntries(bases),
    step,
    seed,
    batchSize,
    shardCount,
    backend,
    isFineTuned: initFrom !== undefined,
    data: {
      ...(await publishedData(dataDecisions, recipe, epsilon !== undefined)),
      fields,
      pictureSize: resolvedFlags.pictureSize ?? pictureSize,
      imageShape: image && !image.spec.medium ? fieldOf(image, dataset)?.shape : undefined,
    },
  };
  return { description, networks, inputs };
}

/** The keys under which transformers notes the files from which it has read a model or a tokenizer. */
const isPath = (key: string): boolean => /name_or_path$|_file$/.test(key);

const keepingNoPath = (key: string, value: unknown): unknown => (isPath(key) ? undefined : value);

const withoutPaths = (json: string): Uint8Array =>
  Buffer.from(JSON.stringify(JSON.parse(json), keepingNoPath, 2));

function withoutPlaceOfBase(given: RecipeArguments): RecipeArguments {
  if (given.base === undefined) return given;
  return { ...given, base: JSON.parse(JSON.stringify(given.base, keepingNoPath)) };
}
