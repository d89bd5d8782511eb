/**
 * The history of a run: a summary of bounded size of losses.jsonl, evaluations.jsonl and
 * events.jsonl. Every checkpoint holds it, with how far each file was read, so that whoever opens
 * the run reads only the lines after that.
 */
import { stat } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { LockstepError, qualityName, writeFileAtomically } from '@lockstep/shared';
import type { EvaluationLine } from '../../training/arithmetic/evaluation.ts';
import { historyFileName } from '../checkpoint/header.ts';
import { parseCheckpointName } from '../checkpoint/name.ts';
import { checkpointNames } from '../checkpoint/read.ts';
import { formatBytes } from '../disk/disk-space.ts';
import { linesOf, parseLine } from '../disk/line-file.ts';
import type { WatchedPast } from './collapse.ts';
import { condenseEvaluations, condenseEvents } from './condense.ts';
import { addEvaluationLine, addLossLine, createCurveStore } from './curve-store.ts';
import {
  type Bookmark,
  bookmarkAt,
  compareWithBookmark,
  encodeHistory,
  type EventSummary,
  readSavedHistory,
  type SavedHistory,
} from './history-file.ts';
import { evaluationsName, eventsName, lossesName, type RunEvent, totalLoss } from './line-files.ts';
import { createLossState, judgeLoss } from './loss-watch.ts';
import { createScoreState, judgeScores } from './score-watch.ts';

type Line = Readonly<Record<string, unknown>>;

export interface HistoryOptions {
  /** The length of the run, by which its scores are judged. */
  readonly totalSteps?: number | undefined;
  /** Is told the progress of a long scan. */
  readonly info?: ((sentence: string) => void) | undefined;
}

export type History = ReturnType<typeof createHistory>;

/** From so many unread bytes on, a scan shows its progress, and is saved for the next command. */
const longScanBytes = 8e6;
const progressEveryMs = 5000;
/** After how many lines of a scan the evaluations and events are condensed. */
const condenseEvery = 4096;

/** Reads the history of a run up to step `steps`. Throws `disk`, or `resume-invalid` for damage. */
export async function readHistory(
  directory: string,
  steps: number,
  options: HistoryOptions,
): Promise<History> {
  const history = createHistory(directory, options, await readSavedHistory(directory, steps));
  if ((await history.follow(steps)) < longScanBytes) return history;
  const checkpoints = join(directory, 'checkpoints');
  const names = await checkpointNames(checkpoints);
  const name = names.find((each) => parseCheckpointName(each)!.step === steps);
  if (name !== undefined)
    await writeFileAtomically(join(checkpoints, name, historyFileName), history.encode()).catch(
      (error: Error) => options.info?.(`The next command reads it again: ${error.message}`),
    );
  return history;
}

/** Creates the history of a run as it was saved, or at its beginning. */
export function createHistory(
  directory: string,
  { totalSteps = Infinity, info }: HistoryOptions,
  saved?: SavedHistory,
) {
  let step = saved?.step ?? 0;
  let checkpoints: readonly string[] = [];
  const newScores = () => createScoreState(totalSteps);
  // Only a short run is judged by its length, so its evaluations are soon read again.
  const isJudgedAlike = saved?.evaluations.watch.stuckFromStep === newScores().stuckFromStep;
  const losses = followLines(join(directory, lossesName), saved?.losses, info, {
    open: (from) => ({
      lastStep: from?.lastStep ?? 0,
      hasGap: from?.hasGap ?? false,
      watch: from?.watch ?? createLossState(),
      curves: createCurveStore(undefined, from?.curves),
    }),
    take(summary, line) {
      const { step: now, loss } = line ?? {};
      if (typeof now !== 'number') return void (summary.hasGap = true);
      if (summary.lastStep > 0 && now !== summary.lastStep + 1) summary.hasGap = true;
      summary.lastStep = now;
      const byPhase = (loss ?? {}) as object;
      judgeLoss(summary.watch, now, totalLoss(byPhase), Object.keys(byPhase));
      addLossLine(summary.curves, line!);
    },
    noteLost: (summary) => void (summary.hasGap = true),
  });
  const evaluations = followLines(
    join(directory, evaluationsName),
    isJudgedAlike ? saved.evaluations : undefined,
    info,
    {
      open: (from) => ({
        lines: from?.lines ?? [],
        watch: from?.watch ?? newScores(),
        curves: createCurveStore(undefined, from?.curves),
      }),
      take(summary, line) {
        if (!isEvaluation(line)) return;
        summary.lines.push(line);
        if (line.evaluation === qualityName) judgeScores(summary.watch, line);
        addEvaluationLine(summary.curves, line);
      },
      condense: (summary) => void (summary.lines = condenseEvaluations(summary.lines, checkpoints)),
    },
  );
  const events = followLines(join(directory, eventsName), saved?.events, info, {
    open: (from): EventSummary =>
      from ?? { term: 0, wentBackInTerm: 0, wrongWorkers: [], entries: [] },
    take: takeEvent,
    condense: (summary) => void (summary.entries = condenseEvents(summary.entries)),
  });
  return {
    /** Reads the lines that are new, up to step `steps`. Resolves with their bytes. */
    async follow(steps: number): Promise<number> {
      checkpoints = await checkpointNames(join(directory, 'checkpoints'));
      const range = { known: step, last: steps };
      const reads = await Promise.allSettled([
        losses.read(range),
        evaluations.read(range),
        events.read(),
      ]);
      step = steps;
      return reads.reduce((bytes, read) => {
        if (read.status === 'rejected') throw read.reason;
        return bytes + read.value;
      }, 0);
    },
    /** The length of losses.jsonl up to the history's step; undefined if the file lacks a line. */
    lossBytes(): number | undefined {
      const { lastStep, hasGap } = losses.summary();
      return lastStep === step && !hasGap ? losses.bookmark().bytes : undefined;
    },
    /** Goes on in a new, empty losses.jsonl. */
    restartLosses(): void {
      Object.assign(losses.summary(), { lastStep: step, hasGap: false });
      losses.restart();
    },
    /** The length of evaluations.jsonl up to the history's step. */
    evaluationBytes: (): number => evaluations.bookmark().bytes,
    past: (): WatchedPast => ({
      lossState: losses.summary().watch,
      scoreState: evaluations.summary().watch,
      evaluations: evaluations.summary().lines,
    }),
    events: (): Readonly<EventSummary> => events.summary(),
    /** The text of history.json. */
    encode: (): string =>
      encodeHistory({
        step,
        losses: { ...losses.save(), curves: losses.summary().curves.save() },
        evaluations: { ...evaluations.save(), curves: evaluations.summary().curves.save() },
        events: events.save(),
      }),
  };
}

