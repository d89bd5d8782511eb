/**
 * One model at one commit: decides which commit that is, and whether each file comes from the cache
 * or from the hub.
 */
import { join } from 'node:path';
import { exists, LockstepError, type Logger } from '@lockstep/shared';
import { filesOf, indexFile, weightsFile } from '../formats/published-model.ts';
import { cacheError, openCache } from './cache.ts';
import { askMetadata, type Hub, hubOf, type Metadata, refuseAccess } from './client.ts';
import { download } from './download.ts';
import { readSettings, type Settings } from './settings.ts';
import { cannotFetch, isCommit, parseSource } from './source.ts';

export interface Repository {
  /** `hf:OWNER/NAME@COMMIT`; as it was given, if the commit cannot be known. */
  readonly pinned: string;
  /** Where the files are, once they are fetched. */
  readonly folder: string;
  /** Whether there is such a file. It is not downloaded. */
  has(file: string, log: Logger): Promise<boolean>;
  /**
   * Brings a file into `folder`, unless it is there. Resolves with false if there is no such file.
   */
  fetch(file: string, log: Logger): Promise<boolean>;
  /**
   * Throws the error for files that are needed and were not found. `problem` is said if the hub has
   * confirmed that.
   */
  refuseMissing(files: readonly string[], problem: string): never;
}

/** The state of a model's repository while it is open. */
interface State {
  readonly settings: Settings;
  readonly hub: Hub;
  readonly cache: ReturnType<typeof openCache>;
  readonly revision: string;
  /** The hub's answers, by file. */
  readonly answers: Map<string, Metadata>;
  commit?: string | undefined;
  /** Why the hub is no longer asked. */
  failure?: LockstepError;
}

export const configFile = 'config.json';

/**
 * The repositories that this process has opened. A branch may move at any time: all files must come
 * from the commit that it had first.
 */
const opened = new Map<string, Repository>();

/**
 * Opens a model's repository at one commit, once in a process. `firstFile`: a file that the caller
 * needs, about which the hub is asked to learn the commit.
 */
export async function openRepository(
  source: string,
  firstFile: string,
  log: Logger,
): Promise<Repository> {
  const settings = await readSettings();
  const keyOf = (name: string): string => JSON.stringify([name, settings]);
  const repository = opened.get(keyOf(source)) ?? (await open(source, firstFile, settings, log));
  for (const name of [source, repository.pinned]) opened.set(keyOf(name), repository);
  return repository;
}

async function open(
  source: string,
  firstFile: string,
  settings: Settings,
  log: Logger,
): Promise<Repository> {
  const { name, revision } = parseSource(source);
  const hub = hubOf(source, name, settings);
  const cache = openCache({ name, revision }, settings);
  const state: State = { settings, hub, cache, revision, answers: new Map() };
  state.commit = isCommit(revision) ? revision : await resolveCommit(state, firstFile, log);
  const folder = cache.folderOf(state.commit);
  return {
    pinned: state.commit === undefined ? source : `hf:${name}@${state.commit}`,
    folder,
    has: async (file, log) =>
      (await exists(join(folder, file))) || (await ask(state, file, log)) !== undefined,
    fetch: async (file, log) => (await exists(join(folder, file))) || fetchInto(state, file, log),
    refuseMissing: (files, problem) => refuseMissing(state, files, problem),
  };
}

/**
 * The commit that a branch or tag has now, or had last if the hub is not reached. Undefined: the
 * plain folder is used.
 */
async function resolveCommit(
  state: State,
  firstFile: string,
  log: Logger,
): Promise<string | undefined> {
  const { settings, hub, cache, revision } = state;
  const last = await cache.lastCommit();
  const isPlainBetter =
    !(await hasWeights(cache.folderOf(last))) && (await hasWeights(cache.folderOf(undefined)));
  const cached = isPlainBetter ? undefined : last;
  if (settings.isOffline) return cached;
  const folder = cache.folderOf(cached);
  const canServe =
    firstFile === configFile ? await hasWeights(folder) : await exists(join(folder, firstFile));
  try {
    // Nobody should wait for an overloaded hub to confirm what is on disk.
    const answer = await askMetadata(hub, revision, firstFile, canServe ? undefined : log);
    if (
      answer.status !== 'found' &&
      answer.commit === undefined &&
      (canServe || firstFile === configFile)
    )
      refuseAccess(hub, answer.reason);
    state.answers.set(firstFile, answer);
    if (answer.commit !== undefined) await cache.noteCommit(answer.commit);
    return answer.commit;
  } catch (error) {
    if (!canServe) throw error;
    goOffline(state, error, folder, log);
    return cached;
  }
}

