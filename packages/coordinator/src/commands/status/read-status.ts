/** Reads where a run stands from its directory: the heads and tails of its files. */
import { stat } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { exists } from '@lockstep/shared';
import type { OptionChange } from '../../options/changes.ts';
import { fileChanges, fileOptions } from '../../options/resolve-options.ts';
import { readBase } from '../../storage/lifecycle/survey.ts';
import { readRunMetadata } from '../../planning/run-metadata.ts';
import { headerFileName } from '../../storage/checkpoint/header.ts';
import { keepFileName, parseCheckpointName, stepName } from '../../storage/checkpoint/name.ts';
import { locateCheckpoints } from '../../storage/checkpoint/read.ts';
import { bytesBelow, freeBytesAt } from '../../storage/disk/disk-space.ts';
import { findLeaseHolder } from '../../storage/disk/lease.ts';
import { type MirrorState, readMirrorState } from '../../storage/mirror/mirror-state.ts';
import { describeChoice, findBestCheckpoints } from '../../storage/run/best-checkpoints.ts';
import { findLastingCollapse } from '../../storage/run/collapse.ts';
import { type DiskForecast, forecastDisk } from '../../storage/run/disk-forecast.ts';
import type { HistoryOptions } from '../../storage/run/history.ts';
import { lossesName, readLastLoss, type EventLine } from '../../storage/run/line-files.ts';
import { reviewRun } from '../../storage/run/review-run.ts';

/** What `coordinator status --json` prints. People's scripts rely on the fields. */
export interface RunStatus {
  readonly directory: string;
  readonly runId: string | null;
  readonly recipe: string | null;
  /** `interrupted`: no coordinator runs, and the last one recorded no end. */
  readonly state: 'training' | 'waiting' | 'completed' | 'stopped' | 'failed' | 'interrupted';
  /** Why the last coordinator ended. */
  readonly reason: string | null;
  /** Null, as is the speed, unless the run is live. */
  readonly coordinator: { readonly host: string; readonly pid: number } | null;
  readonly workers: readonly string[];
  readonly step: number;
  readonly steps: number;
  readonly stepsPerSecond: number | null;
  readonly remainingSeconds: number | null;
  /** The losses of the last step, by phase. */
  readonly loss: Readonly<Record<string, number | null>>;
  /** What shows that the run had collapsed at its newest checkpoint. */
  readonly collapse: string | null;
  readonly changes: readonly OptionChange[];
  /** The newest first. */
  readonly checkpoints: readonly CheckpointStatus[];
  readonly mirrorTo: string | null;
  /** What the coordinator last knew of its mirror; null if it has recorded nothing. */
  readonly mirror: MirrorState | null;
  /** `freeBytes` is null if the disk does not say. */
  readonly disk: DiskForecast & { readonly usedBytes: number; readonly freeBytes: number | null };
}

export interface CheckpointStatus {
  readonly name: string;
  readonly step: number;
  /** When it was written, in ISO 8601. */
  readonly time: string;
  readonly bytes: number;
  /** Why it is kept however old it is. */
  readonly keptAs: string | null;
  /** False if its last rename has failed. Commands read it all the same, and a resume renames it. */
  readonly isInPlace: boolean;
}

