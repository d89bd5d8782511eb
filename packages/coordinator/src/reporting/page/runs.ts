/** Puts the runs together from messages. */
import type { Curves, Head, RunMessage, RunParts } from '../live/messages.ts';

export type Run = RunParts;

const noCurves: Curves = { from: 0, steps: [], series: {} };

/**
 * Updates a run with what a message from the server says. Changes `runs` in place. A run is
 * undefined until its first message.
 */
export function takeMessage(
  runs: (Run | undefined)[],
  { run, count, ...message }: RunMessage,
): void {
  const { isLast: _, ...parts } = message;
  runs.length = count;
  const before = runs[run];
  if (before === undefined && parts.head === undefined) return;
  runs[run] = {
    // The first message has all parts.
    ...(before ?? (parts as Run)),
    ...parts,
    curves: joined(before?.curves, parts.curves),
    evaluations: joined(before?.evaluations, parts.evaluations),
    speed: joined(before?.speed, parts.speed),
  };
}

/**
 * The name under which the page shows a phase or its curve. The recipe `numbers` names its phase
 * after the target, of whose name only letters and digits are left.
 */
export function labelOf(name: string, { target }: Head): string {
  const isOfTarget = target !== undefined && name === `predict_${target.field}`.slice(0, 64);
  return isOfTarget ? target.column : name;
}

function joined(before: Curves = noCurves, news: Curves | undefined): Curves {
  if (news === undefined) return before;
  const { from } = news;
  const kept = before.steps.slice(0, from);
  const valuesOf = (name: string) => [
    ...(before.series[name] ?? kept.map(() => null)).slice(0, from),
    ...news.series[name]!,
  ];
  const series = Object.fromEntries(Object.keys(news.series).map((name) => [name, valuesOf(name)]));
  return { from: 0, steps: [...kept, ...news.steps], series };
}