function goOffline(state: State, error: unknown, folder: string, log: Logger): void {
  if (!(error instanceof LockstepError)) throw error;
  state.failure = error;
  log.warn(
    `Using the cached copy in ${folder}; HF_HUB_OFFLINE=1 skips the request to the hub. ${error.message}`,
  );
}

/**
 * Asks the hub for the metadata of a file that is not cached; undefined if it has none, or is not
 * asked.
 */
async function ask(state: State, file: string, log: Logger): Promise<Metadata | undefined> {
  const { settings, hub, cache, revision, commit, answers, failure } = state;
  if (
    settings.isOffline ||
    failure !== undefined ||
    (commit !== undefined && (await cache.isMissing(commit, file)))
  )
    return undefined;
  let answer = answers.get(file);
  try {
    answer ??= await askMetadata(hub, commit ?? revision, file, log);
  } catch (error) {
    // A model whose weights are cached does without the optional files that are not.
    if (file.endsWith('.safetensors') || !(await hasWeights(cache.folderOf(commit)))) throw error;
    goOffline(state, error, cache.folderOf(commit), log);
    return undefined;
  }
  answers.set(file, answer);
  // Only the hub itself is believed for good: it names the commit that lacks the file.
  if (answer.status === 'missing' && commit !== undefined && answer.commit === commit)
    await cache.noteMissing(commit, file);
  return answer.status === 'found' ? answer : undefined;
}

/**
 * Fetches a file that is not in the model's folder, though its content may be cached. False if
 * there is no such file.
 */
async function fetchInto(state: State, file: string, log: Logger): Promise<boolean> {
  const { hub, cache, revision, commit } = state;
  const answer = await ask(state, file, log);
  if (answer === undefined) return false;
  const path = join(cache.folderOf(commit), file);
  const hash = commit && answer.hash;
  const destination = hash === undefined ? path : cache.blobOf(hash);
  try {
    if (hash !== undefined && !(await exists(destination))) await cache.adopt(file, hash);
    if (!(await exists(destination)))
      await download(
        { hub, revision: commit ?? revision, file, hash, bytes: answer.bytes, destination },
        log,
      );
    if (hash !== undefined) await cache.link(hash, path);
  } catch (error) {
    throw cacheError(error, path, commit === undefined ? 'XDG_CACHE_HOME' : 'HF_HUB_CACHE');
  }
  return true;
}

function refuseMissing(
  { settings, hub, answers, failure }: State,
  files: readonly string[],
  problem: string,
): never {
  if (failure !== undefined) throw failure;
  if (settings.isOffline)
    cannotFetch(
      hub.source,
      `${files[0]} is not in the cache (${settings.cache}), and downloads are turned off. Unset HF_HUB_OFFLINE`,
    );
  if (files.includes(configFile) && answers.get(configFile)?.commit === undefined)
    refuseAccess(hub, answers.get(configFile)?.reason);
  const forbidden = files.find((file) => answers.get(file)?.status === 'forbidden');
  if (forbidden === undefined) cannotFetch(hub.source, problem);
  const advice =
    'Check what your token and your network allow, or set HF_ENDPOINT to another mirror';
  return cannotFetch(
    hub.source,
    `${hub.origin} answers with the status 403 when asked for ${forbidden}. ${advice}`,
  );
}

/** Whether a folder has all weights of a model. An index arrives before the shards that it lists. */
async function hasWeights(folder: string): Promise<boolean> {
  if (await exists(join(folder, weightsFile))) return true;
  const shards = await filesOf(join(folder, indexFile)).catch(() => undefined);
  return shards !== undefined && (await Promise.all(shards.map(exists))).every(Boolean);
}
