/** The text of `coordinator status`. Pure. */
import { commandFor, formatBytes, shellWord } from '@lockstep/shared';
import { describeChanges } from '../../options/changes.ts';
import { formatDuration } from '../../reporting/format-duration.ts';
import { alignColumns } from '../../reporting/columns.ts';
import type { RunStatus } from './read-status.ts';

export function formatStatus(status: RunStatus, nowMs: number): string {
  const { directory, recipe, state, collapse, changes } = status;
  const losses = Object.entries(status.loss).map(
    ([phase, value]) => `${phase} ${value === null ? 'NaN' : Number(value.toPrecision(4))}`,
  );
  const lacksRename =
    status.coordinator === null && status.checkpoints.some(({ isInPlace }) => !isInPlace);
  const canResume = state === 'stopped' || state === 'interrupted' || lacksRename;
  const rows: Readonly<Record<string, string>> = {
    Run: recipe === null ? directory : `${directory} (${recipe})`,
    State: describeState(status),
    Progress: describeProgress(status),
    Loss: losses.join(', '),
    Warning: collapse === null ? '' : `The run has collapsed: ${collapse}.`,
    Changes: describeChanges(changes),
    Checkpoints: listCheckpoints(status, nowMs),
    Mirror: describeMirror(status, nowMs),
    Disk: describeDisk(status),
    Resume: canResume ? `${commandFor('coordinator')} --resume ${shellWord(directory)}` : '',
  };
  const width = Math.max(...Object.keys(rows).map(({ length }) => length)) + 2;
  return Object.entries(rows)
    .filter(([, text]) => text !== '')
    .map(([label, text]) => label.padEnd(width) + text.replaceAll('\n', `\n${' '.repeat(width)}`))
    .join('\n');
}

function describeState({ state, reason, coordinator, workers }: RunStatus): string {
  if (state === 'interrupted') return 'interrupted: its coordinator is gone, and recorded no end';
  if (coordinator === null) return reason === null ? state : `${state}: ${reason}`;
  const count = workers.length === 1 ? '1 worker' : `${workers.length} workers`;
  const doing = state === 'training' ? `training with ${count}` : 'waiting for workers';
  return `${doing} (process ${coordinator.pid} on ${coordinator.host})`;
}

function describeProgress({ step, steps, stepsPerSecond, remainingSeconds }: RunStatus): string {
  const done = `step ${step} of ${steps} (${Math.floor((100 * step) / Math.max(1, steps))} %)`;
  return remainingSeconds === null
    ? done
    : `${done}, ${stepsPerSecond} steps/s, about ${formatDuration(remainingSeconds)} left`;
}

function listCheckpoints({ checkpoints }: RunStatus, nowMs: number): string {
  if (checkpoints.length === 0) return 'none yet';
  const rows = checkpoints.map(({ step, bytes, time, keptAs, isInPlace }) => [
    `step ${step}`,
    formatBytes(bytes),
    describeAge(time, nowMs),
    isInPlace ? (keptAs ?? '') : 'complete, but not yet renamed',
  ]);
  return alignColumns(rows).join('\n');
}

const describeAge = (time: string, nowMs: number): string =>
  `${formatDuration(Math.max(0, nowMs - Date.parse(time)) / 1000)} ago`;

function describeMirror({ mirrorTo, mirror, coordinator, step }: RunStatus, nowMs: number): string {
  if (mirrorTo === null) return '';
  if (mirror === null) return `${mirrorTo}: this directory has no record of what it holds`;
  const { checkpoint, isComplete, error } = mirror;
  const behind = step - (checkpoint?.step ?? 0);
  const lag = behind > 0 ? `, ${behind} step${behind === 1 ? '' : 's'} behind` : '';
  const held =
    checkpoint === null
      ? 'no checkpoint'
      : `step ${checkpoint.step} (${describeAge(checkpoint.time, nowMs)}${lag})`;
  const lines = [
    `${mirrorTo} has ${held}${isComplete && behind === 0 ? ', and all other files' : ''}`,
  ];
  if (error !== null) lines.push(`Failed ${describeAge(error.time, nowMs)}: ${error.message}`);
  if (coordinator === null && !isComplete)
    lines.push('The copy is incomplete. If the coordinator has exited, --resume completes it.');
  return lines.join('\n');
}

function describeDisk({ disk, checkpoints }: RunStatus): string {
  const { usedBytes, neededBytes, optionalBytes, freeBytes } = disk;
  const present = `${formatBytes(usedBytes)} used${freeBytes === null ? '' : `, ${formatBytes(freeBytes)} free`}`;
  if (neededBytes === 0) return present;
  const rest =
    checkpoints.length === 0
      ? ', and its checkpoints'
      : optionalBytes === 0
        ? ''
        : `, and up to ${formatBytes(optionalBytes)} for older checkpoints`;
  const verdict =
    neededBytes > (freeBytes ?? Infinity) ? ' That does not fit: free some space.' : '';
  return `${present}. Until its end the run needs about ${formatBytes(neededBytes)} more${rest}.${verdict}`;
}
