/**
 * A run directory that outlives its coordinators, on a disk that can be slow or fail: the
 * interfaces of `run/` and `checkpoint/`, with checkpoints in their real bytes.
 */
import { LockstepError } from '@lockstep/shared';
import { decodeCheckpoint } from '../../packages/coordinator/src/storage/checkpoint/format.ts';
import {
  type Checkpoint,
  decodeHeader,
  headerFileName,
} from '../../packages/coordinator/src/storage/checkpoint/header.ts';
import {
  checkpointName,
  comparePositions,
  parseCheckpointName,
} from '../../packages/coordinator/src/storage/checkpoint/name.ts';
import type {
  CheckpointStore,
  CheckpointWriteOptions,
} from '../../packages/coordinator/src/storage/checkpoint/store.ts';
import { filesOf } from '../../packages/coordinator/src/storage/checkpoint/testing.ts';
import { createHistory } from '../../packages/coordinator/src/storage/run/history.ts';
import type { RunDirectory } from '../../packages/coordinator/src/storage/run/run-directory.ts';
import type { EvaluationLine } from '../../packages/coordinator/src/training/arithmetic/evaluation.ts';
import { type Process, sleep } from './clock.ts';
import type { Random } from './random.ts';
import type { Trace } from './trace.ts';

export interface Disk {
  /** Lines of losses.jsonl that would be there after a crash. */
  readonly losses: string[];
  readonly evaluations: string[];
  readonly checkpoints: Map<string, ReadonlyMap<string, Uint8Array>>;
  readonly grids: Set<number>;
  /**
   * Number of the run's current term: how often coordinators have started, as events.jsonl says.
   */
  term: number;
  readonly wrongWorkers: Set<string>;
  /** The longest time that an access to the disk takes. */
  delayMs: number;
  /** Error that each access to the disk fails with; undefined: none. */
  failure: 'ENOSPC' | 'EIO' | undefined;
}

export const usualDiskMs = 5;
/** How many checkpoints are kept, as with `--keep`. */
const keptCheckpoints = 2;

export function createDisk(): Disk {
  return {
    losses: [],
    evaluations: [],
    checkpoints: new Map(),
    grids: new Set(),
    term: 0,
    wrongWorkers: new Set(),
    delayMs: usualDiskMs,
    failure: undefined,
  };
}

/**
 * The simulated disk as one process uses it: an access happens at some moment between asking and
 * answer, or never if the process dies.
 */
export interface MountedDisk {
  readonly disk: Disk;
  access<T>(what: string, work: () => T): Promise<T>;
}

export function mount(disk: Disk, process: Process, random: Random, trace: Trace): MountedDisk {
  return {
    disk,
    async access(what, work) {
      await sleep(process.clock, random.below(disk.delayMs + 1));
      if (disk.failure !== undefined) {
        trace.note(`disk: ${what} fails with ${disk.failure}`);
        throw new LockstepError('disk', `Cannot write ${what}: ${disk.failure}.`);
      }
      const result = work();
      trace.note(`disk: ${what}`);
      await sleep(process.clock, random.below(disk.delayMs + 1));
      return result;
    },
  };
}

function stepOf(line: string): number {
  return (JSON.parse(line) as { step: number }).step;
}

/**
 * Opens the run directory. Keeps the lines of steps 1 to `completedSteps` in losses.jsonl, as
 * `cutLosses` does: none of them may be missing.
 */
