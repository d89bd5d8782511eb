/** Reads the files of a run directory as they grow. Damaged lines are ignored. */
import { readdir, readFile, stat } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { z } from 'zod';
import { playableTypes } from '@lockstep/outputs/core';
import { objectIn } from '@lockstep/shared';
import { formerGridFolder } from '../../migrate/index.ts';
import { checkpointNames } from '../../storage/checkpoint/read.ts';
import { findLeaseHolder } from '../../storage/disk/lease.ts';
import { recentEvents } from '../../storage/run/condense.ts';
import {
  addEvaluationLine,
  addLossLine,
  createCurveStore,
  type CurveStore,
} from '../../storage/run/curve-store.ts';
import {
  type Bookmark,
  compareWithBookmark,
  readSavedHistory,
  speedCurveOf,
} from '../../storage/run/history-file.ts';
import { evaluationsName, eventsName, lossesName } from '../../storage/run/line-files.ts';
import { eventRow } from './event-text.ts';
import type { EventRow, Head, RunState, WorkerRow } from './messages.ts';
import { createTail } from './tail.ts';

type Line = Readonly<Record<string, unknown>>;

/** Folders of a run that may have its grids of images. */
export const gridFolders = ['grids', formerGridFolder] as const;
/** Most grids, and most texts, that the live page offers. */
const maximumShown = 2_000;
/**
 * Time without new data after which a run whose events record no end counts as killed, if no
 * coordinator has its lease; and after which it counts as quiet in any case.
 */
const killedMs = 10_000;
const quietMs = 120_000;
const outcomes: Readonly<Record<string, RunState>> = {
  completed: 'finished',
  stopped: 'stopped',
  failed: 'failed',
};

/** Opens a run at the history of its newest checkpoint, so that only later lines are read. */
export async function openRunFiles(path: string) {
  const history = await readSavedHistory(path);
  /** A part of the history, if its file still has the lines that it sums up. */
  const ifSound = async <Part extends { readonly bookmark: Bookmark }>(
    name: string,
    part: Part | undefined,
  ): Promise<Part | undefined> =>
    part && (await compareWithBookmark(join(path, name), part.bookmark)) === 'same'
      ? part
      : undefined;
  const saved = {
    losses: await ifSound(lossesName, history?.losses),
    evaluations: await ifSound(evaluationsName, history?.evaluations),
    events: await ifSound(eventsName, history?.events),
  };
  const curves = createCurveStore(undefined, saved.losses?.curves);
  const evaluations = createCurveStore(undefined, saved.evaluations?.curves);
  const events = createEvents();
  for (const entry of saved.events?.entries ?? []) events.take(entry);
  let step = saved.losses?.lastStep ?? 0;
  let speed: { readonly checkpoint: string; readonly curve: CurveStore } | undefined;

  function takeLoss(line: Line): void {
    if (typeof line['step'] === 'number') step = Math.max(step, line['step']);
    addLossLine(curves, line);
  }
  const tails = [
    { ...createTail(join(path, lossesName), saved.losses?.bookmark.bytes), take: takeLoss },
    {
      ...createTail(join(path, evaluationsName), saved.evaluations?.bookmark.bytes),
      take: (line: Line) => addEvaluationLine(evaluations, line),
    },
    { ...createTail(join(path, eventsName), saved.events?.bookmark.bytes), take: events.take },
  ];
  return {
    curves,
    evaluations,
    /** The curve of the speed, as far as the newest checkpoint has it. */
    async savedSpeed(): Promise<CurveStore> {
      const [name] = await checkpointNames(join(path, 'checkpoints'));
      // A run that has gone back writes checkpoints of the same names again.
      const checkpoint = `${events.found().startTime} ${name}`;
      if (speed?.checkpoint !== checkpoint)
        speed = { checkpoint, curve: speedCurveOf(await readSavedHistory(path)) };
      return speed.curve;
    },
    /**
     * Reads what is new in the run's files. Resolves with undefined if a resumed run has cut or
     * replaced them: open them again.
     */
    async refresh() {
      for (const { read, take } of tails)
        if (!(await read((text) => take(objectIn(text) ?? {})))) return undefined;
      const { rows, end, ...found } = events.found();
      // Until its first worker joins, a coordinator may still remove the previews of later steps.
      const isStarting = end === undefined && found.workers.length === 0;
      const isKept = (each: number): boolean =>
        !isStarting || each <= (found.startStep ?? Infinity);
      const head: Head = {
        name: basename(path),
        step,
        phases: [],
        ...found,
        ...(await settingsIn(path)),
        ...(end ?? (await activityIn(path))),
        ...(await findPlayable(path)),
      };
      return {
        head,
        end,
        events: rows,
        grids: (await stepsIn(path, gridFolders, 'png')).filter(isKept),
        texts: (await stepsIn(path, ['texts'], 'txt')).filter(isKept),
      };
    },
  };
}

/**
 * Collects what the entries of events.jsonl say: who takes part in the run, its best evaluation,
 * and how it ended.
 */
