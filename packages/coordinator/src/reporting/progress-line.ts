/** The text of the progress line, and when the log gets one. */
import type { ThroughputUnit } from '@lockstep/outputs/core';
import type { Rate } from './run-events.ts';
import type { Point } from './throughput.ts';
import { formatDuration } from './format-duration.ts';

export interface ProgressView extends Rate {
  readonly step: number;
  readonly steps: number;
  /** Number of passes through the training data so far, with a fraction. */
  readonly epoch: number;
  readonly epochs: number;
  /** The unit of the speed; default images. */
  readonly counted?: ThroughputUnit;
  /** The last loss of each phase. */
  readonly losses: Readonly<Record<string, number>>;
  /** The learning rate of each network that has a schedule. */
  readonly learningRates?: Readonly<Record<string, number>>;
  /** The newest results of each evaluation, by the names of the evaluation and the metric. */
  readonly evaluations?: Readonly<Record<string, Readonly<Record<string, number>>>>;
  /** The privacy budget that a private run has spent so far. */
  readonly epsilon?: number | undefined;
  readonly workersLive: number;
  readonly workersWanted: number;
  /** Why the steps stand still: 'waiting for local-1 (12 s)'. */
  readonly waiting?: string | undefined;
}

const rates = {
  images: { long: 'images/s', short: 'img/s' },
  tokens: { long: 'tokens/s', short: 'tok/s' },
  samples: { long: 'samples/s', short: 'smp/s' },
} as const satisfies Record<ThroughputUnit['unit'], object>;

/** Forms of the progress line, the widest first. The third shows everything within 80 columns. */
const styles = [
  {
    gap: '  ',
    step: 'step ',
    rate: 'long',
    workers: 'workers ',
    epoch: 'of-all',
    losses: 'named',
    duration: formatDuration,
  },
  {
    gap: '  ',
    step: 'step ',
    rate: 'short',
    workers: 'workers ',
    epoch: 'of-all',
    losses: 'initials',
    duration: compactDuration,
  },
  {
    gap: ' ',
    step: 'step ',
    rate: 'short',
    workers: 'w ',
    epoch: 'alone',
    losses: 'initials',
    duration: compactDuration,
  },
  {
    gap: ' ',
    step: '',
    rate: 'short',
    workers: 'w ',
    epoch: 'none',
    losses: 'none',
    duration: compactDuration,
  },
] as const;
type Style = (typeof styles)[number];

/**
 * Writes the progress line in the widest style that fits `width` columns, or in the narrowest, cut.
 * Its characters are printable ASCII.
 */
export function formatProgress(view: ProgressView, width = Infinity): string {
  const lines = styles.map((style) => parts(view, style).join(style.gap));
  const line = lines.find(({ length }) => length <= width) ?? lines.at(-1) ?? '';
  return line.slice(0, Math.max(0, width));
}

/** Writes a duration in few characters: '12m30s', '3h05m'. */
function compactDuration(seconds: number): string {
  return formatDuration(seconds).replaceAll(' ', '').replace('min', 'm');
}

/**
 * Steps before the first log line about progress. The first ones are slow, and give no good
 * estimate.
 */
const firstLogAfterSteps = 5;
const minQuietMs = 10_000;
const maxQuietMs = 60_000;
const quietFraction = 0.05;

/**
 * Whether to log the progress: first after five steps, later after ten seconds and a twentieth of
 * the run, and after each minute.
 */
export function isLogDue(
  last: Point | undefined,
  start: Point,
  view: ProgressView,
  nowMs: number,
): boolean {
  if (last === undefined)
    return view.step - start.step >= firstLogAfterSteps || nowMs - start.nowMs >= maxQuietMs;
  const quietMs = nowMs - last.nowMs;
  return (
    quietMs >= maxQuietMs ||
    (quietMs >= minQuietMs && view.step - last.step >= view.steps * quietFraction)
  );
}

