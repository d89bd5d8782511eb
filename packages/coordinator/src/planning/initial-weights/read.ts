/**
 * Reads the weights that `--init-from` names: of a run, a TF.js layers model, a PEFT adapter, or a
 * model as Hugging Face publishes it.
 */
import { createHash } from 'node:crypto';
import { stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import {
  elementCount,
  exists,
  free,
  isDirectory,
  type Layout,
  LockstepError,
  type Logger,
  shellWord,
  squaredNorm,
} from '@lockstep/shared';
import {
  asRemote,
  ggufAt,
  indexFile,
  invalid,
  isPublishedModel,
  isRemote,
  type NamedWeight,
  readLayersModel,
  readPeftWeights,
  readPublishedModel,
  weightsFile,
} from '@lockstep/models/core';
import { readCheckpoint } from '../../storage/checkpoint/read.ts';
import { type CheckpointWish, readChosenCheckpoint } from '../../storage/run/chosen-checkpoint.ts';
import type { InitialWeights } from './initial-weights.ts';
import { type InitSource, localPath } from './source.ts';

/**
 * Reads the weights that --init-from names.
 *
 * @param networks The names of the recipe's networks.
 * @param basePaths The files of the recipe's base.
 * @param takesAverage Whether a run gives the moving average of its weights, if it has one.
 */
export async function readWeights(
  source: InitSource,
  networks: readonly string[],
  log: Logger,
  withOptimizer = false,
  basePaths: readonly string[] = [],
  takesAverage = false,
): Promise<InitialWeights> {
  const { kind, name, pinnedNameOrPath: nameOrPath } = source;
  const path = await localPath(source, log);
  await stat(path).catch(() => missing(path));
  if (kind === 'run' && name !== undefined)
    invalid(
      path,
      `it is a run directory, whose networks are matched by name: drop '${name}=', or name the model.json of a network in its model/ directory`,
    );
  if (withOptimizer && kind !== 'run')
    invalid(
      path,
      '--init-optimizer loads the optimizer state of a run, but this is not a run directory: drop the flag, or name a run directory',
    );
  const found =
    kind === 'run'
      ? await readRun(source.directory, path, withOptimizer, takesAverage, log)
      : await readModel(source, path, networks, basePaths);
  for (const [network, weights] of found.networks)
    for (const { name, values } of weights)
      if (!Number.isFinite(squaredNorm(values)))
        invalid(path, `weight '${name}' of network '${network}' holds numbers that are not finite`);
  return { ...found, ...(isRemote(nameOrPath) ? { nameOrPath } : {}), sha256: hashOf(found) };
}

async function missing(path: string): Promise<never> {
  // If the folder exists, a path was meant rather than a model's name.
  const remote = (await exists(dirname(path))) ? undefined : asRemote(path);
  const hint =
    remote === undefined ? '' : `. For the model of this name at huggingface.co, write ${remote}`;
  return invalid(path, `there is no such file or directory${hint}`);
}

type UnhashedWeights = Omit<InitialWeights, 'sha256'>;

/** The checkpoint that `--init-from RUN` means. With `--init-optimizer`, it continues the run. */
export function wishOfInitFrom(withOptimizer: boolean): CheckpointWish {
  return {
    step: withOptimizer ? 'newest' : 'best',
    flagsFor: (_, path) => `--init-from ${shellWord(path)}`,
  };
}

/**
 * Reads the weights of the run at `path`.
 *
 * @param chosen The run directory, or one of its checkpoints.
 */
async function readRun(
  path: string,
  chosen: string,
  withOptimizer: boolean,
  takesAverage: boolean,
  log: Logger,
): Promise<UnhashedWeights> {
  const refuse = (error: unknown): never => {
    throw error instanceof LockstepError
      ? new LockstepError('init-invalid', error.message, { cause: error })
      : error;
  };
  const checkpoint =
    chosen === path
      ? (await readChosenCheckpoint(path, wishOfInitFrom(withOptimizer), log).catch(refuse))
          ?.checkpoint
      : await readCheckpoint(chosen);
  if (checkpoint === undefined)
    return invalid(path, 'the run has no checkpoint yet: wait for its first checkpoint');
  const { networks, cursor } = checkpoint;
  const weightsOf = ({ parameters }: Layout, flat: Float32Array): NamedWeight[] =>
    parameters.map(({ name, shape, offset }) => ({
      name,
      shape,
      values: flat.subarray(offset, offset + elementCount(shape)),
    }));
  const found = {
    nameOrPath: `${path} (step ${cursor.step})`,
    networks: new Map(
      networks.map(({ name, manifest, weights, state, optimizer: { slots } }) => [
        name,
        [
          ...weightsOf(manifest, takesAverage ? (slots['average']?.slice() ?? weights) : weights),
          ...(state === undefined ? [] : weightsOf(manifest.state!, state)),
        ],
      ]),
    ),
  };
  if (!withOptimizer) {
    for (const { optimizer } of networks) Object.values(optimizer.slots).forEach(free);
    return found;
  }
  const optimizers = networks.map(({ name, manifest, optimizer: { kind, slots, scalars } }) => {
    const named = Object.entries(slots).map(
      ([slot, flat]) => [slot, weightsOf(manifest, flat)] as const,
    );
    return [name, { kind, slots: Object.fromEntries(named), scalars }] as const;
  });
  return { ...found, optimizers: new Map(optimizers) };
}

async function readModel(
  source: InitSource,
  nameOrPath: string,
  networks: readonly string[],
  basePaths: readonly string[],
): Promise<UnhashedWeights> {
  if ((await ggufAt(nameOrPath)) !== undefined)
    invalid(
      nameOrPath,
      'a GGUF file can only be a frozen base model, and this recipe has none. Give --recipe llama',
    );
  const named = source.name;
  const adapter = source.kind === 'adapter' ? source.adapter : undefined;
  const path =
    adapter === undefined && (await isDirectory(nameOrPath))
      ? await modelIn(nameOrPath)
      : nameOrPath;
  // `adaptLlama` wants its network to have this name.
  const network = named ?? (networks.length === 1 ? networks[0] : adapter && 'adapter');
  if (network === undefined || !networks.includes(network)) {
    const what =
      named === undefined
        ? 'it does not say which network it is for'
        : `there is no network '${named}'`;
    invalid(
      path,
      `${what}, and the recipe has ${networks.join(', ')}: write --init-from ${networks[0]}=${path}`,
    );
  }
  if (adapter !== undefined)
    return {
      nameOrPath,
      networks: new Map([[network, await readPeftWeights(adapter, basePaths)]]),
    };
  const { weights, ...rest } = isPublishedModel(path)
    ? await readPublishedModel(path)
    : { weights: await readLayersModel(path) };
  return { nameOrPath: path, networks: new Map([[network, weights]]), ...rest };
}

async function modelIn(folder: string): Promise<string> {
  const names = [weightsFile, indexFile, 'model.json', 'pytorch_model.bin'];
  for (const name of names) if (await exists(join(folder, name))) return join(folder, name);
  return invalid(
    folder,
    `it is not a run directory, and has neither model.json nor ${weightsFile}`,
  );
}

function hashOf({ networks, optimizers = new Map() }: UnhashedWeights): string {
  const hash = createHash('sha256');
  const add = (prefix: string, weights: readonly NamedWeight[]): void => {
    for (const { name, shape, values } of weights) {
      hash.update(`${JSON.stringify([prefix, name, shape])}\n`);
      hash.update(new Uint8Array(values.buffer, values.byteOffset, values.byteLength));
    }
  };
  for (const [network, weights] of networks) add(network, weights);
  for (const [network, { kind, slots, scalars }] of optimizers) {
    hash.update(`${JSON.stringify([network, kind, scalars])}\n`);
    for (const [slot, values] of Object.entries(slots)) add(`${network} ${slot}`, values);
  }
  return hash.digest('hex');
}
