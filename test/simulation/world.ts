/**
 * A simulated world: a run, its processes, network, disk and clock. Made from a seed; nothing else
 * decides anything.
 */
import type { RunSettings } from '@lockstep/shared';
import type { Runtime } from '../../packages/coordinator/src/training/runtime.ts';
import type { Replica } from '../../packages/worker/src/compute/replica/replica.ts';
import { createWorldClock, type Process, type WorldClock } from './clock.ts';
import type { Settings } from './coordinator.ts';
import { createDisk, type Disk } from './disk.ts';
import { createMailboxes, type Mailboxes } from './mailboxes.ts';
import {
  createSimulatedNetwork,
  type Link,
  type SimulatedNetwork,
  usualDelayMs,
} from './network.ts';
import { createRandom, type Random } from './random.ts';
import { type Reference, referenceOf } from './reference.ts';
import { createTrace, type Trace } from './trace.ts';
import { recipeHash, usualBackend } from './training.ts';

/** A coordinator or worker that faults can happen to, and that recovers from them. */
export interface Patient {
  process: Process | undefined;
  /** Kinds of the lasting faults that a simulated process suffers from now. */
  readonly troubles: Set<string>;
  /** Time since which a simulated process has had no fault; undefined while it has one. */
  healthySinceMs: number | undefined;
}

/**
 * A mistake that a worker makes in a gradient: a flipped bit, or with 'NaN' an element that is not
 * a number.
 */
export interface Lie {
  readonly bit: number | 'NaN';
  readonly isOnce: boolean;
}

/** A place where a worker runs: when one has ended, a supervisor starts another. */
export interface Place extends Patient {
  readonly name: string;
  /** Name of the worker: another one after each time that a worker here was found wrong. */
  workerName: string;
  readonly link: Link;
  /** The backends that work here, if the machines differ. With several, it follows the run. */
  readonly backends?: readonly string[];
  /** Whether it is on the coordinator's host, where rounds of a star are handed out ahead. */
  readonly hasMailbox: boolean;
  /** How many times longer than usual the worker computes. */
  slowness: number;
  /** The mistake in the worker's next gradient, or in every one; undefined: none. */
  lie: Lie | undefined;
  hasLied: boolean;
  /** The worker's newest replica. */
  replica?: Replica;
  /** Asks the worker to stop, as SIGTERM does. */
  stop: (reason: string) => void;
  /** Number of workers started here so far. */
  lives: number;
  /** Time since which the coordinator has not counted on the worker here. */
  strangerSinceMs: number | undefined;
}

/** The place where the coordinator runs. */
export interface Head extends Patient {
  /** The coordinator's runtime, once it serves. */
  runtime: Runtime | undefined;
  /** Number of the round that must be committed next. */
  nextRound: number;
  /** Time of the last commit, or from which the next one may be expected. */
  progressMs: number;
  hasGathered: boolean;
  /**
   * Since when the coordinator has waited for workers, and whether enough were here nearly all that
   * time; undefined while it does not wait.
   */
  waiting: { readonly sinceMs: number; hadEnough: boolean } | undefined;
}

export interface World {
  readonly settings: Settings;
  /**
   * What goes wrong in it. Two faults have worlds of their own, since any other would excuse what
   * must not happen: that `narrow links` cost a worker, or that `bad memory` reaches the model.
   * With `mixed machines`, only the order of their arrival is random.
   */
  readonly plight: 'any' | 'narrow links' | 'bad memory' | 'mixed machines';
  /** Whether each worker names a host of its own, so that they probe their connections. */
  readonly isSpread: boolean;
  /** Whether its workers can send gradients in buckets. */
  readonly hasBuckets: boolean;
  /** How long its workers compile for each set of shards that is new to them. */
  readonly compileMs: number;
  readonly random: Random;
  readonly clock: WorldClock;
  readonly trace: Trace;
  readonly network: SimulatedNetwork;
  readonly mailboxes: Mailboxes;
  readonly disk: Disk;
  readonly reference: Reference;
  readonly head: Head;
  readonly places: readonly Place[];
  /** Worker processes that have not ended. */
  readonly working: Set<Process>;
  born: number;
  /** Number of faults that have happened so far. */
  faults: number;
  /**
   * Whether a worker has computed a NaN by mistake: twice in one round it could not be told from
   * the round's own.
   */
  hadNaN: boolean;
  /** Whether the run is complete, and safe on disk. */
  isOver: boolean;
  /** An error of a process that none may have; undefined while there is none. */
  failure: unknown;
}

