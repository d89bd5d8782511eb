/**
 * history.json in a checkpoint: a summary of the run's line files up to that step. But for the curve
 * of the speed, it follows from those files, so a checkpoint without it, or with a damaged one, is
 * as good, and only slower to open.
 */
import { readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { ignoring, objectIn, onDisk, readAt, sha256, withFile } from '@lockstep/shared';
import { historyFileName, maximumHeaderBytes } from '../checkpoint/header.ts';
import { parseCheckpointName } from '../checkpoint/name.ts';
import { checkpointNames } from '../checkpoint/read.ts';
import type { KeptEvaluation } from './condense.ts';
import { createCurveStore, type CurveStore, type SavedCurves } from './curve-store.ts';
import type { EventLine } from './line-files.ts';
import type { LossState } from './loss-watch.ts';
import type { ScoreState } from './score-watch.ts';

/** Raised when the content changes. A file of another version is ignored. */
const version = 1;

/** How far a line file has been read. */
export interface Bookmark {
  readonly bytes: number;
  /** A hash of the last bytes before that place, which a file that was replaced does not have. */
  readonly seam: string;
}

export interface LossSummary {
  lastStep: number;
  /** Whether a line is damaged or missing. */
  hasGap: boolean;
  readonly watch: LossState;
}

export interface EvaluationSummary {
  lines: KeptEvaluation[];
  readonly watch: ScoreState;
}

export interface EventSummary {
  /** The highest term of the run's coordinators; 0 if there were none. */
  term: number;
  /** The term in which the run last went back to an earlier checkpoint; 0 if it never did. */
  wentBackInTerm: number;
  /** Workers that an audit found wrong. */
  readonly wrongWorkers: string[];
  entries: EventLine[];
}

export interface SavedHistory {
  readonly step: number;
  readonly losses: LossSummary & { readonly bookmark: Bookmark; readonly curves: SavedCurves };
  readonly evaluations: EvaluationSummary & {
    readonly bookmark: Bookmark;
    readonly curves: SavedCurves;
  };
  readonly events: EventSummary & { readonly bookmark: Bookmark };
  readonly speed?: SavedCurves;
}

export function encodeHistory(history: SavedHistory): string {
  const body = JSON.stringify(history);
  return `{"version":${version},"sha256":"${sha256(body)}","history":${body}}\n`;
}

/** Undefined for a text that is damaged, or of another version. */
export function decodeHistory(text: string): SavedHistory | undefined {
  const { history, ...file } = objectIn(text) ?? {};
  const isSound = file['version'] === version && file['sha256'] === sha256(JSON.stringify(history));
  return isSound ? (history as SavedHistory) : undefined;
}

/** Reads the history of a run's newest checkpoint up to step `steps` that has one. */
export async function readSavedHistory(
  directory: string,
  steps = Infinity,
): Promise<SavedHistory | undefined> {
  const checkpoints = join(directory, 'checkpoints');
  for (const name of await checkpointNames(checkpoints)) {
    const { step } = parseCheckpointName(name)!;
    if (step > steps) continue;
    const path = join(checkpoints, name, historyFileName);
    const found = await stat(path).catch(() => undefined);
    if (found?.isFile() !== true || found.size > maximumHeaderBytes) continue;
    const history = decodeHistory(await readFile(path, 'utf8').catch(() => ''));
    if (history?.step === step) return history;
  }
  return undefined;
}

/**
 * The curve of the speed up to the step of a history. Training goes on while a checkpoint is written,
 * so the file may have later points.
 */
export function speedCurveOf(history: SavedHistory | undefined): CurveStore {
  const { speed, step = 0 } = history ?? {};
  const kept = speed && { ...speed, steps: speed.steps.filter((each) => each <= step) };
  return createCurveStore(undefined, kept);
}

const seamBytes = 256;

/** The bookmark at a place in a file. If the file ends before that, its `bytes` are fewer. */
export async function bookmarkAt(path: string, bytes: number): Promise<Bookmark> {
  const start = Math.max(0, bytes - seamBytes);
  const reading = () =>
    ignoring(
      withFile(path, 'r', (file) => readAt(file, start, bytes)),
      'ENOENT',
    );
  const last = (bytes === 0 ? undefined : await onDisk(path, reading)) ?? Buffer.alloc(0);
  return { bytes: start + last.length, seam: sha256(last) };
}

/** Compares a file with a bookmark: `same` up to there, `shorter`, or with `other` content. */
export async function compareWithBookmark(
  path: string,
  { bytes, seam }: Bookmark,
): Promise<'same' | 'shorter' | 'other'> {
  const found = await bookmarkAt(path, bytes);
  return found.bytes < bytes ? 'shorter' : bytes === 0 || found.seam === seam ? 'same' : 'other';
}
