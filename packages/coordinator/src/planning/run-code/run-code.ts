/**
 * Chooses the code with which a stored run is opened: the recipe's file, or the run's copy of it.
 * Nothing is executed here.
 */
import { readFile } from 'node:fs/promises';
import { basename, dirname, extname, join, resolve } from 'node:path';
import {
  isCopiedPackageFile,
  isRecipePath,
  readRecipeFiles,
  type RecipeFiles,
} from '@lockstep/models/core';
import {
  commandFor,
  decodeText,
  exists,
  LockstepError,
  msg,
  pathOption,
  sha256,
  shellWord,
} from '@lockstep/shared';
import { isCodeWithHash } from '../../migrate/index.ts';
import type { CommandLine } from '../../options/command-line.ts';
import type { Base } from '../../options/resolve-options.ts';
import { ResumeRefusal } from '../../options/resume-refusal.ts';
import { shortPath } from '../../options/short-path.ts';
import { recipeFolder } from '../../storage/run/file-table.ts';
import { listed } from '../plan-values.ts';
import { readRunMetadata } from '../run-metadata.ts';
import { isTrusted, trustCode } from './trust.ts';

interface Code extends RecipeFiles {
  readonly path: string;
}

/** Undefined for a file that is missing or broken: loading it says what is wrong. */
async function readCode(path: string): Promise<Code | undefined> {
  try {
    return { ...(await readRecipeFiles(path)), path };
  } catch (error) {
    if (error instanceof LockstepError) return undefined;
    throw error;
  }
}

const pathIn = (recipe: unknown): string | undefined =>
  typeof recipe === 'string' && isRecipePath(recipe) ? recipe : undefined;

function isCodeOfRun(code: Code, { file }: Base): boolean {
  const { recipeHash, given } = readRunMetadata(file);
  return isCodeWithHash(recipeHash, code, given);
}

/** The run's copy of its recipe; undefined for a run without one, or with one that was edited. */
async function readCopy(base: Base): Promise<Code | undefined> {
  const original = pathIn(base.file.recipe);
  // A run that began on Windows has backslashes.
  const name = original && basename(original.replaceAll('\\', '/'));
  const copy = name ? await readCode(join(dirname(base.path), recipeFolder, name)) : undefined;
  return copy && isCodeOfRun(copy, base) ? copy : undefined;
}

/** The hash of a data module, or undefined for other data, which is no code. */
async function hashDataModule(data: unknown): Promise<string | undefined> {
  if (typeof data !== 'string' || !/^\.[cm]?[jt]s$/i.test(extname(data))) return undefined;
  return readFile(data).then(sha256, () => undefined);
}

/** Trusts the recipe and the data module that a command line names. */
export async function trustTyped({ recipe, data }: CommandLine['typed']): Promise<void> {
  const path = pathIn(recipe);
  for (const hash of [path && (await readCode(path))?.hash, await hashDataModule(data)])
    if (hash) await trustCode(hash);
}

export interface CodeChoice {
  /** The run's options, with the path of the recipe to load. */
  readonly base: Base;
  /** Says that the copy is taken, and why. */
  readonly remark?: string;
}

/**
 * Chooses the recipe of a stored run, and refuses code that the user has not asked for. The copy
 * stands in for a file that is gone, and with `needsSameCode` also for one that has changed.
 * `replaced`: the options that flags override.
 */
export async function chooseCode(
  base: Base,
  replaced: { readonly recipe?: unknown; readonly data?: unknown },
  needsSameCode: boolean,
): Promise<CodeChoice> {
  const run = dirname(base.path);
  const { data } = base.file;
  const dataHash = replaced.data === undefined ? await hashDataModule(data) : undefined;
  if (dataHash !== undefined && !(await isTrusted({ path: data as string, hash: dataHash }, run))) {
    const path = shortPath(resolve(data as string));
    throw new LockstepError(
      'data-invalid',
      `${shortPath(base.path)} names the data module ${path}, which is code that you have not run before. Read it. If you trust it, name it once: '${commandFor('coordinator')} inspect --data ${shellWord(path)}'.`,
    );
  }
  const path = pathIn(base.file.recipe);
  if (path === undefined || replaced.recipe !== undefined) return { base };
  const subject = `The run in ${shortPath(run)}`;
  const original = await readCode(path);
  const isGone = !(await exists(path));
  const isUsable = !isGone && (!needsSameCode || (original && isCodeOfRun(original, base)));
  if (isUsable && (await isTrusted({ path, hash: original?.hash }, run))) return { base };
  const copy = isUsable ? undefined : await readCopy(base);
  if (copy === undefined) {
    // Whoever loads the file says that it is gone, or has changed.
    if (isGone || (await isTrusted({ path, hash: original?.hash }, run))) return { base };
    throw untrusted(subject, resolve(path));
  }
  if (!(await isTrusted({ ...copy, isCopy: true }, run))) throw untrusted(subject, copy.path);
  return {
    base: { ...base, file: { ...base.file, recipe: resolve(copy.path) } },
    remark: `${shortPath(path)} ${isGone ? 'is gone' : 'has changed'}, so the run's copy of it is used: ${shortPath(copy.path)}.`,
  };
}

/** `subject`: the run or the model that needs the recipe. */
export function untrusted(subject: string, recipe: string): LockstepError {
  return new LockstepError(
    'recipe-invalid',
    msg`${subject} needs the recipe ${shortPath(recipe)}, which is code that you have not run before. Read it and the files that it imports. If you trust it, add ${pathOption('recipe', shortPath(recipe))} once.`,
  );
}

/** Refuses to resume a run with a recipe that differs from its copy, and names the changed files. */
export async function checkUnchanged(base: Base, recipe: string | undefined): Promise<void> {
  const path = pathIn(recipe);
  if (path === undefined || !(await exists(path))) return;
  const code = await readCode(path);
  const copy = code && isCodeOfRun(code, base) ? undefined : await readCopy(base);
  if (copy === undefined) return;
  const changed = code === undefined ? [] : findChanged(code, copy);
  const names = changed.length === 0 ? [shortPath(path)] : changed;
  throw new ResumeRefusal(
    `${shortPath(dirname(base.path))} cannot be resumed: the recipe is not the one that the run began with, since ${listed(names)} ${names.length === 1 ? 'has' : 'have'} changed. Add --recipe ${shellWord(shortPath(copy.path))} to resume with the run's copy`,
    'weights',
  );
}

function findChanged(code: Code, copy: Code): string[] {
  const textOf = (bytes: Uint8Array | undefined): string | undefined =>
    bytes && decodeText(bytes).replaceAll('\r\n', '\n');
  const entry = basename(code.path);
  const changed = [...code.files]
    .filter(([name, bytes]) => {
      const before = copy.files.get(name === entry ? basename(copy.path) : name);
      return textOf(bytes) !== textOf(before);
    })
    .map(([name]) => name);
  const own = changed.filter((name) => !isCopiedPackageFile(name));
  // A changed import may renumber the files of packages that are as they were.
  return own.length === 0 && changed.length > 0
    ? [`a package that ${shortPath(code.path)} imports`]
    : own.map((name) => shortPath(join(dirname(code.path), name)));
}