export function createWorld(seed: number, emit?: (line: string) => void): World {
  const random = createRandom(seed);
  const clock = createWorldClock(random);
  const trace = createTrace(clock.nowMs, emit);
  const hasLazyPhases = drawsLazyPhases(seed);
  const drawn = { ...drawSettings(random), hasLazyPhases };
  const isMixed = drawsMixedMachines(seed);
  const settings = isMixed
    ? { ...drawn, workersWanted: mixedMachines.length, minWorkers: Math.min(3, drawn.minWorkers) }
    : drawn;
  const {
    seed: runSeed,
    batchSize,
    shardCount,
    onNonfinite = 'stop',
    wire = 'float32',
  } = settings.run;
  const spares = random.chance(25) && !isMixed ? 1 : 0;
  const isLent = settings.isMesh && settings.auditRate === 0;
  const plight =
    (isLent && (['narrow links', 'bad memory', 'bad memory'] as const)[seed % 10]) || 'any';
  const reference = referenceOf({
    seed: runSeed,
    batchSize,
    shardCount,
    onNonfinite,
    wire,
    hasLazyPhases,
  });
  return {
    settings: chooseJob(seed, settings, reference),
    plight: isMixed ? 'mixed machines' : plight,
    isSpread: seed % 17 === 16,
    hasBuckets: [5, 8].includes(seed % 9),
    compileMs: seed % 7 === 4 ? 1000 : 0,
    random,
    clock,
    trace,
    network: createSimulatedNetwork(random, trace),
    mailboxes: createMailboxes(random, trace),
    disk: createDisk(),
    reference,
    head: {
      process: undefined,
      troubles: new Set(),
      healthySinceMs: undefined,
      runtime: undefined,
      nextRound: 0,
      progressMs: 0,
      hasGathered: false,
      waiting: undefined,
    },
    places: Array.from({ length: settings.workersWanted + spares }, (_, index) => ({
      // In most worlds all workers are on one host, in some none, and in the others every second.
      ...createPlace(`worker-${index}`, [true, true, false, index % 2 === 0][seed % 4]!),
      ...(isMixed && { backends: mixedMachines[index]! }),
    })),
    working: new Set(),
    born: 0,
    faults: 0,
    hadNaN: false,
    isOver: false,
    failure: undefined,
  };
}

/** Two machines agree, one can follow them from a faster backend, and one cannot. */
const mixedMachines = [[usualBackend], [usualBackend], ['faster', usualBackend], ['slower']];
export const drawsMixedMachines = (seed: number): boolean => seed % 34 === 16;

/** Whether the phases of a world have `every`, `from` and `sameBatch`. */
export const drawsLazyPhases = (seed: number): boolean => [11, 14, 21].includes(seed % 23);

/** Makes a pool of one world in eleven, and gives early stopping to another. */
function chooseJob(seed: number, settings: Settings, reference: Reference): Settings {
  if (seed % 22 === 5 || seed % 22 === 15)
    return { ...settings, isPool: true, evaluateEverySteps: undefined };
  if (seed % 11 !== 0) return settings;
  const patience = 1 + (seed % 2);
  const scores: number[] = [];
  do {
    const [line] = reference.evaluationLines(scores.length + 1);
    scores.push((JSON.parse(line!) as { metrics: { score: number } }).metrics.score);
  } while (scores.length - 1 - scores.indexOf(Math.min(...scores)) < patience);
  const earlyStopping = { patience, plannedSteps: scores.length + 3 };
  return { ...settings, totalSteps: scores.length, evaluateEverySteps: 1, earlyStopping };
}

function createPlace(name: string, hasMailbox: boolean): Place {
  return {
    name,
    hasMailbox,
    workerName: name,
    link: { silent: 'neither way', delayMs: usualDelayMs, damagePercent: 0, repeatPercent: 0 },
    slowness: 1,
    lie: undefined,
    hasLied: false,
    process: undefined,
    stop: () => {},
    lives: 0,
    strangerSinceMs: 0,
    troubles: new Set(),
    healthySinceMs: undefined,
  };
}

function drawSettings(random: Random): Settings {
  const shardCount = random.between(1, 6);
  const workersWanted = random.between(1, 4);
  // Audits of some rounds only may let a wrong gradient pass: in such a run nobody computes one.
  const drawnAuditRate = workersWanted === 1 ? 0 : random.pick([0, 0, 0.5, 1, 1]);
  const run: RunSettings = {
    recipe: { name: 'simulated', hash: recipeHash },
    seed: random.between(1, 3),
    batchSize: random.pick([6, 7, 8]),
    shardCount,
    execution: 'graph',
    ...(random.chance(30) ? { onNonfinite: 'skip' } : {}),
    ...(random.chance(30)
      ? {
          wire: (['bf16', 'bf16-both', shardCount === 2 ? 'int8-both' : 'fp8-int8'] as const)[
            shardCount % 3
          ]!,
        }
      : {}),
  };
  const totalSteps = random.between(1, 4);
  const minWorkers = random.between(drawnAuditRate > 0 ? 2 : 1, workersWanted);
  const checkpointEverySteps = random.between(0, 2);
  const isMesh = random.chance(50);
  // Audits keep a star, so half as many of these runs have them. Elsewhere a loan should last some
  // steps.
  const auditRate = isMesh && (drawnAuditRate < 1 || run.seed === 1) ? 0 : drawnAuditRate;
  const stretch = isMesh && auditRate === 0 ? 3 : 1;
  return {
    run,
    totalSteps: stretch * totalSteps,
    workersWanted,
    minWorkers,
    auditRate,
    isMesh,
    checkpointEverySteps: stretch * checkpointEverySteps,
    // Runs that write no checkpoints by steps write them at the end only, or by time.
    checkpointEveryMs: checkpointEverySteps === 0 && minWorkers === 1 ? 100 : undefined,
    gridEverySteps: stretch * random.between(0, 2),
    evaluateEverySteps: random.pick([undefined, 0, stretch, 2 * stretch]),
  };
}

/**
 * Updates since when a coordinator or worker is healthy. To be called whenever something that ails
 * it comes or goes.
 */
export function examine(world: World, patient: Patient): void {
  const isWell =
    patient.troubles.size === 0 &&
    patient.process !== undefined &&
    ('runtime' in patient ? patient.runtime !== undefined : true);
  if (!isWell) patient.healthySinceMs = undefined;
  else patient.healthySinceMs ??= world.clock.nowMs();
}
