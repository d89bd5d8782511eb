/**
 * Finds what a command line starts from: the run of --resume, the file of --config, or nothing.
 * `--resume` starts a run if there is none yet, so that a supervisor can always pass it.
 */
import { existsSync } from 'node:fs';
import { readdir, readFile, stat } from 'node:fs/promises';
import { basename, dirname, isAbsolute, join, relative, resolve } from 'node:path';
import {
  closestNames,
  decodeSettings,
  flagOf,
  LockstepError,
  msg,
  option,
  parseJson,
  shellWord,
  silentLogger,
  tokenizerName,
} from '@lockstep/shared';
import { migrateConfig } from '../migrate/index.ts';
import type { CommandLine } from '../options/command-line.ts';
import { stepName } from '../options/step-name.ts';
import { optionTable } from '../options/option-table.ts';
import type { Base, ConfigFile } from '../options/resolve-options.ts';
import { checkpointNames, locateCheckpoints } from '../storage/checkpoint/read.ts';
import { withOwnCopies } from './initial-weights/bases.ts';
import { openBucket } from '../storage/mirror/bucket.ts';
import { acquireLock } from '../storage/disk/lock.ts';
import { checkOwnFolders } from '../storage/lifecycle/descent.ts';
import { surveyLinkedFolders } from '../storage/lifecycle/linked-folders.ts';
import { completeRestore, isBeingRestored, restoreRun } from '../storage/mirror/restore.ts';
import { loadTokenizer } from './resources.ts';
import { chooseCode, trustTyped } from './run-code/run-code.ts';
import { readRunMetadata } from './run-metadata.ts';
import { summaryName } from '../storage/run/file-table.ts';
import { hasTrained, holdsRun, readRunConfig } from '../storage/run/run-directory.ts';

export interface Origin {
  /** The run directory to resume; undefined for a new run. */
  readonly resumes: string | undefined;
  /** The step of the checkpoint to resume; undefined for the newest. */
  readonly step: number | undefined;
  readonly base: Base | undefined;
  /** Says which run was taken, if no --run-dir named one, and that its copy of the recipe is. */
  readonly choice?: string | undefined;
  /** Warnings about the file of --config, or about the flags of a resumed run. */
  readonly warnings?: readonly string[];
}

const sources = { recipe: 'recipe-invalid', data: 'data-invalid' } as const;

/**
 * Finds the run or the file that a command line starts from. `needed`: what must still be where
 * that file says, unless a flag names it. `onlyReads`: the run's model is used, and not trained on.
 */
export async function findOrigin(
  commandLine: CommandLine,
  needed: readonly (keyof typeof sources)[] = ['recipe', 'data'],
  onlyReads = false,
): Promise<Origin> {
  const { resume, config, step, typed } = commandLine;
  await trustTyped(typed);
  const {
    resumes,
    choice,
    warnings: ofRestore = [],
  } = resume ? await resumedDirectory(commandLine, onlyReads) : noRun;
  if (!resume && step !== undefined && typeof typed.initFrom === 'string')
    throw new LockstepError(
      'usage',
      `--step requires --resume. To start a new run from that step, drop it and give --init-from ${shellWord(join(typed.initFrom, 'checkpoints', stepName(step)))}`,
    );
  if (resume && resumes === undefined && step !== undefined)
    throw new LockstepError(
      'resume-invalid',
      `There is no run to rewind to step ${step}. Name its directory with --run-dir.`,
    );
  const path = resumes === undefined ? config : join(resumes, 'config.json');
  if (path === undefined || (resume && resumes === undefined))
    return { resumes, step, base: undefined, choice };
  const { file, warnings } =
    resumes === undefined
      ? await readConfigOption(path)
      : { file: await readRunConfig(resumes), warnings: [...ofRestore] };
  if (typeof file !== 'object' || file === null || Array.isArray(file))
    throw new LockstepError('config-invalid', `${path} is not a JSON object of options.`);
  const stored = withOwnTokenizer(path, await withOwnBases(path, file));
  // A file that a person wrote counts as a command line.
  const isOfRun = resumes !== undefined || stored.file.about !== undefined;
  const { base, remark } = isOfRun
    ? await chooseCode(stored, typed, onlyReads)
    : { base: stored, remark: undefined };
  for (const name of needed) {
    const nameOrPath = base.file[name];
    if (
      typed[name] !== undefined ||
      typeof nameOrPath !== 'string' ||
      !isAbsolute(nameOrPath) ||
      existsSync(nameOrPath)
    )
      continue;
    throw new LockstepError(
      sources[name],
      msg`${path} has ${option({ [name]: nameOrPath })}, which no longer exists: give its new location with ${option(name)}.`,
    );
  }
  if (resumes !== undefined) warnings.push(...(await checkTokenizer(commandLine, base)));
  const isUntrained =
    resumes !== undefined && (await checkpointNames(join(resumes, 'checkpoints'))).length === 0;
  return {
    resumes,
    step,
    base: { ...base, isUntrained },
    choice: [choice, remark].filter(Boolean).join(' ') || undefined,
    warnings,
  };
}

