/**
 * The run directory `runs/<name>/`: the files that a run writes for people and for its own resume.
 */
import { mkdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { dirname, join, parse, resolve } from 'node:path';
import { tokenizerConfigName } from '@lockstep/data/core';
import {
  decodeText,
  exists,
  LockstepError,
  makeDirectory,
  objectIn,
  onDisk,
  renamePatiently,
  succeeds,
  sweepTemporaries,
  syncDirectory,
  systemErrorCode,
  temporaryPrefix,
  tokenizerName,
  valueIn,
  writeFileAtomically,
} from '@lockstep/shared';
import { migrateConfig } from '../../migrate/index.ts';
import type { EvaluationLine } from '../../training/arithmetic/evaluation.ts';
import { parseCheckpointName } from '../checkpoint/name.ts';
import { checkpointNames } from '../checkpoint/read.ts';
import { type LineFile, openLineFile } from '../disk/line-file.ts';
import {
  configName,
  logName,
  previewFolders,
  type PreviewFormat,
  previewPath,
  recipeFolder,
  summaryName,
} from './file-table.ts';
import { type History, type HistoryOptions, readHistory } from './history.ts';
import {
  cutLines,
  cutLosses,
  evaluationsName,
  eventLine,
  eventsName,
  type LossLine,
  lossesName,
  type EventLine,
} from './line-files.ts';
import type { Summary } from './summary.ts';

export interface RunDirectory {
  readonly path: string;
  readonly checkpointsPath: string;
  readonly logPath: string;
  readonly modelPath: string;
  /** The directory of the networks as they were at the best evaluation. */
  readonly bestModelPath: string;
  /** The summary of the line files, up to the step that the run resumed or last followed it to. */
  readonly history: History;
  /** Names of workers that an audit found wrong before this process opened the run. */
  readonly wrongWorkers: readonly string[];
  /**
   * Results of the last completed step's evaluations that were made before this process opened the
   * run.
   */
  readonly evaluated: readonly EvaluationLine[];
  /**
   * Cuts the losses and evaluations after the checkpoint that the run resumes, unless that is done.
   * The first new line does so too.
   */
  rewind(): Promise<void>;
  appendLoss(line: LossLine): void;
  /** Removes the lines of later steps from losses.jsonl: a wrong replica has computed them. */
  removeLossesAfter(step: number): void;
  /** Adds a line to evaluations.jsonl. Only for a directory that was opened with `evaluates`. */
  appendEvaluation(line: EvaluationLine): void;
  /** Adds a line with the time to events.jsonl. Overlong strings and lists are shortened. */
  appendEvent(event: EventLine): void;
  /**
   * Adds the start of this coordinator to events.jsonl, with the next term. Wait for it before a
   * worker can see the term.
   */
  recordStart(fields: Readonly<Record<string, unknown>>): Promise<number>;
  /** The term of the last coordinator that has started. */
  term(): number;
  /**
   * Writes all lines so far. Resolves when they would survive power loss. Call it before each
   * checkpoint: a resume needs them.
   */
  flush(): Promise<void>;
  writeConfig(config: object): Promise<void>;
  /** Writes the preview of a step, after the file beside it. Resolves with its path. */
  writePreview(
    step: number,
    format: PreviewFormat,
    bytes: Uint8Array,
    beside?: { readonly ending: string; readonly bytes: Uint8Array },
  ): Promise<string>;
  writeSummary(summary: Summary): Promise<void>;
  close(): Promise<void>;
}

export interface RunDirectoryOptions extends HistoryOptions {
  readonly evaluates?: boolean;
  readonly now?: () => Date;
  /** Called with a warning if lines of the run's files are lost. */
  readonly warn?: (sentence: string) => void;
  /** The files of the recipe, by their paths in the run's copy of it. */
  readonly recipeFiles?: ReadonlyMap<string, Uint8Array> | undefined;
  readonly tokenizer?: string | undefined;
  readonly tokenizerConfig?: string | undefined;
}

/** The folders that every run has from its start. */
export const runFolders = ['grids', 'checkpoints', 'model'];
/** It may list the names of a million classes several times. */
const maximumConfigBytes = 256 * 1024 * 1024;

/** Makes the directory of a new run. Throws `run-exists` if it holds a run already, or `disk`. */
export async function createRunDirectory(
  path: string,
  config: object,
  options: RunDirectoryOptions = {},
): Promise<RunDirectory> {
  if (await holdsRun(path))
    throw new LockstepError(
      'run-exists',
      `${path} holds a run already. Add --resume to continue it, or choose another --run-dir.`,
    );
  await makeContents(path, options);
  await tryRenaming(join(path, 'checkpoints'));
  await writeJson(join(path, configName), config);
  return openRunDirectory(path, 0, await readHistory(path, 0, options), options);
}

/** Removes what a killed process left unfinished, and puts back what it was replacing. */
export async function recoverTemporaries(path: string): Promise<void> {
  for (const name of ['', ...runFolders, 'texts', 'best-model'])
    if (await exists(join(path, name))) await sweepTemporaries(join(path, name));
}

/** Opens a run at a checkpoint of `completedSteps`. Later lines stay until `rewind`: the command may yet be refused. */
export async function resumeRunDirectory(
  path: string,
  completedSteps: number,
  options: RunDirectoryOptions,
): Promise<RunDirectory> {
  await makeContents(path, options);
  const history = await readHistory(path, completedSteps, options, true);
  const cut = async (): Promise<void> => {
    const missing = await cutLosses(join(path, lossesName), completedSteps, history.lossBytes());
    await cutLines(join(path, evaluationsName), history.evaluationBytes());
    if (missing === undefined) return;
    await writeFileAtomically(join(path, lossesName), '');
    options.warn?.(missing);
    history.restartLosses();
  };
  let cutting: Promise<void> | undefined;
  return openRunDirectory(path, completedSteps, history, options, () => (cutting ??= cut()));
}

/**
 * Reads config.json in today's form, unchecked. Throws `resume-invalid` if it is missing,
 * `config-invalid` if it is not JSON.
 */
export async function readRunConfig(path: string): Promise<unknown> {
  const file = join(path, configName);
  const advice = 'restore that file, or choose another --run-dir';
  if (!(await exists(file)))
    throw new LockstepError(
      'resume-invalid',
      `${path} holds a part of a run, but no ${configName}: ${advice}.`,
    );
  const { size } = await onDisk(file, () => stat(file));
  if (size > maximumConfigBytes)
    throw new LockstepError(
      'config-invalid',
      `${file} has ${size} bytes: too large for the config of a run.`,
    );
  const value = valueIn(decodeText(await onDisk(file, () => readFile(file))));
  if (value === undefined)
    throw new LockstepError(
      'config-invalid',
      `${file} is not valid JSON. Restore a good copy, or choose another --run-dir.`,
    );
  return migrateConfig(value);
}

/** Reads summary.json, unchecked; undefined if it is missing or no JSON object. */
export async function readSummary(path: string): Promise<Partial<Summary> | undefined> {
  return objectIn(await readFile(join(path, summaryName), 'utf8').catch(() => ''));
}

/** Whether a directory holds anything of a run. */
export async function holdsRun(path: string): Promise<boolean> {
  for (const name of [configName, lossesName, eventsName, summaryName])
    if (await exists(join(path, name))) return true;
  return (await checkpointNames(join(path, 'checkpoints'))).length > 0;
}

/** Whether a run has completed a step, by its losses, its checkpoints or its summary. */
export async function hasTrained(path: string): Promise<boolean> {
  const losses = await stat(join(path, lossesName)).catch(() => undefined);
  // Every run makes this file at its start, so somebody has tidied up.
  if (losses?.size !== 0 || (await exists(join(path, summaryName)))) return true;
  const names = await checkpointNames(join(path, 'checkpoints'));
  return names.some((name) => parseCheckpointName(name)!.step > 0);
}

async function openRunDirectory(
  path: string,
  completedSteps: number,
  history: History,
  { evaluates = false, now = () => new Date(), warn = () => {} }: RunDirectoryOptions,
  rewind?: () => Promise<void>,
): Promise<RunDirectory> {
  const dropped = (name: string) => (lines: number) => {
    warn(
      `${lines} lines of ${join(path, name)} are lost: the disk could not be written for too long.`,
    );
    appendEvent({ event: 'lines-lost', file: name, lines });
  };
  const files: LineFile[] = [];
  async function open(name: string): Promise<LineFile> {
    try {
      const before = name === eventsName ? undefined : rewind;
      files.push(await openLineFile(join(path, name), dropped(name), before));
      return files.at(-1)!;
    } catch (error) {
      await closeAll(files);
      throw error;
    }
  }
  const losses = await open(lossesName);
  const evaluations = evaluates ? await open(evaluationsName) : undefined;
  const events = await open(eventsName);
  const appendEvent = (event: EventLine): void => events.append(eventLine(event, now()));
  let lastStep = completedSteps;
  let { term } = history.events();
  return {
    path,
    checkpointsPath: join(path, 'checkpoints'),
    logPath: join(path, logName),
    modelPath: join(path, 'model'),
    bestModelPath: join(path, 'best-model'),
    history,
    wrongWorkers: [...history.events().wrongWorkers],
    evaluated: history.past().evaluations.filter(({ step }) => step === completedSteps),
    term: () => term,
    rewind: async () => rewind?.(),
    appendLoss(line) {
      if (line.step !== lastStep + 1)
        throw new Error(
          `losses of step ${line.step} cannot be written after those of step ${lastStep}: steps must be in order`,
        );
      losses.append(JSON.stringify(line));
      lastStep = line.step;
    },
    removeLossesAfter(step) {
      losses.removeLast(lastStep - step);
      lastStep = step;
    },
    appendEvaluation: (line) => evaluations!.append(JSON.stringify(line)),
    appendEvent,
    async recordStart(fields) {
      term += 1;
      events.append(eventLine({ event: 'coordinator-started', term, ...fields }, now()));
      await events.flush();
      return term;
    },
    async flush() {
      for (const file of files) await file.flush();
    },
    writeConfig: (config) => writeJson(join(path, configName), config),
    writePreview: (...preview) => writePreview(path, ...preview),
    writeSummary: (summary) => writeJson(join(path, summaryName), summary),
    close: () => closeAll(files),
  };
}

async function writePreview(
  path: string,
  ...[step, format, bytes, beside]: Parameters<RunDirectory['writePreview']>
): Promise<string> {
  const pathOf = (ending?: string): string => join(path, previewPath(step, format, ending));
  // The folder for images is made with the run directory.
  if (format === 'txt') await makeDirectory(join(path, previewFolders.txt));
  if (beside !== undefined) await writeFileAtomically(pathOf(beside.ending), beside.bytes);
  await writeFileAtomically(pathOf(), bytes);
  return pathOf();
}

/** Closes each file, even if another one cannot be closed. */
async function closeAll(files: readonly LineFile[]): Promise<void> {
  const closings = await Promise.allSettled(files.map((file) => file.close()));
  for (const closing of closings) if (closing.status === 'rejected') throw closing.reason;
}

/**
 * Throws `disk` for a disk that cannot rename a folder, as some mounts of buckets cannot. The run
 * would train without ever having a checkpoint.
 */
async function tryRenaming(checkpoints: string): Promise<void> {
  const folder = join(checkpoints, `${temporaryPrefix}trial`);
  const renamed = `${folder}-renamed`;
  const remove = async (): Promise<void> => {
    for (const each of [folder, renamed]) await rm(each, { recursive: true, force: true });
  };
  await onDisk(checkpoints, async () => {
    await remove();
    try {
      await mkdir(folder);
      await writeFile(join(folder, 'empty'), '');
      await renamePatiently(folder, renamed).catch((cause: unknown) => {
        const code = systemErrorCode(cause) ?? '';
        if (!['ENOSYS', 'ENOTSUP', 'EXDEV'].includes(code)) throw cause;
        throw new LockstepError(
          'disk',
          `The disk of ${checkpoints} cannot rename a folder (${code}), which every checkpoint needs. Choose a --run-dir on another disk; --mirror-to copies a run to a bucket.`,
          { cause },
        );
      });
    } finally {
      await remove().catch(() => {});
    }
  });
}

async function makeContents(
  path: string,
  { recipeFiles, tokenizer, tokenizerConfig }: RunDirectoryOptions,
): Promise<void> {
  for (const name of runFolders) await makeDirectory(join(path, name));
  for (const [name, bytes] of recipeFiles ?? []) {
    const file = join(path, recipeFolder, name);
    // The mirror would upload a file again that was written again.
    if ((await readFile(file).catch(() => undefined))?.equals(bytes) === true) continue;
    await makeDirectory(dirname(file));
    await writeFileAtomically(file, bytes);
  }
  if (tokenizer !== undefined) await writeFileAtomically(join(path, tokenizerName), tokenizer);
  if (tokenizerConfig !== undefined)
    await writeFileAtomically(join(path, tokenizerConfigName), tokenizerConfig);
}

export async function writeJson(path: string, value: object): Promise<void> {
  await writeFileAtomically(path, `${JSON.stringify(value, undefined, 2)}\n`);
}

/** How many runs of a recipe can begin in one second. */
const maximumAttempts = 100;

/**
 * Makes a directory for a new run without --run-dir: `runs/gan-20261123-130501`. Other runs of that
 * second, on any host that shares the disk, get `-2`, `-3` and so on. `firstMade`: the outermost
 * directory that was made.
 */
export async function claimRunDirectory(
  recipe: string,
  now: Date,
): Promise<{ readonly path: string; readonly firstMade: string }> {
  const [day, time] = now
    .toISOString()
    .replace(/[-:]|\..*$/g, '')
    .split('T');
  const wanted = resolve('runs', `${parse(recipe).name.replace(/[^\w.-]/g, '-')}-${day}-${time}`);
  let firstMade: string | undefined;
  for (let attempt = 1; attempt <= maximumAttempts; attempt += 1) {
    const path = attempt === 1 ? wanted : `${wanted}-${attempt}`;
    firstMade = (await makeDirectory(dirname(path))) ?? firstMade;
    // ENOENT: a coordinator that was refused has just removed the runs/ directory that it had made.
    if (!(await onDisk(path, () => succeeds(mkdir(path), 'EEXIST', 'ENOENT')))) continue;
    await onDisk(path, () => syncDirectory(dirname(path)));
    return { path, firstMade: firstMade ?? path };
  }
  const sentence = `${maximumAttempts} runs have begun in ${dirname(wanted)} in this second. Name a directory with --run-dir.`;
  throw new LockstepError('disk', sentence);
}