function isEvaluation(line: Line | undefined): line is Line & EvaluationLine {
  return typeof line?.['step'] === 'number' && line['metrics'] instanceof Object;
}

function takeEvent(summary: EventSummary, line: Line | undefined): void {
  // The term was called `epoch` up to version 0.1.0.
  const { event, worker, quarantined, epoch, term = epoch } = line ?? {};
  if (typeof event !== 'string') return;
  summary.entries.push(line as RunEvent);
  if (event === 'coordinator-started' && Number.isSafeInteger(term))
    summary.term = Math.max(summary.term, term as number);
  if (event === 'went-back' && Number.isSafeInteger(term))
    summary.wentBackInTerm = Math.max(summary.wentBackInTerm, term as number);
  const isWrong = event === 'worker-wrong' && quarantined === true && typeof worker === 'string';
  if (isWrong && !summary.wrongWorkers.includes(worker)) summary.wrongWorkers.push(worker);
}

/** How the lines of one file are summed up. */
interface Summarizer<Saved, Summary> {
  open(saved: Saved | undefined): Summary;
  /** `line` is undefined if it is damaged. */
  take(summary: Summary, line: Line | undefined): void;
  condense?(summary: Summary): void;
  /** Called if the file lacks lines that the summary has. */
  noteLost?(summary: Summary): void;
}

/** The steps that a summary has already, and the last one to add. */
interface StepRange {
  readonly known: number;
  readonly last: number;
}

const startOfFile: Bookmark = { bytes: 0, seam: '' };

function followLines<Saved extends { readonly bookmark: Bookmark }, Summary>(
  path: string,
  saved: Saved | undefined,
  info: HistoryOptions['info'],
  summarizer: Summarizer<Saved, Summary>,
) {
  let summary = summarizer.open(saved);
  let bookmark = saved?.bookmark ?? startOfFile;
  return {
    summary: (): Summary => summary,
    bookmark: (): Bookmark => bookmark,
    restart: (): void => void (bookmark = startOfFile),
    save: (): Summary & { readonly bookmark: Bookmark } => ({ ...summary, bookmark }),
    async read(range?: StepRange): Promise<number> {
      const file = await compareWithBookmark(path, bookmark);
      // A shorter file has lost lines, as a mirror does whose machine died. The summary is right.
      const isWhole = file !== 'shorter';
      if (!isWhole) summarizer.noteLost?.(summary);
      if (file === 'other') summary = summarizer.open(undefined);
      const start = file === 'same' ? bookmark.bytes : 0;
      const showProgress = await startProgress(path, start, info);
      let [end, count] = [start, 0];
      try {
        for await (const line of linesOf(path, start)) {
          const value = parseLine(line);
          const step = range && value?.['step'];
          if (!line.isWhole || (typeof step === 'number' && step > range!.last)) break;
          ({ end } = line);
          if (isWhole || typeof step !== 'number' || step > range!.known)
            summarizer.take(summary, value);
          if ((count += 1) % condenseEvery > 0) continue;
          summarizer.condense?.(summary);
          showProgress(end);
        }
      } catch (error) {
        // A line without an end, such as the zeros that power loss leaves, ends the history.
        if (!(error instanceof LockstepError) || error.code !== 'resume-invalid') throw error;
      } finally {
        bookmark = await bookmarkAt(path, end);
      }
      summarizer.condense?.(summary);
      return end - start;
    },
  };
}

/** Returns the function that logs, every few seconds, how far a long scan of a file has come. */
async function startProgress(
  path: string,
  start: number,
  info: HistoryOptions['info'],
): Promise<(end: number) => void> {
  const { size = 0 } = (await stat(path).catch(() => undefined)) ?? {};
  let dueMs = 0;
  return (end) => {
    if (end - start < longScanBytes || performance.now() < dueMs) return;
    dueMs = performance.now() + progressEveryMs;
    info?.(
      `Indexing ${basename(path)}, which is needed once: ${Math.floor((100 * end) / size)} % of ${formatBytes(size)}.`,
    );
  };
}
