/**
 * The run's files of JSON lines. losses.jsonl and evaluations.jsonl have no times, so that equal
 * runs have equal files.
 */
import { existsSync, statSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { LockstepError, onDisk, renamePatiently, syncDirectory } from '@lockstep/shared';
import { stepName } from '../checkpoint/name.ts';
import { cutFile, linesOf, parseLine } from '../disk/line-file.ts';

export const lossesName = 'losses.jsonl';

/** The losses of one step, as losses.jsonl has them. Numbers that are not finite become null. */
export interface LossLine {
  readonly step: number;
  /** How many images the run has seen by the end of this step. */
  readonly images: number;
  readonly [field: string]: unknown;
}

/**
 * Makes losses.jsonl end with step `steps`. If earlier lines are missing, keeps it under another
 * name, and resolves with a warning. `bytes`: the length of the lines up to that step, if they are
 * known to be sound.
 */
export async function cutLosses(
  path: string,
  steps: number,
  bytes = steps === 0 ? 0 : undefined,
): Promise<string | undefined> {
  if (bytes !== undefined) return cutLines(path, bytes).then(() => undefined);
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

/** Cuts a line file to a length, if it exists. Throws `disk`. */
export async function cutLines(path: string, bytes: number): Promise<void> {
  if (existsSync(path)) await cutFile(path, bytes);
}

/** The loss of the steps from `first` to `last` in a run's losses.jsonl, summed over its phases that are not `ignored`. */
export async function* readLosses(
  directory: string,
  first: number,
  last: number,
  ignored: readonly string[] = [],
): AsyncGenerator<{ step: number; value: number }> {
  const path = join(directory, lossesName);
  for await (const { step, loss = {} } of lossLinesOf(path, await findStep(path, first))) {
    if (step > last) return;
    const counted = Object.entries(loss as object).filter(([phase]) => !ignored.includes(phase));
    if (step >= first) yield { step, value: totalLoss(Object.fromEntries(counted)) };
  }
}

/** How near a binary search in losses.jsonl comes to its step. */
const nearBytes = 64 * 1024;

/** The last line of a run's losses.jsonl; undefined if it has none. */
export async function readLastLoss(directory: string): Promise<LossLine | undefined> {
  const path = join(directory, lossesName);
  let last: LossLine | undefined;
  for await (const line of lossLinesOf(path, await findStep(path, Infinity))) last = line;
  return last;
}

/** A position in losses.jsonl shortly before the line of a step. */
async function findStep(path: string, step: number): Promise<number> {
  let [low, high] = [0, statSync(path, { throwIfNoEntry: false })?.size ?? 0];
  while (high - low > nearBytes) {
    const middle = Math.floor((low + high) / 2);
    const lines = lossLinesOf(path, middle);
    const { value } = await lines.next();
    await lines.return();
    if (value !== undefined && value.step < step) low = middle;
    else high = middle;
  }
  return low;
}

/** The sound lines of losses.jsonl from byte `start` on, which may lie within a line. */
async function* lossLinesOf(path: string, start: number): AsyncGenerator<LossLine, void> {
  for await (const line of linesOf(path, start)) {
    const value = parseLine(line);
    if (typeof value?.['step'] === 'number') yield value as LossLine;
  }
}

/** Sums the losses of a step's phases. One that is not finite counts as 0, as its null does. */
export function totalLoss(byPhase: object): number {
  return Object.values(byPhase).reduce(
    (sum: number, each: unknown) => sum + (Number.isFinite(each) ? (each as number) : 0),
    0,
  );
}

/** Something that happened to a run. The names in `event` are public. */
export interface EventLine {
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
export function eventLine(event: EventLine, time: Date): string {
  const whole = { time: time.toISOString(), ...event };
  const line = JSON.stringify(whole);
  if (line.length <= maximumEventLength) return line;
  const shortened = JSON.stringify({ ...whole, shortened: true }, (key, value: unknown) =>
    key === '' ? value : shorten(value),
  );
  if (shortened.length <= maximumEventLength) return shortened;
  return JSON.stringify({ time: whole.time, event: shorten(event.event), shortened: true });
}

function shorten(value: unknown): unknown {
  if (typeof value === 'string' && value.length > shortString)
    return `${value.slice(0, shortString)}…`;
  if (Array.isArray(value)) return value.slice(0, shortList);
  // Such as the shards of each worker that ever joined.
  return typeof value === 'object' && value !== null
    ? Object.fromEntries(Object.entries(value).slice(0, shortList))
    : value;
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

/** The events of one kind in a run's events.jsonl, from byte `start` on, up to any damage. */
export async function* readEvents(
  directory: string,
  kind: string,
  start = 0,
): AsyncGenerator<EventLine> {
  try {
    for await (const line of linesOf(join(directory, eventsName), start)) {
      const entry = line.text.includes(kind) ? parseLine(line) : undefined;
      if (entry?.['event'] === kind) yield entry as EventLine;
    }
  } catch (error) {
    if (!(error instanceof LockstepError) || error.code === 'disk') throw error;
  }
}