function parts(view: ProgressView, style: Style): string[] {
  const {
    step,
    steps,
    epoch,
    epochs,
    imagesPerSecond,
    remainingSeconds,
    workersLive,
    workersWanted,
    waiting,
  } = view;
  const { unit, perSample } = view.counted ?? { unit: 'images', perSample: 1 };
  const shown: string[] = [];
  if (waiting !== undefined) shown.push(printable(waiting));
  shown.push(`${style.step}${step}/${steps}`);
  // In a run of less than two epochs, a fraction of an epoch says no more than the percentage.
  if (style.epoch !== 'none' && epochs >= 2)
    shown.push(
      `epoch ${epoch.toFixed(1)}${style.epoch === 'of-all' ? `/${formatEpochs(epochs)}` : ''}`,
    );
  shown.push(`${percent(step, steps)}%`);
  if (imagesPerSecond !== undefined)
    shown.push(formatRate(imagesPerSecond * perSample, rates[unit][style.rate]));
  const losses = style.losses === 'none' ? '' : formatLosses(view.losses, style.losses);
  if (losses !== '') shown.push(losses);
  if (style.losses === 'named')
    shown.push(
      ...formatRates(view.learningRates),
      ...Object.entries(view.evaluations ?? {}).map(formatEvaluation),
    );
  if (view.epsilon !== undefined)
    shown.push(
      `${style.losses === 'named' ? 'epsilon' : 'eps'} ${(Math.ceil(view.epsilon * 100) / 100).toFixed(2)}`,
    );
  shown.push(`${style.workers}${workersLive}/${workersWanted}`);
  if (remainingSeconds !== undefined && step < steps)
    shown.push(`ETA ${style.duration(remainingSeconds)}`);
  return shown;
}

/** Share of the steps that are done, in percent. Rounded down, so that 100 % means done. */
function percent(step: number, steps: number): number {
  return steps > 0 ? Math.floor((100 * step) / steps) : 100;
}

function formatLosses(
  losses: Readonly<Record<string, number>>,
  style: 'named' | 'initials',
): string {
  const names = Object.keys(losses);
  const shown = style === 'named' ? names : shortestPrefixes(names);
  const values = names.map(
    (name, index) => `${printable(shown[index] ?? name)} ${formatLoss(losses[name] ?? NaN)}`,
  );
  return style === 'named' && values.length > 0 ? `loss ${values.join(', ')}` : values.join(' ');
}

/**
 * The learning rate for the progress line, or the range of several. losses.jsonl has each
 * network's.
 */
function formatRates(rates: Readonly<Record<string, number>> = {}): string[] {
  const known = Object.values(rates).map((rate) => Number(rate.toPrecision(2)));
  return known.length === 0
    ? []
    : [`learning rate ${[...new Set([Math.min(...known), Math.max(...known)])].join(' to ')}`];
}

function formatEvaluation([name, metrics]: [string, Readonly<Record<string, number>>]): string {
  return `${printable(name)} ${Object.entries(metrics)
    .map(([metric, value]) => `${printable(metric)} ${formatLoss(value)}`)
    .join(', ')}`;
}

/** The shortest beginning of each name that no other name has. */
function shortestPrefixes(names: readonly string[]): string[] {
  return names.map((name) => {
    const others = names.filter((other) => other !== name);
    let length = 1;
    while (length < name.length && others.some((other) => other.startsWith(name.slice(0, length))))
      length += 1;
    return name.slice(0, length);
  });
}

function formatLoss(loss: number): string {
  if (!Number.isFinite(loss)) return String(loss);
  const size = Math.abs(loss);
  return size !== 0 && (size < 0.001 || size >= 10_000) ? loss.toExponential(2) : loss.toFixed(3);
}

function formatRate(perSecond: number, unit: string): string {
  return `${perSecond < 10 ? perSecond.toFixed(1) : grouped(Math.round(perSecond))} ${unit}`;
}

/** A run's steps are whole, so its five epochs are really 4.998. They are written as '5'. */
function formatEpochs(epochs: number): string {
  return String(Number(epochs.toFixed(1)));
}

/** Writes 1234567 as '1,234,567', in every locale. */
function grouped(whole: number): string {
  return String(whole).replace(/\B(?=(\d{3})+$)/g, ',');
}

function printable(text: string): string {
  return text.replace(/[^\x20-\x7e]/g, '?');
}
