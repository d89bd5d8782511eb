/** Reduces a run's evaluations and events to those that still decide or show something. Pure. */
import type { EvaluationLine } from '../../training/arithmetic/evaluation.ts';
import { parseCheckpointName } from '../checkpoint/name.ts';
import type { EventLine } from './line-files.ts';

export interface KeptEvaluation extends EvaluationLine {
  /** How many lines of this evaluation were left out before this one: --patience counts them. */
  readonly omittedBefore?: number;
}

/**
 * Keeps the steps at which a metric had its first, last, lowest or highest value, and those that
 * have a checkpoint among `names` or may still get one. Any metric then has the same best step as in
 * the whole list, also among the checkpoints.
 */
export function condenseEvaluations(
  lines: readonly KeptEvaluation[],
  names: readonly string[],
): KeptEvaluation[] {
  const saved = names.map((name) => parseCheckpointName(name)!.step);
  const newest = saved.reduce((most, step) => Math.max(most, step), 0);
  const kept = new Set([0, ...saved, ...findExtremeSteps(lines)]);
  const omitted = new Map<string, number>();
  return lines.flatMap((line) => {
    const omittedBefore = (omitted.get(line.evaluation) ?? 0) + (line.omittedBefore ?? 0);
    const isKept = kept.has(line.step) || line.step > newest;
    omitted.set(line.evaluation, isKept ? 0 : omittedBefore + 1);
    return isKept ? [omittedBefore === 0 ? line : { ...line, omittedBefore }] : [];
  });
}

function findExtremeSteps(lines: readonly EvaluationLine[]): number[] {
  type Value = { readonly step: number; readonly value: number };
  const found = new Map<string, Record<'first' | 'last' | 'lowest' | 'highest', Value>>();
  const take = (key: string, last: Value): void => {
    const { first = last, lowest = last, highest = last } = found.get(key) ?? {};
    found.set(key, {
      first,
      last,
      lowest: last.value < lowest.value ? last : lowest,
      highest: last.value > highest.value ? last : highest,
    });
  };
  // Step 0 is always kept, and --patience looks for the best step after it.
  for (const { step, evaluation, samples, metrics } of lines.filter((line) => line.step > 0)) {
    take(`${samples} ${evaluation}`, { step, value: 0 });
    for (const [name, value] of Object.entries(metrics))
      if (Number.isFinite(value)) take(`${samples} ${evaluation}/${name}`, { step, value });
  }
  return [...found.values()].flatMap((each) => Object.values(each).map(({ step }) => step));
}

/** How many of the last events are kept, whatever their kind. */
export const recentEvents = 100;
/** How many earlier ones are kept at most: two for each of the most workers that a run can have. */
const maximumLandmarks = 2048;
const ofRun = new Set(['coordinator-started', 'coordinator-ended', 'best-evaluation', 'went-back']);
const ofWorker = new Set(['worker-joined', 'worker-left']);

/**
 * Keeps the last events, and those earlier ones that say how the run stands: its last start, end,
 * rollback and best evaluation, and when each worker of that start last joined and left.
 */
export function condenseEvents(events: readonly EventLine[]): EventLine[] {
  const seen = new Set<string>();
  const kept: EventLine[] = [];
  for (const entry of events.toReversed()) {
    const { event, worker } = entry;
    const isOfWorker =
      ofWorker.has(event) && !seen.has('coordinator-started') && seen.size < maximumLandmarks;
    const key = ofRun.has(event) ? event : isOfWorker ? `${event} ${String(worker)}` : undefined;
    if (kept.length < recentEvents || (key !== undefined && !seen.has(key))) kept.push(entry);
    if (key !== undefined) seen.add(key);
  }
  return kept.toReversed();
}