/**
 * Has a run use its own copy of its tokenizer, whatever has become of the file that it began with.
 */
function withOwnTokenizer(path: string, file: ConfigFile): Base {
  const own = join(dirname(path), tokenizerName);
  const hasOwn = file.about !== undefined && file.tokenizer !== undefined && existsSync(own);
  return { path, file: hasOwn ? { ...file, tokenizer: own } : file };
}

/**
 * Refuses a `--tokenizer` with other contents than that of the resumed run. One that cannot be read
 * only gets a warning: supervisors repeat the first command, and the run has its own copy.
 */
async function checkTokenizer({ typed }: CommandLine, { file }: Base): Promise<string[]> {
  if (typed.tokenizer === undefined || typeof file.tokenizer !== 'string') return [];
  const nameOrPath = optionTable.tokenizer.check(flagOf('tokenizer'), typed.tokenizer);
  const own = await loadTokenizer(file.tokenizer, silentLogger);
  const named = await loadTokenizer(nameOrPath, silentLogger).catch((error: unknown) => {
    if (error instanceof LockstepError) return undefined;
    throw error;
  });
  if (named === undefined)
    return [`--tokenizer ${nameOrPath} cannot be read: the run keeps its own, ${own.path}.`];
  if (named.sha256 === own.sha256) return [];
  throw new LockstepError(
    'resume-invalid',
    `--tokenizer cannot change when a run is resumed: ${nameOrPath} differs from the run's ${own.path}. Drop the flag, or start a new run.`,
  );
}

/** Has a run that was restored from its mirror use the bases that came with it. */
async function withOwnBases(path: string, file: ConfigFile): Promise<ConfigFile> {
  const { bases } = readRunMetadata(file);
  return bases === undefined
    ? file
    : {
        ...file,
        about: { ...(file.about as object), bases: await withOwnCopies(bases, dirname(path)) },
      };
}

async function readConfigOption(path: string): Promise<{ file: unknown; warnings: string[] }> {
  const bytes = await readFile(path).catch((error: Error) => {
    throw new LockstepError(
      'config-invalid',
      `--config ${path} cannot be read: ${error.message}.`,
      { cause: error },
    );
  });
  const text = decodeSettings(bytes, `--config ${path}`, 'config-invalid');
  let file: unknown;
  try {
    file = parseJson(text);
  } catch (error) {
    throw new LockstepError(
      'config-invalid',
      `--config ${path} is not JSON: ${(error as Error).message}.`,
      { cause: error },
    );
  }
  return {
    file: migrateConfig(file),
    warnings: repeatedKeys(text).map(
      (name) => `${path} has '${name}' more than once: the last one counts.`,
    ),
  };
}