function createEvents() {
  const workers = new Map<string, WorkerRow>();
  /** The last events of the run, the newest first. */
  let rows: readonly EventRow[] = [];
  let runId = '';
  let startTime = '';
  let startStep: number | undefined;
  let best: Head['best'];
  /** How the run's last coordinator ended; undefined while one runs. */
  let end: Pick<Head, 'state' | 'reason'> | undefined;
  return {
    take(entry: Line): void {
      const row = eventRow(entry);
      if (row === undefined) return;
      rows = [row, ...rows.slice(0, recentEvents - 1)];
      const text = (field: string): string => String(entry[field]);
      const name = text('worker');
      const worker = workers.get(name);
      if (row.event === 'coordinator-started') {
        runId = text('runId');
        startTime = row.time;
        startStep = Number(entry['step']);
        end = undefined;
        workers.clear();
      } else if (row.event === 'coordinator-ended') {
        end = { state: outcomes[text('outcome')] ?? 'stopped', reason: text('reason') };
        for (const each of workers.values())
          if (each.state === 'joined') workers.set(each.name, { ...each, state: 'took part' });
        for (const [name, shards] of Object.entries(entry['shardsCommitted'] ?? {}))
          workers.set(name, {
            ...(workers.get(name) ?? { name, host: '', device: '', state: 'gone' }),
            shards,
          });
      } else if (row.event === 'went-back') {
        if ((best?.step ?? 0) > Number(entry['step'])) best = undefined;
      } else if (row.event === 'best-evaluation') {
        const { value, step } = entry;
        if (typeof value === 'number' && typeof step === 'number')
          best = { metric: text('metric'), value, step };
      } else if (row.event === 'worker-joined')
        workers.set(name, {
          name,
          host: text('host'),
          device: text('card' in entry ? 'card' : 'device'),
          state: 'joined',
        });
      else if (row.event === 'worker-left' && worker !== undefined)
        workers.set(name, { ...worker, state: 'gone', note: text('reason').slice(0, 200) });
    },
    found: () => ({ rows, runId, startTime, startStep, best, end, workers: [...workers.values()] }),
  };
}

const optional = <T extends z.ZodType>(type: T) => type.optional().catch(undefined);
const number = optional(z.number());
const settingsSchema = z.object({
  recipe: optional(z.string()),
  seed: number,
  steps: number,
  about: optional(
    z.object({
      rows: optional(z.array(z.string())),
      given: optional(z.object({ target: z.object({ field: z.string(), column: z.string() }) })),
    }),
  ),
  imagesPerSecond: number,
  samplesPerSecond: number,
  tokensPerSecond: number,
});

/** Reads what config.json and, for a finished run, summary.json say of a run. */
async function settingsIn(path: string) {
  const read = async (name: string) =>
    objectIn(await readFile(join(path, name), 'utf8').catch(() => ''));
  const config = await read('config.json');
  const summary = await read('summary.json');
  const found = settingsSchema.parse({
    ...summary,
    ...config,
    recipe: summary?.['recipe'] ?? config?.['recipe'],
  });
  const { recipe = '', seed, steps, about, imagesPerSecond } = found;
  // Every summary has images per second, whatever its samples are.
  const unit = (['tokens', 'samples', 'images'] as const).find(
    (each) => found[`${each}PerSecond`] !== undefined,
  );
  const rate = unit && { perSecond: found[`${unit}PerSecond`]!, unit };
  return {
    recipe,
    rows: about?.rows,
    target: about?.given?.target,
    seed,
    steps,
    rate,
    imagesPerSecond,
  };
}

/** Finds the state of a run whose events record no end, from the time when it last wrote. */
async function activityIn(path: string): Promise<Pick<Head, 'state' | 'reason'>> {
  const { mtimeMs = 0 } = (await stat(join(path, lossesName)).catch(() => undefined)) ?? {};
  const silentMs = Date.now() - mtimeMs;
  if (silentMs > killedMs && (await findLeaseHolder(path)) === undefined)
    return { state: 'quiet', reason: 'No end is recorded, and no coordinator is running.' };
  if (silentMs <= quietMs) return { state: 'training', reason: 'The run is being written.' };
  return {
    state: 'quiet',
    reason:
      'Nothing has been written for two minutes: the run waits for workers, or for a long step.',
  };
}

async function findPlayable(path: string): Promise<Pick<Head, 'preview' | 'previewType'>> {
  const names = await readdir(join(path, 'grids')).catch(() => []);
  const found = Object.entries(playableTypes).find(([ending]) =>
    names.some((name) => name.endsWith(`.${ending}`)),
  );
  return found === undefined ? {} : { preview: found[0], previewType: found[1] };
}

/**
 * Steps for which a run has files such as step-000250.png, ascending; of too many, evenly chosen
 * ones.
 */
async function stepsIn(path: string, folders: readonly string[], type: string): Promise<number[]> {
  const names = await Promise.all(
    folders.map((folder) => readdir(join(path, folder)).catch(() => [])),
  );
  const pattern = new RegExp(`^step-(\\d{6,15})\\.${type}$`);
  const found = names.flat().flatMap((name) => pattern.exec(name)?.slice(1).map(Number) ?? []);
  const steps = [...new Set(found)].sort((a, b) => a - b);
  const every = Math.ceil(steps.length / maximumShown);
  return every <= 1 ? steps : steps.filter((_, index) => (steps.length - 1 - index) % every === 0);
}
