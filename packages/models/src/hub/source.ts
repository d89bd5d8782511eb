/**
 * Names of models at the Hugging Face Hub: `hf:OWNER/NAME`, or `hf:OWNER/NAME@REVISION` for a
 * branch, tag or commit. Pure.
 */
import { LockstepError } from '@lockstep/shared';

export interface Source {
  /** `OWNER/NAME`. */
  readonly name: string;
  readonly revision: string;
}

/** One part of a name or a revision. Both become paths, and no part can lead out of the cache. */
const part = String.raw`\w[\w.-]{0,95}`;
const refPart = String.raw`\w[\w.+-]{0,95}`;
const pattern = new RegExp(`^hf:(${part}/${part})(?:@(${refPart}(?:/${refPart}){0,3}))?$`);

export const defaultRevision = 'main';

export function isRemote(source: string): boolean {
  return source.startsWith('hf:');
}

/**
 * Adds `hf:` to a path that may have been meant as the name of a model; undefined if it cannot be
 * one.
 */
export function asRemote(path: string): string | undefined {
  return pattern.test(`hf:${path}`) ? `hf:${path}` : undefined;
}

/** Git names a commit by its SHA-1 or, in newer repositories, its SHA-256. */
export function isCommit(revision: string): boolean {
  return /^([0-9a-f]{40}|[0-9a-f]{64})$/.test(revision);
}

export function parseSource(source: string): Source {
  const [, name, revision = defaultRevision] = pattern.exec(source) ?? [];
  if (name === undefined)
    cannotFetch(source, 'write OWNER/NAME or OWNER/NAME@REVISION, as in hf:distilbert/distilgpt2');
  return { name, revision };
}

export function cannotFetch(source: string, problem: string): never {
  throw new LockstepError('init-invalid', `${source} cannot be fetched: ${problem}.`);
}