/** The keys that the outermost object of valid JSON repeats, which `JSON.parse` does not tell. */
function repeatedKeys(json: string): string[] {
  const keys: string[] = [];
  let depth = 0;
  for (const [token, quoted, colon] of json.matchAll(/("(?:[^"\\]|\\.)*")(\s*:)?|[{}]/g))
    if (quoted === undefined) depth += token === '{' ? 1 : -1;
    else if (depth === 1 && colon !== undefined) keys.push(JSON.parse(quoted) as string);
  return [...new Set(keys.filter((key, index) => keys.indexOf(key) !== index))];
}

type RunLookup = Pick<Origin, 'resumes' | 'choice' | 'warnings'>;
const noRun: RunLookup = { resumes: undefined };

/** The run to resume: `--run-dir`, from its mirror if it is gone, or one of runs/. */
async function resumedDirectory(commandLine: CommandLine, onlyReads: boolean): Promise<RunLookup> {
  const { dryRun } = commandLine;
  const { runDir, mirrorTo } = commandLine.typed;
  if (runDir !== undefined) {
    const directory = resolve(optionTable.runDir.check(flagOf('runDir'), runDir));
    if (dryRun !== true && (await isBeingRestored(directory))) return restore(directory, undefined);
    if (await holdsRun(directory)) return { resumes: directory };
    if (typeof mirrorTo !== 'string' || mirrorTo === 'none') return noRun;
    if (dryRun === true)
      return {
        ...noRun,
        choice: `A dry run does not look in ${mirrorTo}, which may hold a run to resume.`,
      };
    return restore(directory, optionTable.mirrorTo.check(flagOf('mirrorTo'), mirrorTo));
  }
  return chooseRun(commandLine, onlyReads);
}

/**
 * The newest run in runs/ that is of use. To read a model, that needs a checkpoint. To train, it
 * needs to have trained: one that was started by mistake must not hide the one that was meant. But
 * a complete run hides no newer one, unless the command gives it more to do.
 */
async function chooseRun({ typed, step }: CommandLine, onlyReads: boolean): Promise<RunLookup> {
  const newestFirst = await listRuns('runs');
  const [newest] = newestFirst;
  if (newest === undefined) return noRun;
  const needsCheckpoint = onlyReads || step !== undefined;
  const goesFurther = needsCheckpoint || (typed.epochs ?? typed.steps) !== undefined;
  for (const name of newestFirst) {
    const hasCheckpoint = (await locateCheckpoints(join(name, 'checkpoints'))).size > 0;
    if (!hasCheckpoint && (needsCheckpoint || !(await hasTrained(name)))) continue;
    if (name !== newest && !goesFurther && existsSync(join(name, summaryName))) break;
    const which = hasCheckpoint ? 'with a checkpoint' : 'that has trained';
    const newer =
      name === newest
        ? ''
        : ` ${newest} is newer, but has ${hasCheckpoint ? 'none' : 'not'}: to use that, give --run-dir ${shellWord(newest)}.`;
    return { resumes: resolve(name), choice: `Taking ${name}, the newest run ${which}.${newer}` };
  }
  return { resumes: resolve(newest), choice: `Taking ${newest}, the newest run.` };
}

/** Fetches a run from its mirror, or without `url` completes a restore that was interrupted. */
async function restore(directory: string, url: string | undefined): Promise<RunLookup> {
  const warnings: string[] = [];
  const warn = (sentence: string): void => void warnings.push(sentence);
  const { release } = await acquireLock('run-directory', directory);
  try {
    checkOwnFolders(directory, await surveyLinkedFolders(directory));
    if (url === undefined) await completeRestore(directory, warn);
    else if (!(await restoreRun(directory, await openBucket(url), warn))) return noRun;
    return { resumes: directory, warnings };
  } finally {
    await release();
  }
}

/** The paths of the runs in a folder, the one that was last started or resumed first. */
export async function listRuns(folder: string): Promise<string[]> {
  const dated = (await readdir(folder).catch(() => [])).map(async (name) => {
    const config = await stat(join(folder, name, 'config.json')).catch(() => undefined);
    return { path: join(folder, name), time: config?.mtimeMs ?? 0 };
  });
  return (await Promise.all(dated))
    .filter(({ time }) => time > 0)
    .toSorted((a, b) => b.time - a.time)
    .map(({ path }) => path);
}

const maximumNear = 3;

/** Runs with names similar to `directory`, beside it or in runs/, in case its name was mistyped. */
export async function runsNear(directory: string): Promise<string[]> {
  const runs: string[] = [];
  for (const parent of new Set([dirname(resolve(directory)), resolve('runs')]))
    for (const name of closestNames(
      basename(resolve(directory)),
      await readdir(parent).catch(() => []),
    )) {
      const path = relative('', join(parent, name)) || '.';
      if (runs.length < maximumNear && (await holdsRun(path).catch(() => false))) runs.push(path);
    }
  return runs;
}
