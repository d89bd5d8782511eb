/**
 * Reads the weights that `--init-from` names: of a run, a TF.js layers model, a PEFT adapter, or a
 * model as Hugging Face publishes it.
 */
import { createHash } from 'node:crypto';
import { stat } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import {
  elementCount,
  exists,
  free,
  isDirectory,
  type Layout,
  type Logger,
  shellWord,
  squaredNorm,
  tokenizerName,
} from '@lockstep/shared';
import {
  asRemote,
  fetchAdapter,
  fetchConfig,
  fetchModel,
  findPeftAdapter,
  ggufAt,
  indexFile,
  invalid,
  isPublishedModel,
  isRemote,
  type NamedWeight,
  type PeftAdapter,
  pinRevision,
  readLayersModel,
  readPeftWeights,
  readPublishedModel,
  unpackTokenizer,
  weightsFile,
} from '@lockstep/models';
import { parseCheckpointName } from '../../storage/checkpoint/name.ts';
import { latestCheckpoint, readCheckpoint } from '../../storage/checkpoint/read.ts';
import { betterStep } from '../../storage/run/better-step.ts';
import type { GivenWeights } from './given-weights.ts';

/** Splits what follows --init-from, `NETWORK=PATH`; the network is undefined for a path alone. */
export function partsOf(source: string): {
  readonly named: string | undefined;
  readonly place: string;
} {
  const [, named, place = source] = /^([A-Za-z][A-Za-z0-9_-]{0,63})=(.+)$/s.exec(source) ?? [];
  return { named, place };
}

/**
 * The run directory that a place names: itself, or the one of which it is a checkpoint. Undefined
 * for anything else.
 */
export async function runAt(place: string): Promise<string | undefined> {
  if (isRemote(place)) return undefined;
  const isCheckpoint =
    basename(dirname(resolve(place))) === 'checkpoints' &&
    parseCheckpointName(basename(place)) !== undefined;
  const directory = isCheckpoint ? join(place, '../..') : place;
  return (await isDirectory(join(directory, 'checkpoints'))) ? directory : undefined;
}

/** Returns the value of --init-from with an absolute path, as config.json holds it. */
export function absoluteSource(source: string): string {
  const { named, place } = partsOf(source);
  const absolute = isRemote(place) ? place : resolve(place);
  return named === undefined ? absolute : `${named}=${absolute}`;
}

/**
 * Returns the value of --init-from, with the commit of a model from the hub. `recorded`: the value
 * that a resumed run began with, which its command still means when the branch has moved.
 */
export async function pinnedSource(
  source: string,
  recorded: unknown,
  say: Logger,
): Promise<string> {
  const { named, place } = partsOf(source);
  if (!isRemote(place)) return source;
  if (typeof recorded === 'string') {
    const isAnotherCommit =
      /@[0-9a-f]{40}$/.test(source) || recorded.split('@')[0] !== source.split('@')[0];
    return isAnotherCommit ? source : recorded;
  }
  return `${named === undefined ? '' : `${named}=`}${await pinRevision(place, say)}`;
}

/**
 * The adapter of PEFT that a place names, in a folder or at the hub. Undefined for anything else.
 */
export async function adapterAt(
  place: string,
  say: Logger = () => {},
): Promise<PeftAdapter | undefined> {
  const folder = isRemote(place) ? await fetchAdapter(place, say) : place;
  return folder === undefined ? undefined : findPeftAdapter(folder);
}

/**
 * The tokenizer.json beside the weights or in their GGUF file, if there is one: they were trained
 * on its tokens.
 */
export async function tokenizerBeside(source: string, say: Logger): Promise<string | undefined> {
  const { place } = partsOf(source);
  const path = isRemote(place)
    ? ((await fetchAdapter(place, say)) ?? (await fetchConfig(place, say)))
    : ((await runAt(place)) ?? place);
  // A run has its tokenizer, and may have got an export into its directory.
  const gguf = (await runAt(place)) === undefined ? await ggufAt(path) : undefined;
  if (gguf !== undefined) return unpackTokenizer(gguf);
  const tokenizer = join((await isDirectory(path)) ? path : dirname(path), tokenizerName);
  if (await exists(tokenizer)) return tokenizer;
  const adapter = await findPeftAdapter(path);
  return adapter && tokenizerBeside(adapter.base, say);
}

/**
 * The path of what follows --init-from. A model from the hub is downloaded, unless it is cached.
 */
export async function localPath(source: string, say: Logger): Promise<string> {
  const { place } = partsOf(source);
  return isRemote(place) ? ((await fetchAdapter(place, say)) ?? fetchModel(place, say)) : place;
}

