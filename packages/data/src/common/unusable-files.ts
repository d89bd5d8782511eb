/**
 * The policy for files of samples that cannot be used. A few are left out with a warning, and the
 * run stores their names. Many are refused, in one message for both splits.
 */
import { LockstepError, nameFirst, shellWord } from '@lockstep/shared';
import { z } from 'zod';
import type { DataChoices } from './data-request.ts';
import { grouped, type ListedFile } from './file-list.ts';
import { refuseData } from './refuse-data.ts';
import { type DataDecisions, type Decision, storedValue } from './understanding.ts';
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
interface SplitFiles {
  readonly files: readonly ListedFile[];
  readonly prefix: string;
  readonly labels?: { readonly numbers: readonly number[] } | undefined;
}

/** The problem of each unusable file, by its path. */
export type Problems = ReadonlyMap<string, string>;

/** The share of the files that is left out without `--skip-unusable`. It is rounded up. */
const toleratedShare = 0.05;

/** The most files that a message names for each problem, and the most problems. */
const maximumNamed = 8;
const maximumProblems = 8;

const topic = 'unusable';
/** The names of the files that a run leaves out, by their problems. */
const storedSchema = z.record(z.string(), z.array(z.string()));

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

/** The names of the files that a stored run has left out. */
export const storedUnusable = (understood: DataDecisions | undefined): Set<string> =>
  new Set(Object.values(storedValue(understood, topic, storedSchema) ?? {}).flat());

/**
 * Decides that the files with `problems` are left out of `splits`, the first of which is for
 * training. Throws `data-invalid` if they are many, or if a stored run has used them.
 */
export function decideOnUnusable(
  problems: Problems,
  splits: readonly SplitFiles[],
  noun: string,
  { understood, skipUnusable }: Pick<DataChoices, 'understood' | 'skipUnusable'>,
): Decision[] {
  const stored = storedUnusable(understood);
  const isUsable = ({ path }: ListedFile): boolean => !problems.has(path);
  const files = filesWith(problems, splits).filter(({ name }) => !stored.has(name));
  const isTolerated =
    skipUnusable === true ? splits[0]!.files.some(isUsable) : areFew(splits, isUsable);
  if (files.length > 0 && (understood !== undefined || !isTolerated))
    refuse(files, noun, understood === undefined && splits[0]!.files.some(isUsable));
  const value =
    storedValue(understood, topic, storedSchema) ?? namesByProblem(files, ({ name }) => name);
  const details = Object.entries(value).flatMap(([problem, names]) =>
    names.map((name) => `${name}: ${problem}`),
  );
  const summary = `Left out ${counted(details.length, noun)} that cannot be used: ${listOf(value)}. coordinator inspect and the run's config.json list them.`;
  return details.length === 0 ? [] : [{ topic, isWarning: true, summary, details, value }];
}

/** Throws `data-invalid` for `problems` that show only after the samples have been counted. */
export function refuseUnusable(problems: Problems, split: SplitFiles, noun: string): void {
  if (problems.size > 0)
    refuse(filesWith(problems, [split]), noun, problems.size < split.files.length);
}

/** Unusable files are few if each split keeps most of its files, and each class keeps some. */
function areFew(splits: readonly SplitFiles[], isUsable: (file: ListedFile) => boolean): boolean {
  const all = splits.flatMap(({ files }) => files);
  const { files, labels } = splits[0]!;
  const keptClasses = new Set(labels?.numbers.filter((_, index) => isUsable(files[index]!)));
  return (
    all.length - all.filter(isUsable).length <= Math.ceil(toleratedShare * all.length) &&
    splits.every((split) => 2 * split.files.filter(isUsable).length > split.files.length) &&
    keptClasses.size === new Set(labels?.numbers).size
  );
}

interface NamedProblem {
  readonly name: string;
  readonly path: string;
  readonly problem: string;
}

const filesWith = (problems: Problems, splits: readonly SplitFiles[]): NamedProblem[] =>
  splits.flatMap(({ files, prefix }) =>
    files
      .filter(({ path }) => problems.has(path))
      .map(({ name, path }) => ({ name: prefix + name, path, problem: problems.get(path)! })),
  );

const namesByProblem = (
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

function refuse(files: readonly NamedProblem[], noun: string, canLeaveOut: boolean): never {
  const option =
    files.length > maximumNamed
      ? '--skip-unusable'
      : `--exclude ${shellWord(files.map(({ name }) => name.replaceAll(',', '*')).join())}`;
  const leaveOut = (them: string): string =>
    canLeaveOut ? `, or give ${option} to leave ${them} out` : '';
  const { path, problem } = files[0]!;
  return refuseData(
    files.length === 1
      ? `${path} cannot be used: ${problem}. Replace the ${noun}${leaveOut('it')}.`
      : `${counted(files.length, noun)} cannot be used: ${listOf(namesByProblem(files, (file) => file.path))}. Replace them${leaveOut('them')}.`,
  );
}
