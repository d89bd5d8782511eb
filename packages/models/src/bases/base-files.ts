/** The files of a frozen base: which they are, their hashes, and where a machine has them. */
import { createHash } from 'node:crypto';
import { readFile, stat } from 'node:fs/promises';
import { basename, dirname, join, relative, resolve } from 'node:path';
import {
  type BaseFile,
  type BaseSpec,
  cacheFolder,
  exists,
  isDirectory,
  type Logger,
  makeDirectory,
  portablePath,
  type PretrainedBase,
  type RunBase,
  sha256,
  stampOf,
  withFile,
  writeFileAtomically,
} from '@lockstep/shared';
import { z } from 'zod';
import { isGguf } from '../formats/gguf.ts';
import { filesOf, indexFile, isPublishedModel, weightsFile } from '../formats/published-model.ts';
import { checkTensor, listTensors, type StoredTensor } from '../formats/safetensors.ts';
import { invalid, readJsonFile } from '../formats/source-file.ts';
import { fetchConfig, fetchModel, pinRevision } from '../hub/hugging-face.ts';
import { isRemote } from '../hub/source.ts';
import type { BaseTensor } from './base-tensors.ts';
import { ggufAt, openGguf } from './gguf-base.ts';

/**
 * The longest config.json that recipes are given: it is part of a message. Those of
 * language models take one or two KB.
 */
const maximumConfigBytes = 24 * 1024;
/** The size from which reading a file for its hash takes long enough to be announced. */
const announcedBytes = 2 ** 28;

/**
 * Reads the config.json of a base, without its weights. Undefined if it has none. `nameOrPath`:
 * `hf:OWNER/NAME`, a folder or a file.
 *
 * @example
 * (await readBaseConfig('hf:HuggingFaceTB/SmolLM2-135M', say))?.config['model_type']; // 'llama'
 */
export async function readBaseConfig(
  nameOrPath: string,
  log: Logger,
): Promise<PretrainedBase | undefined> {
  const local = isRemote(nameOrPath) ? await fetchConfig(nameOrPath, log) : nameOrPath;
  const gguf = await ggufAt(local);
  if (gguf !== undefined) return (await openGguf(gguf)).given;
  if (!isPublishedModel(local) && !(await isDirectory(local))) return undefined;
  const path = join(isPublishedModel(local) ? dirname(local) : local, 'config.json');
  if (!(await exists(path))) return undefined;
  const {
    id2label: _,
    label2id: __,
    ...config
  } = await readJsonFile(path, z.record(z.string(), z.unknown()), 'config.json of a model');
  return { config };
}

/** Throws `init-invalid` if a base's config.json is too long to be sent to workers. */
export function checkBaseConfig(nameOrPath: string, { config }: PretrainedBase): void {
  const { length } = JSON.stringify(config);
  if (length > maximumConfigBytes)
    invalid(
      nameOrPath,
      `its config.json has ${length} characters, and the limit is ${maximumConfigBytes}: use a copy with a shorter config.json`,
    );
}

/**
 * Finds, checks and hashes the files of a base, after downloading them if need be. Holds no weights
 * in memory. Throws `init-invalid`.
 *
 * @example
 * const { sha256, files } = await describeBase('./my-model', say);
 */
export async function describeBase(nameOrPath: string, log: Logger): Promise<RunBase> {
  const source = isRemote(nameOrPath) ? await pinRevision(nameOrPath, log) : undefined;
  const entry = await entryOf(
    resolve(source === undefined ? nameOrPath : await fetchModel(source, log)),
  );
  const paths = await filesOf(entry);
  await tensorsOfBase(paths);
  const files: BaseFile[] = [];
  for (const path of paths) {
    const name = portablePath(relative(dirname(entry), path));
    files.push({
      name,
      bytes: (await stat(path)).size,
      sha256: await sha256OfFile(path, log),
      path,
    });
  }
  const hashes = files.map((file) => file.sha256).toSorted();
  return {
    sha256: hashes.length === 1 ? hashes[0]! : sha256(hashes.join('\n')),
    ...(source === undefined ? {} : { source }),
    files,
  };
}