export async function openDirectory(
  { disk, access }: MountedDisk,
  completedSteps: number,
  recorded: (event: string) => void,
): Promise<RunDirectory> {
  const evaluated = await access('losses.jsonl', () => {
    if (disk.losses.length < completedSteps)
      throw new Error(
        `losses.jsonl ends after step ${disk.losses.length}, the checkpoint is of step ${completedSteps}`,
      );
    disk.losses.length = completedSteps;
    const kept = disk.evaluations.filter((line) => stepOf(line) <= completedSteps);
    disk.evaluations.splice(0, Infinity, ...kept);
    return kept
      .map((line) => JSON.parse(line) as EvaluationLine)
      .filter(({ step }) => step === completedSteps);
  });
  let waiting: string[] = [];
  let evaluations: string[] = [];
  let lastStep = completedSteps;
  /** How many of the lines on the disk are to be removed before those that wait are added. */
  let removed = 0;
  const drain = (): Promise<void> =>
    access('losses.jsonl', () => {
      disk.losses.splice(disk.losses.length - removed, removed, ...waiting);
      removed = 0;
      disk.evaluations.push(...evaluations);
      waiting = [];
      evaluations = [];
    });
  const done = async (): Promise<void> => {};
  return {
    path: '/run',
    checkpointsPath: '/run/checkpoints',
    modelPath: '/run/model',
    bestModelPath: '/run/best-model',
    logPath: '/run/log',
    rewind: async () => {},
    appendLoss(line) {
      if (line.step !== lastStep + 1)
        throw new Error(`losses of step ${line.step} after those of step ${lastStep}`);
      lastStep = line.step;
      waiting.push(JSON.stringify(line));
      // Handed to the operating system at once; what fails is tried again by `flush`.
      void drain().catch(() => {});
    },
    removeLossesAfter(step) {
      for (; lastStep > step; lastStep -= 1) if (waiting.pop() === undefined) removed += 1;
      void drain().catch(() => {});
    },
    appendEvaluation(line) {
      evaluations.push(JSON.stringify(line));
      void drain().catch(() => {});
    },
    evaluated,
    // The simulated store asks for no history, so this one reads no file.
    history: createHistory('/run', {}),
    term: () => disk.term,
    wrongWorkers: [...disk.wrongWorkers],
    appendEvent(entry) {
      if (entry.event === 'worker-wrong' && entry['quarantined'] === true)
        disk.wrongWorkers.add(entry['worker'] as string);
      recorded(entry.event);
    },
    recordStart: () => access('events.jsonl', () => (disk.term += 1)),
    handedOver: () => 0,
    flush: drain,
    writeConfig: done,
    writePreview: (step) =>
      access(`grid of step ${step}`, () => {
        disk.grids.add(step);
        return `/run/grids/${step}`;
      }),
    writeSummary: done,
    close: done,
  };
}

export function openStore({ disk, access }: MountedDisk): CheckpointStore {
  let previous: Promise<unknown> = Promise.resolve();
  const write = async (
    checkpoint: Checkpoint,
    taking?: CheckpointWriteOptions,
  ): Promise<{ path: string; bytes: number }> => {
    const { step } = checkpoint.cursor;
    const name = checkpointName({ step, roundsIntoStep: checkpoint.roundsIntoStep });
    // Hashes of the flats as they are now, bytes as they are when they are written: nobody may
    // change them in between.
    const files = filesOf(checkpoint);
    await access(`checkpoint ${name}`, () => {
      taking?.signal.throwIfAborted();
      disk.checkpoints.set(
        name,
        new Map([...files].map(([file, bytes]) => [file, new Uint8Array(bytes)])),
      );
      for (const old of newestFirst(disk).slice(keptCheckpoints))
        if (old !== name) disk.checkpoints.delete(old);
      taking?.taken();
    });
    return { path: name, bytes: 0 };
  };
  return {
    directory: '/run/checkpoints',
    whilePinned: (_, work) => work(),
    write(checkpoint, taking) {
      const written = previous.then(() => write(checkpoint, taking));
      previous = written.catch(() => {});
      return written;
    },
  };
}

export function readLatest({ disk, access }: MountedDisk): Promise<Checkpoint | undefined> {
  return access('checkpoints', () => latestOf(disk));
}

/** Reads a checkpoint. Throws if it is not whole: on this disk none can be torn. */
export function readCheckpoint(disk: Disk, name: string): Checkpoint {
  // Copies: what is read is the reader's.
  const files = new Map(
    [...disk.checkpoints.get(name)!].map(([file, bytes]) => [file, bytes.slice()]),
  );
  return decodeCheckpoint(decodeHeader(files.get(headerFileName)!, name), files, name);
}

/** The round at which a resume would go on: that of the newest checkpoint. */
export function newestRound(disk: Disk): number | undefined {
  return latestOf(disk)?.cursor.round;
}

function latestOf(disk: Disk): Checkpoint | undefined {
  const [name] = newestFirst(disk);
  return name === undefined ? undefined : readCheckpoint(disk, name);
}

function newestFirst(disk: Disk): string[] {
  return [...disk.checkpoints.keys()].toSorted((a, b) =>
    comparePositions(parseCheckpointName(b)!, parseCheckpointName(a)!),
  );
}