export async function readStatus(path: string, info: HistoryOptions['info']): Promise<RunStatus> {
  const base = await readBase(path);
  const options = fileOptions(base);
  const folders = await locateCheckpoints(join(path, 'checkpoints'));
  const names = [...folders.keys()];
  const savedStep = names[0] === undefined ? 0 : parseCheckpointName(names[0])!.step;
  const { history, judges } = await reviewRun(path, savedStep, info);
  const best = findBestCheckpoints(judges, names);
  const checkpoints: CheckpointStatus[] = [];
  for (const [name, folder] of folders) {
    const header = await stat(join(folder, headerFileName)).catch(() => undefined);
    // A live run may just have pruned it.
    if (header === undefined) continue;
    const choice = best.find(({ step }) => stepName(step) === name);
    const requested = (await exists(join(folder, keepFileName))) ? 'requested' : null;
    checkpoints.push({
      name,
      step: parseCheckpointName(name)!.step,
      time: header.mtime.toISOString(),
      bytes: await bytesBelow(folder),
      keptAs: choice === undefined ? requested : describeChoice(choice),
      isInPlace: basename(folder) === name,
    });
  }

  const { entries } = history.events();
  const life = entries.slice(
    Math.max(
      0,
      entries.findLastIndex(({ event }) => event === 'coordinator-started'),
    ),
  );
  const end = life.findLast(({ event }) => event === 'coordinator-ended');
  const coordinator = end === undefined ? await findLeaseHolder(path) : undefined;
  const workers = coordinator === undefined ? [] : findWorkers(life);
  const line = await readLastLoss(path);
  const step = Math.max(savedStep, line?.step ?? 0);
  const steps = options.steps ?? step;
  const speed = workers.length === 0 ? undefined : await measureSpeed(path, life, step);
  const state =
    coordinator !== undefined
      ? workers.length > 0
        ? 'training'
        : 'waiting'
      : ((['completed', 'stopped', 'failed'] as const).find((each) => each === end?.['outcome']) ??
        'interrupted');
  const freeBytes = await freeBytesAt(path);
  const forecast = forecastDisk({
    step,
    totalSteps: state === 'completed' ? step : steps,
    lineBytes: line === undefined ? 0 : JSON.stringify(line).length + 1,
    checkpointBytes: checkpoints[0]?.bytes ?? 0,
    checkpoints: checkpoints.length,
    freeBytes,
    options,
  });
  return {
    directory: path,
    runId: readRunMetadata(base.file).runId ?? null,
    recipe: options.recipe ?? null,
    state,
    reason: typeof end?.['reason'] === 'string' ? end['reason'] : null,
    coordinator: coordinator ?? null,
    workers,
    step,
    steps,
    stepsPerSecond: speed === undefined ? null : Number(speed.toPrecision(3)),
    remainingSeconds: speed === undefined ? null : Math.round((steps - step) / speed),
    loss: (line?.['loss'] ?? {}) as RunStatus['loss'],
    collapse: findLastingCollapse(judges.watch)?.facts ?? null,
    changes: fileChanges(base),
    checkpoints,
    mirrorTo: options.mirrorTo ?? null,
    mirror: (await readMirrorState(path, options.mirrorTo)) ?? null,
    disk: {
      usedBytes: await bytesBelow(path),
      ...forecast,
      freeBytes: freeBytes === Infinity ? null : freeBytes,
    },
  };
}

function findWorkers(life: readonly EventLine[]): string[] {
  const joined = new Set<string>();
  for (const { event, worker } of life)
    if (event === 'worker-joined') joined.add(String(worker));
    else if (event === 'worker-left') joined.delete(String(worker));
  return [...joined];
}

/**
 * Steps a second of the live coordinator: since the earliest of its recent checkpoints, or else
 * since its first worker joined.
 */
async function measureSpeed(
  path: string,
  life: readonly EventLine[],
  step: number,
): Promise<number | undefined> {
  const saved = life
    .filter(({ event }) => event === 'checkpoint')
    .map((entry) => ({
      time: entry['time'],
      ...parseCheckpointName(basename(String(entry['path']))),
    }))
    .find((each) => each.step !== undefined && each.step < step);
  const since = saved ?? {
    step: Number(life[0]?.['step']),
    time: life.find(({ event }) => event === 'worker-joined')?.['time'],
  };
  const { mtimeMs = NaN } = (await stat(join(path, lossesName)).catch(() => undefined)) ?? {};
  const seconds = (mtimeMs - Date.parse(String(since.time))) / 1000;
  return seconds > 0 && step > since.step! ? (step - since.step!) / seconds : undefined;
}
