/**
 * The run's files of JSON lines. losses.jsonl and evaluations.jsonl have no times, so that equal
 * runs have equal files.
 */
import { existsSync, statSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { LockstepError, onDisk, renamePatiently, syncDirectory } from '@lockstep/shared';
import type { EvaluationLine } from '../../training/arithmetic/evaluation.ts';
import { stepName } from '../checkpoint/name.ts';
import { cutFile, linesOf, parseLine } from '../disk/line-file.ts';

/** The losses of one step, as losses.jsonl has them. Numbers that are not finite become null. */
export interface LossLine {
  readonly step: number;
  /** How many images the run has seen by the end of this step. */
  readonly images: number;
  readonly [field: string]: unknown;
}

/**
 * Makes losses.jsonl end with step `steps`. If earlier lines are missing, keeps it under another
 * name, and resolves with a warning.
 */
export async function cutLosses(path: string, steps: number): Promise<string | undefined> {
  if (steps === 0) {
    if (existsSync(path)) await cutFile(path, 0);
    return undefined;
  }
  const fault = await cutAfter(path, steps);
  if (fault === undefined) return undefined;
  const hasContent = (statSync(path, { throwIfNoEntry: false })?.size ?? 0) > 0;
  const kept = hasContent
    ? `, and its old content is kept in ${await setAside(path, steps + 1)}`
    : '';
  return `${path} ${fault}, but the checkpoint is of step ${steps}. It begins again with step ${steps + 1}${kept}; the weights are not affected.`;
}

/**
 * Removes from losses.jsonl what follows step `steps`, or says what is wrong with the lines up to
 * it.
 */
async function cutAfter(path: string, steps: number): Promise<string | undefined> {
  let count = 0;
  let last: number | undefined;
  let end = 0;
  try {
    for await (const line of linesOf(path)) {
      if (last === steps) break;
      const step = parseLine(line)?.['step'];
      count += 1;
      if (typeof step !== 'number') return `is damaged in line ${count}`;
      if (last !== undefined && step !== last + 1) return `goes from step ${last} to step ${step}`;
      if (step > steps) return `begins with step ${step}`;
      last = step;
      ({ end } = line);
    }
  } catch (error) {
    if (!(error instanceof LockstepError) || error.code === 'disk') throw error;
    if (last !== steps) return `is damaged after line ${count}`;
  }
  if (last !== steps) return last === undefined ? 'is missing or empty' : `ends with step ${last}`;
  await cutFile(path, end);
  return undefined;
}

/**
 * Renames a losses.jsonl that cannot be continued, and resolves with its new path. Never replaces
 * an earlier one.
 */
async function setAside(path: string, nextStep: number): Promise<string> {
  const stem = join(dirname(path), `${basename(path, '.jsonl')}.before-${stepName(nextStep)}`);
  let aside = `${stem}.jsonl`;
  for (let number = 2; existsSync(aside); number += 1) aside = `${stem}-${number}.jsonl`;
  await onDisk(path, async () => {
    await renamePatiently(path, aside);
    await syncDirectory(dirname(path));
  });
  return aside;
}

export const evaluationsName = 'evaluations.jsonl';

export async function readEvaluations(directory: string): Promise<EvaluationLine[]> {
  const found: EvaluationLine[] = [];
  for await (const line of linesOf(join(directory, evaluationsName))) {
    const value = parseLine(line);
    if (value !== undefined) found.push(value as unknown as EvaluationLine);
  }
  return found;
}

/** The loss of each step in a run's losses.jsonl, summed over its phases that are not `ignored`. */
export async function* readLosses(
  directory: string,
  ignored: readonly string[] = [],
): AsyncGenerator<{ step: number; value: number; phases: string[] }> {
  for await (const line of linesOf(join(directory, 'losses.jsonl'))) {
    const { step, loss = {} } = (parseLine(line) ?? {}) as { step?: number; loss?: object };
    const counted = Object.fromEntries(
      Object.entries(loss).filter(([phase]) => !ignored.includes(phase)),
    );
    if (step !== undefined) yield { step, value: totalLoss(counted), phases: Object.keys(counted) };
  }
}

/** Sums the losses of a step's phases. One that is not finite counts as 0, as its null does. */
export function totalLoss(byPhase: object): number {
  return Object.values(byPhase).reduce(
    (sum: number, each: unknown) => sum + (Number.isFinite(each) ? (each as number) : 0),
    0,
  );
}

/** Cuts evaluations.jsonl after step `steps`, and before a torn last line. Throws `disk`. */
export async function cutEvaluations(path: string, steps: number): Promise<void> {
  let end = 0;
  for await (const line of linesOf(path)) {
    const value = parseLine(line) as EvaluationLine | undefined;
    if (!line.isWhole || (value !== undefined && value.step > steps)) {
      await cutFile(path, end);
      break;
    }
    ({ end } = line);
  }
}

/** Something that happened to a run. The names in `event` are public. */
export interface RunEvent {
  readonly event: string;
  readonly [field: string]: unknown;
}

/** The longest line of events.jsonl, in characters. */
export const maximumEventLength = 16_384;
const shortString = 500;
const shortList = 50;

/**
 * The line of events.jsonl for an event. One that would be too long is shortened and marked
 * `"shortened": true`.
 */
export function eventLine(event: RunEvent, time: Date): string {
  const whole = { time: time.toISOString(), ...event };
  const line = JSON.stringify(whole);
  if (line.length <= maximumEventLength) return line;
  const shortened = JSON.stringify({ ...whole, shortened: true }, (_, value: unknown) =>
    shorten(value),
  );
  if (shortened.length <= maximumEventLength) return shortened;
  return JSON.stringify({ time: whole.time, event: shorten(event.event), shortened: true });
}

function shorten(value: unknown): unknown {
  if (typeof value === 'string' && value.length > shortString)
    return `${value.slice(0, shortString)}…`;
  return Array.isArray(value) ? value.slice(0, shortList) : value;
}

export const eventsName = 'events.jsonl';

/** Whether a run has ever written a checkpoint, by events.jsonl. */
export async function hadCheckpoint(directory: string): Promise<boolean> {
  for await (const line of linesOf(join(directory, eventsName)))
    if (parseLine(line)?.['event'] === 'checkpoint') return true;
  return false;
}

/** The device of the first worker that joined a run, as events.jsonl names it. */
export async function readFirstDevice(directory: string): Promise<string | undefined> {
  for await (const line of linesOf(join(directory, eventsName))) {
    const { event, device } = parseLine(line) ?? {};
    if (event === 'worker-joined' && typeof device === 'string') return device;
  }
  return undefined;
}

/**
 * The highest term of earlier coordinators (0 if there were none), and the workers that an audit
 * found wrong, by events.jsonl.
 */
export async function earlierLives(
  path: string,
): Promise<{ readonly term: number; readonly wrongWorkers: readonly string[] }> {
  let last = 0;
  const wrongWorkers = new Set<string>();
  for await (const line of linesOf(path)) {
    // Parsing all lines would take time.
    if (!/coordinator-started|worker-wrong/.test(line.text)) continue;
    const { event, worker, quarantined, epoch, term = epoch } = parseLine(line) ?? {};
    // The term was called `epoch` up to version 0.1.0.
    if (event === 'coordinator-started' && typeof term === 'number' && Number.isSafeInteger(term))
      last = Math.max(last, term);
    if (event === 'worker-wrong' && quarantined === true && typeof worker === 'string')
      wrongWorkers.add(worker);
  }
  return { term: last, wrongWorkers: [...wrongWorkers] };
}