/** The safetensors or GGUF file of a model, or the index of its files. */
async function entryOf(path: string): Promise<string> {
  if (!(await exists(path)))
    invalid(
      path,
      'there is no such file or directory. A model of the Hugging Face Hub is written hf:OWNER/NAME',
    );
  const file = isPublishedModel(path) ? path : await ggufAt(path);
  if (file !== undefined) return file;
  if (await isDirectory(path))
    for (const name of [weightsFile, indexFile])
      if (await exists(join(path, name))) return join(path, name);
  return invalid(
    path,
    `a base model must be a safetensors or GGUF file, or a folder with ${weightsFile} or ${indexFile}, as save_pretrained of transformers writes it`,
  );
}

/** Types of counters and masks, such as `num_batches_tracked`, which are no weights. */
const isWhole = ({ dtype }: StoredTensor): boolean => dtype === 'I64' || dtype === 'BOOL';

/**
 * Lists the weights in the files of a base. Throws `init-invalid` for one of a type that is not
 * read, and for a name that is there twice.
 */
export async function tensorsOfBase(
  paths: readonly string[],
  rename: BaseSpec['rename'] = (name) => name,
): Promise<BaseTensor[]> {
  if (paths.length === 1 && (await isGguf(paths[0]!))) return (await openGguf(paths[0]!)).tensors;
  const found = new Map<string, StoredTensor>();
  for (const path of paths)
    for (const published of await listTensors(path)) {
      const name = rename(published.name);
      if (name === undefined || isWhole(published)) continue;
      const stored = { ...published, name };
      checkTensor(stored);
      const other = found.get(stored.name);
      if (other !== undefined)
        invalid(path, `the tensor '${stored.name}' is in ${basename(other.path)} as well`);
      found.set(stored.name, stored);
    }
  return [...found.values()];
}

/**
 * Where this machine keeps a file of a base that it got from a coordinator. A GGUF file is known by
 * its content, and has this name too.
 */
export function cachedBaseFile(file: Pick<BaseFile, 'sha256'>): string {
  return join(cacheFolder('bases'), `${file.sha256}.safetensors`);
}

/** Whether a path holds exactly this file of a base. */
export async function holdsBaseFile(path: string, file: BaseFile, log: Logger): Promise<boolean> {
  const facts = await stat(path).catch(() => undefined);
  return (
    facts?.isFile() === true &&
    facts.size === file.bytes &&
    (await sha256OfFile(path, log).catch(() => undefined)) === file.sha256
  );
}

/**
 * Looks for a file of a base on this machine: where the run last had it, and in the cache.
 * Undefined if none has its hash.
 *
 * @example
 * const path = (await findBaseFile(file, say)) ?? (await download(file));
 */
export async function findBaseFile(file: BaseFile, log: Logger): Promise<string | undefined> {
  // The path may come from another machine, which must not learn the hashes of other files.
  const last = file.path.endsWith('.safetensors') || (await isGguf(file.path)) ? [file.path] : [];
  for (const path of [...last, cachedBaseFile(file)])
    if (await holdsBaseFile(path, file, log)) return path;
  return undefined;
}

/**
 * The SHA-256 of a file. It is kept in the user's cache until the file changes, so the processes of
 * a machine read a base once for it.
 */
async function sha256OfFile(path: string, log: Logger): Promise<string> {
  const stats = await stat(path);
  const note = join(cacheFolder('base-sha256'), sha256(`${resolve(path)} ${stampOf(stats)}`));
  const known = await readFile(note, 'utf8').catch(() => '');
  if (/^[0-9a-f]{64}$/.test(known)) return known;
  if (stats.size > announcedBytes) log.info(`Reading all of ${path} once, for its SHA-256.`);
  const hash = createHash('sha256');
  const piece = Buffer.allocUnsafe(2 ** 20);
  await withFile(path, 'r', async (file) => {
    for (let count; (count = (await file.read(piece, 0, piece.length, null)).bytesRead) > 0;)
      hash.update(piece.subarray(0, count));
  });
  const computed = hash.digest('hex');
  // Without a cache, the next process computes it again.
  await makeDirectory(dirname(note))
    .then(() => writeFileAtomically(note, computed))
    .catch(() => {});
  return computed;
}