/**
 * Reads the weights that --init-from names. `networks`: the names of the recipe's networks.
 * `basePaths`: the files of its base.
 */
export async function readWeights(
  source: string,
  networks: readonly string[],
  say: Logger,
  withOptimizer = false,
  basePaths: readonly string[] = [],
): Promise<GivenWeights> {
  const { named, place } = partsOf(source);
  const path = await localPath(source, say);
  const facts = await stat(path).catch(() => missing(path));
  const run = await runAt(path);
  const isRun = run !== undefined;
  if (isRun && named !== undefined)
    invalid(
      path,
      `it is a run, whose networks have names: drop '${named}=', or name the model.json of a network in its model/ directory`,
    );
  if (withOptimizer && !isRun)
    invalid(
      path,
      '--init-optimizer takes what the optimizers of a run remember, and this is no run directory: drop it, or name one',
    );
  const found = isRun
    ? await readRun(run, path, withOptimizer, say)
    : await readModel(path, facts.isDirectory(), named, networks, basePaths);
  for (const [network, weights] of found.networks)
    for (const { name, values } of weights)
      if (!Number.isFinite(squaredNorm(values)))
        invalid(path, `weight '${name}' of network '${network}' holds numbers that are not finite`);
  return { ...found, ...(isRemote(place) ? { place } : {}), sha256: hashOf(found) };
}

async function missing(path: string): Promise<never> {
  // If the folder exists, a path was meant rather than a model's name.
  const remote = (await exists(dirname(path))) ? undefined : asRemote(path);
  const hint =
    remote === undefined ? '' : `. For the model of this name at huggingface.co, write ${remote}`;
  return invalid(path, `there is no such file or directory${hint}`);
}

type UnhashedWeights = Omit<GivenWeights, 'sha256'>;

/** `chosen`: the run directory, for its newest checkpoint, or another checkpoint of it. */
async function readRun(
  path: string,
  chosen: string,
  withOptimizer: boolean,
  say: Logger,
): Promise<UnhashedWeights> {
  const { latest, skipped } =
    chosen === path
      ? await latestCheckpoint(join(path, 'checkpoints'))
      : { latest: { checkpoint: await readCheckpoint(chosen) }, skipped: [] };
  if (latest === undefined)
    return invalid(
      path,
      skipped[0]?.replace(/\.$/, '') ?? 'it has no checkpoint yet: let it train until it has one',
    );
  const { networks, cursor } = latest.checkpoint;
  const better = chosen === path ? await betterStep(path, cursor.step) : undefined;
  if (better !== undefined)
    say(`${better.sentence} --init-from ${shellWord(better.path)} takes that one.`, true);
  const weightsOf = ({ parameters }: Layout, flat: Float32Array): NamedWeight[] =>
    parameters.map(({ name, shape, offset }) => ({
      name,
      shape,
      values: flat.subarray(offset, offset + elementCount(shape)),
    }));
  const found = {
    place: `${path} (step ${cursor.step})`,
    networks: new Map(
      networks.map(({ name, manifest, weights, state }) => [
        name,
        [
          ...weightsOf(manifest, weights),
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
  place: string,
  isFolder: boolean,
  named: string | undefined,
  networks: readonly string[],
  basePaths: readonly string[],
): Promise<UnhashedWeights> {
  if ((await ggufAt(place)) !== undefined)
    invalid(place, 'a GGUF file is a frozen base, and this recipe has none. Give --recipe llama');
  const adapter = await findPeftAdapter(place);
  const path = isFolder && adapter === undefined ? await modelIn(place) : place;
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
    return { place, networks: new Map([[network, await readPeftWeights(adapter, basePaths)]]) };
  const { weights, ...rest } = isPublishedModel(path)
    ? await readPublishedModel(path)
    : { weights: await readLayersModel(path) };
  return { place: path, networks: new Map([[network, weights]]), ...rest };
}

async function modelIn(folder: string): Promise<string> {
  const names = [weightsFile, indexFile, 'model.json', 'pytorch_model.bin'];
  for (const name of names) if (await exists(join(folder, name))) return join(folder, name);
  return invalid(folder, `it is no run directory, and has neither model.json nor ${weightsFile}`);
}

function hashOf({ networks, optimizers = new Map() }: UnhashedWeights): string {
  const hash = createHash('sha256');
  const add = (place: string, weights: readonly NamedWeight[]): void => {
    for (const { name, shape, values } of weights) {
      hash.update(`${JSON.stringify([place, name, shape])}\n`);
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
