/**
 * The history of a run: a summary of bounded size of losses.jsonl, evaluations.jsonl and
 * events.jsonl. Every checkpoint holds it, with how far each file was read, so that whoever opens
 * the run reads only the lines after that.
 */
import { join } from 'node:path';
import { qualityName, writeFileAtomically } from '@lockstep/shared';
import { migrateEvent } from '../../migrate/index.ts';
import type { EvaluationLine } from '../../training/arithmetic/evaluation.ts';
import { historyFileName } from '../checkpoint/header.ts';
import { parseCheckpointName } from '../checkpoint/name.ts';
import { checkpointNames } from '../checkpoint/read.ts';
import type { WatchedPast } from './collapse.ts';
import { condenseEvaluations, condenseEvents } from './condense.ts';
import {
  addEvaluationLine,
  addLossLine,
  createCurveStore,
  type CurveStore,
} from './curve-store.ts';
import { followLines, type Line, longScanBytes, type Summarizer } from './follow-lines.ts';
import {
  encodeHistory,
  type EvaluationSummary,
  type EventSummary,
  type LossSummary,
  readSavedHistory,
  type SavedHistory,
  speedCurveOf,
} from './history-file.ts';
import {
  evaluationsName,
  eventsName,
  lossesName,
  type EventLine,
  totalLoss,
} from './line-files.ts';
import { createLossState, judgeDiscriminator, judgeLoss } from './loss-watch.ts';
import { createScoreState, judgeScores } from './score-watch.ts';

export interface HistoryOptions {
  /** The length of the run, by which its scores are judged. */
  readonly totalSteps?: number | undefined;
  /** Is told the progress of a long scan. */
  readonly info?: ((sentence: string) => void) | undefined;
}

export type History = ReturnType<typeof createHistory>;

/**
 * Reads the history of a run up to step `steps`. `mayWrite`: the caller owns the run, and a long scan
 * is saved in the checkpoint. Throws `disk`, or `resume-invalid` for damage.
 */
export async function readHistory(
  directory: string,
  steps: number,
  options: HistoryOptions,
  mayWrite = false,
): Promise<History> {
  const history = createHistory(directory, options, await readSavedHistory(directory, steps));
  if ((await history.follow(steps)) < longScanBytes || !mayWrite) return history;
  const checkpoints = join(directory, 'checkpoints');
  const names = await checkpointNames(checkpoints);
  const name = names.find((each) => parseCheckpointName(each)!.step === steps);
  if (name !== undefined)
    await writeFileAtomically(join(checkpoints, name, historyFileName), history.encode()).catch(
      (error: Error) =>
        options.info?.(`The next command reads the run's history again: ${error.message}`),
    );
  return history;
}

/** Creates the history of a run as it was saved, or at its beginning. */
function createHistory(
  directory: string,
  { totalSteps = Infinity, info }: HistoryOptions,
  saved?: SavedHistory,
) {
  let step = saved?.step ?? 0;
  let checkpoints: readonly string[] = [];
  // The step from which images of noise count as a collapse depends on the run's length, which
  // `--resume` may change. Then the saved verdict is void, and all evaluations are read again.
  // They are few: that step is the same for all long runs.
  const isSavedVerdictValid =
    saved?.evaluations.watch.stuckFromStep === createScoreState(totalSteps).stuckFromStep;
  const losses = followLines(join(directory, lossesName), saved?.losses, info, lossSummarizer);
  const evaluations = followLines(
    join(directory, evaluationsName),
    isSavedVerdictValid ? saved.evaluations : undefined,
    info,
    createEvaluationSummarizer(totalSteps, () => checkpoints),
  );
  const events = followLines(join(directory, eventsName), saved?.events, info, {
    open: (from): EventSummary =>
      from ?? { term: 0, wentBackInTerm: 0, wrongWorkers: [], entries: [] },
    take: takeEvent,
    condense: (summary) => void (summary.entries = condenseEvents(summary.entries)),
  });
  const speed = speedCurveOf(saved);
  return {
    /** The speed at each step, which no line file has. The live page adds to it. */
    speed,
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
    /** The length of events.jsonl when it was last read. */
    eventBytes: (): number => events.bookmark().bytes,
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
        speed: speed.save(),
      }),
  };
}

type WithCurves<Summary> = Summary & { readonly curves: CurveStore };

const lossSummarizer: Summarizer<SavedHistory['losses'], WithCurves<LossSummary>> = {
  open: (from) => ({
    lastStep: from?.lastStep ?? 0,
    hasGap: from?.hasGap ?? false,
    watch: from?.watch ?? createLossState(),
    curves: createCurveStore(undefined, from?.curves),
  }),
  take(summary, line) {
    const { step, loss, metrics } = line ?? {};
    if (typeof step !== 'number') return void (summary.hasGap = true);
    if (summary.lastStep > 0 && step !== summary.lastStep + 1) summary.hasGap = true;
    summary.lastStep = step;
    const byPhase = loss ?? {};
    judgeLoss(summary.watch, step, totalLoss(byPhase), Object.keys(byPhase));
    judgeDiscriminator(summary.watch, metrics ?? {});
    addLossLine(summary.curves, line!);
  },
  noteLost: (summary) => void (summary.hasGap = true),
};

function createEvaluationSummarizer(
  totalSteps: number,
  checkpoints: () => readonly string[],
): Summarizer<SavedHistory['evaluations'], WithCurves<EvaluationSummary>> {
  return {
    open: (from) => ({
      lines: from?.lines ?? [],
      watch: from?.watch ?? createScoreState(totalSteps),
      curves: createCurveStore(undefined, from?.curves),
    }),
    take(summary, line) {
      if (!isEvaluation(line)) return;
      summary.lines.push(line);
      if (line.evaluation === qualityName) judgeScores(summary.watch, line);
      addEvaluationLine(summary.curves, line);
    },
    condense: (summary) => void (summary.lines = condenseEvaluations(summary.lines, checkpoints())),
  };
}

function isEvaluation(line: Line | undefined): line is Line & EvaluationLine {
  return typeof line?.['step'] === 'number' && line['metrics'] instanceof Object;
}

function takeEvent(summary: EventSummary, line: Line | undefined): void {
  const { event, worker, quarantined, term } = migrateEvent(line ?? {});
  if (typeof event !== 'string') return;
  summary.entries.push(line as EventLine);
  if (event === 'coordinator-started' && Number.isSafeInteger(term))
    summary.term = Math.max(summary.term, term as number);
  if (event === 'went-back' && Number.isSafeInteger(term))
    summary.wentBackInTerm = Math.max(summary.wentBackInTerm, term as number);
  const isWrong = event === 'worker-wrong' && quarantined === true && typeof worker === 'string';
  if (isWrong && !summary.wrongWorkers.includes(worker)) summary.wrongWorkers.push(worker);
}
