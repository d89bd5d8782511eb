/** Files of samples that cannot be used: those that a spec leaves out, and errors for others. */
import { z } from 'zod';
import { LockstepError, nameFirst, shellWord } from '@lockstep/shared';
import { grouped, type ListedFile } from './file-list.ts';
import { refuseData } from './refuse-data.ts';
import type { Decision } from './understanding.ts';
import { counted } from './wording.ts';

export class UnusableFile extends LockstepError {
  readonly path: string;
  readonly problem: string;

  constructor(path: string, problem: string, cause?: unknown) {
    super(
      'data-invalid',
      `${path} cannot be used: ${problem}. Replace the image, or take it out of the folder.`,
      { cause },
    );
    this.path = path;
    this.problem = problem;
  }
}

/** The files of a split, and the class of each, as a `SampleSet` has them. */
export interface CheckedSplit {
  readonly files: readonly ListedFile[];
  readonly prefix: string;
  readonly labels?: { readonly numbers: readonly number[] } | undefined;
}

/** The problem of each unusable file, by its path. */
export type Problems = ReadonlyMap<string, string>;

/** The most files that a message names for each problem, and the most problems. */
const maximumNamed = 8;
const maximumProblems = 8;

/** Returns the result of `read`. If the file that it reads is unusable, adds it to `problems`. */
export function collecting<T>(problems: Map<string, string>, read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (!(error instanceof UnusableFile)) throw error;
    problems.set(error.path, error.problem);
    return undefined;
  }
}

/** The names of the files that are left out, by their problems. */
export const unusableSchema = z.record(z.string(), z.array(z.string()));
export type UnusableFiles = z.infer<typeof unusableSchema>;

export const namesOfUnusable = (unusable: UnusableFiles): Set<string> =>
  new Set(Object.values(unusable).flat());

export function describeUnusable(unusable: UnusableFiles, noun: string): Decision[] {
  const details = Object.entries(unusable).flatMap(([problem, names]) =>
    names.map((name) => `${name}: ${problem}`),
  );
  const summary = `Left out ${counted(details.length, noun)} that cannot be used: ${listOf(unusable)}. coordinator inspect and the run's config.json list them.`;
  return details.length === 0 ? [] : [{ topic: 'unusable', isWarning: true, summary, details }];
}

/** Throws `data-invalid` if files have `problems` that had none when the spec was inferred. */
export function checkStillUsable(
  problems: Problems,
  split: CheckedSplit,
  unusable: UnusableFiles,
  noun: string,
): void {
  const known = namesOfUnusable(unusable);
  const files = filesWith(problems, [split]).filter(({ name }) => !known.has(name));
  if (files.length > 0) refuseFiles(files, noun, false);
}

/** Throws `data-invalid` for `problems` that show only after the samples have been counted. */
export function refuseUnusable(
  problems: Problems,
  split: CheckedSplit,
  noun: string,
  excluded: string | undefined,
): void {
  if (problems.size > 0)
    refuseFiles(filesWith(problems, [split]), noun, problems.size < split.files.length, excluded);
}

interface NamedProblem {
  readonly name: string;
  readonly path: string;
  readonly problem: string;
}

export const filesWith = (problems: Problems, splits: readonly CheckedSplit[]): NamedProblem[] =>
  splits.flatMap(({ files, prefix }) =>
    files
      .filter(({ path }) => problems.has(path))
      .map(({ name, path }) => ({ name: prefix + name, path, problem: problems.get(path)! })),
  );

export const namesByProblem = (
  files: readonly NamedProblem[],
  nameOf: (file: NamedProblem) => string,
): Record<string, string[]> =>
  Object.fromEntries(
    [...grouped(files, ({ problem }) => problem)].map(([problem, of]) => [problem, of.map(nameOf)]),
  );

function listOf(byProblem: Readonly<Record<string, readonly string[]>>): string {
  const all = Object.entries(byProblem);
  const named = all
    .slice(0, maximumProblems)
    .map(([problem, names]) => `${nameFirst(names, maximumNamed)} (${problem})`);
  return [...named, ...(all.length > maximumProblems ? ['and others'] : [])].join('; ');
}

/** `excluded`: the user's own `--exclude`. The advised one replaces it, and so must contain it. */
export function refuseFiles(
  files: readonly NamedProblem[],
  noun: string,
  canLeaveOut: boolean,
  excluded?: string,
): never {
  const patterns = [excluded ?? [], files.map(({ name }) => name.replaceAll(',', '*'))].flat();
  const option =
    files.length > maximumNamed ? '--skip-unusable' : `--exclude ${shellWord(patterns.join())}`;
  const leaveOut = (them: string): string =>
    canLeaveOut ? `, or give ${option} to leave ${them} out` : '';
  const { path, problem } = files[0]!;
  return refuseData(
    files.length === 1
      ? `${path} cannot be used: ${problem}. Replace the ${noun}${leaveOut('it')}.`
      : `${counted(files.length, noun)} cannot be used: ${listOf(namesByProblem(files, (file) => file.path))}. Replace them${leaveOut('them')}.`,
  );
}
