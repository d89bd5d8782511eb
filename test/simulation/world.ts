/**
 * A simulated world: a run, its processes, network, disk and clock. Made from a seed; nothing else
 * decides anything.
 */
import type { State } from '../../packages/coordinator/src/training/core/state.ts';
import type { Replica } from '../../packages/worker/src/compute/replica-interface.ts';
import { createWorldClock, type Process, type WorldClock } from './clock.ts';
import {
  createSimulatedNetwork,
  type Link,
  type SimulatedNetwork,
  usualDelayMs,
} from './network.ts';
import { createRandom, type Random } from './random.ts';
import { type Reference, referenceOf } from './reference.ts';
import { createSystem, type System } from './system/system.ts';
import { createTrace, type Trace } from './trace.ts';
import { type Run, usualBackend, writeInputs } from './training.ts';

/** What the coordinator of a simulated run is asked to do. */
export interface Settings {
  readonly run: Run;
  readonly totalSteps: number;
  readonly workersWanted: number;
  readonly minWorkers: number;
  readonly auditRate: number;
  readonly isMesh: boolean;
  readonly checkpointEverySteps: number;
  readonly checkpointEveryMs: number | undefined;
  readonly gridEverySteps: number;
  /** Number of steps from one evaluation to the next; undefined: nothing is evaluated. */
  readonly evaluateEverySteps: number | undefined;
  /** Given if the run is planned longer than `totalSteps`, after which its patience must end it. */
  readonly earlyStopping?: { readonly patience: number; readonly plannedSteps: number };
  /** Whether a program drives a pool. It has no checkpoints, so each of its lives begins anew. */
  readonly isPool?: true;
}

/** The slot of a coordinator or a worker. It outlasts its processes, and has their faults. */
export interface ProcessSlot {
  process: Process | undefined;
  /** Kinds of the lasting faults that a simulated process suffers from now. */
  readonly troubles: Set<string>;
  /** Time since which a simulated process has had no fault; undefined while it has one. */
  healthySinceMs: number | undefined;
  /** Asks the process to stop, as a signal does. `isPause`: another one will take its place. */
  stop: (isPause?: true) => void;
}

/**
 * A mistake that a worker makes in a gradient: a flipped bit, or with 'NaN' an element that is not
 * a number.
 */
export interface Lie {
  readonly bit: number | 'NaN';
  readonly isOnce: boolean;
}

/** A slot in which a worker runs: when one has ended, a supervisor starts another. */
export interface WorkerSlot extends ProcessSlot {
  readonly name: string;
  /** Name of the worker: another one after each time that a worker here was found wrong. */
  workerName: string;
  readonly link: Link;
  /** The backends that work here, if the machines differ. With several, it follows the run. */
  readonly backends?: readonly string[];
  /** On the coordinator's host, tensors and the messages of most rounds are in shared memory. */
  readonly host: string;
  /** How many times longer than usual the worker computes. */
  slowness: number;
  /** The mistake in the worker's next gradient, or in every one; undefined: none. */
  lie: Lie | undefined;
  hasLied: boolean;
  /** The worker's newest replica. */
  replica?: Replica;
  /** How long each job has taken that was computed here, in seconds. */
  readonly jobSeconds: Set<number>;
  /** Time since which the coordinator has not counted on the worker here. */
  strangerSinceMs: number | undefined;
}

/** The slot in which the coordinator runs. */
export interface CoordinatorSlot extends ProcessSlot {
  /** The state of the coordinator's core, once it serves. */
  state: State | undefined;
  /** The hash of the run's data, which the workers with a copy of their own name too. */
  dataSha256?: string | undefined;
  /** The highest term that a coordinator has served workers in. */
  term: number;
  /** The round of the newest checkpoint that a coordinator has reported as written. */
  savedRound: number;
  /** The last coordinator that has taken a request for a checkpoint while it trained. */
  requestedOf?: Process | undefined;
  /** Names of the workers that this coordinator, or events.jsonl at its start, knows to be wrong. */
  wrongWorkers: Set<string>;
  /** Number of coordinators in a row that have ended because of the disk. */
  diskFailures: number;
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
  /**
   * Whether each worker builds and compiles the networks itself, and so can send gradients in
   * buckets. That takes longer than all else, so elsewhere they take turns with one copy.
   */
  readonly hasOwnComputes: boolean;
  /** Whether rounds take a sole replica a millisecond or two, so that several travel in one message. */
  readonly hasShortRounds: boolean;
  /** How long its workers compile for each set of shards that is new to them. */
  readonly compileMs: number;
  readonly random: Random;
  readonly clock: WorldClock;
  readonly trace: Trace;
  readonly network: SimulatedNetwork;
  readonly system: System;
  readonly reference: Reference;
  readonly coordinator: CoordinatorSlot;
  readonly workerSlots: readonly WorkerSlot[];
  /** Worker processes that have not ended. */
  readonly working: Set<Process>;
  /** The networks that workers have built. A killed worker cannot free them, so the world does. */
  readonly computes: { dispose(): void }[];
  /** Number of faults that have happened so far. */
  faults: number;
  /**
   * Whether a worker has computed a NaN by mistake: twice in one round it could not be told from
   * the round's own.
   */
  hadNaN: boolean;
  hasFailedCheckpoint: boolean;
  /** Whether the run is complete, and safe on disk. */
  isOver: boolean;
  /** An error of a process that none may have; undefined while there is none. */
  failure: unknown;
}

export const coordinatorHost = 'head';
/** The `--keep` of every run. */
export const keptCheckpoints = 2;

export async function createWorld(seed: number, emit?: (line: string) => void): Promise<World> {
  const random = createRandom(seed);
  const clock = createWorldClock(random);
  const trace = createTrace(clock.nowMs, emit);
  const hasShortRounds = drawsShortRounds(seed);
  const usual = drawSettings(random, drawsLazyPhases(seed));
  const drawn = hasShortRounds ? forShortRounds(usual) : usual;
  const isMixed = drawsMixedMachines(seed);
  const settings = isMixed
    ? { ...drawn, workersWanted: mixedMachines.length, minWorkers: Math.min(3, drawn.minWorkers) }
    : drawn;
  const spares = random.chance(25) && !isMixed ? 1 : 0;
  const isLent = settings.isMesh && settings.auditRate === 0;
  const plight =
    (isLent && (['narrow links', 'bad memory', 'bad memory'] as const)[seed % 10]) || 'any';
  const reference = await referenceOf(settings.run);
  const system = createSystem(clock, random, trace);
  writeInputs(system);
  return {
    settings: await chooseJob(seed, settings, reference),
    plight: isMixed ? 'mixed machines' : plight,
    isSpread: seed % 17 === 16,
    hasOwnComputes: seed % 9 === 8,
    hasShortRounds,
    compileMs: seed % 7 === 4 ? 1000 : 0,
    random,
    clock,
    trace,
    network: createSimulatedNetwork(random, trace),
    system,
    reference,
    coordinator: {
      process: undefined,
      troubles: new Set(),
      healthySinceMs: undefined,
      stop() {},
      state: undefined,
      term: 0,
      savedRound: 0,
      wrongWorkers: new Set(),
      diskFailures: 0,
      nextRound: 0,
      progressMs: 0,
      hasGathered: false,
      waiting: undefined,
    },
    workerSlots: Array.from({ length: settings.workersWanted + spares }, (_, index) => ({
      // In most worlds all workers are on one host, in some none, and in the others every second.
      ...createWorkerSlot(`worker-${index}`, [true, true, false, index % 2 === 0][seed % 4]!),
      ...(isMixed && { backends: mixedMachines[index]! }),
    })),
    working: new Set(),
    computes: [],
    faults: 0,
    hadNaN: false,
    hasFailedCheckpoint: false,
    isOver: false,
    failure: undefined,
  };
}

/** Two machines agree, one can follow them from a faster backend, and one cannot. */
const mixedMachines = [[usualBackend], [usualBackend], ['jit', usualBackend], ['wasm']];
const drawsMixedMachines = (seed: number): boolean => seed % 34 === 16;

/** Worlds with a plight of their own need several workers. */
const drawsShortRounds = (seed: number): boolean => seed % 10 === 9;

/** Gives a run one replica, and more steps between its pauses. */
function forShortRounds(settings: Settings): Settings {
  const stretch = settings.isMesh && settings.auditRate === 0 ? 2 : 6;
  const { totalSteps, checkpointEverySteps, gridEverySteps, evaluateEverySteps } = settings;
  return {
    ...settings,
    isMesh: true,
    workersWanted: 1,
    minWorkers: 1,
    auditRate: 0,
    totalSteps: stretch * totalSteps,
    checkpointEverySteps: stretch * checkpointEverySteps,
    gridEverySteps: stretch * gridEverySteps,
    evaluateEverySteps: evaluateEverySteps && stretch * evaluateEverySteps,
  };
}

/** Whether the phases of a world have `every`, `from` and `sameBatch`. */
const drawsLazyPhases = (seed: number): boolean => [11, 14, 21].includes(seed % 23);

/** Makes a pool of one world in eleven, and gives early stopping to another. */
async function chooseJob(
  seed: number,
  settings: Settings,
  reference: Reference,
): Promise<Settings> {
  await reference.trainTo(settings.totalSteps);
  if (seed % 22 === 5 || seed % 22 === 15)
    return { ...settings, isPool: true, evaluateEverySteps: undefined };
  if (seed % 11 !== 0) return settings;
  const patience = 1 + (seed % 2);
  const scores: number[] = [];
  do {
    await reference.trainTo(scores.length + 1);
    const [line] = reference.step(scores.length + 1).evaluationLines;
    scores.push((JSON.parse(line!) as { metrics: { score: number } }).metrics.score);
  } while (scores.length - 1 - scores.indexOf(Math.min(...scores)) < patience);
  const earlyStopping = { patience, plannedSteps: scores.length + 3 };
  return { ...settings, totalSteps: scores.length, evaluateEverySteps: 1, earlyStopping };
}

function createWorkerSlot(name: string, isBesideCoordinator: boolean): WorkerSlot {
  return {
    name,
    host: isBesideCoordinator ? coordinatorHost : name,
    workerName: name,
    link: { silent: 'neither way', delayMs: usualDelayMs, damagePercent: 0, repeatPercent: 0 },
    slowness: 1,
    lie: undefined,
    hasLied: false,
    process: undefined,
    stop: () => {},
    jobSeconds: new Set(),
    strangerSinceMs: 0,
    troubles: new Set(),
    healthySinceMs: undefined,
  };
}

function drawSettings(random: Random, hasLazyPhases: boolean): Settings {
  const shardCount = random.between(1, 6);
  const workersWanted = random.between(1, 4);
  // Audits of some rounds only may let a wrong gradient pass: in such a run nobody computes one.
  const drawnAuditRate = workersWanted === 1 ? 0 : random.pick([0, 0, 0.5, 1, 1]);
  // The following settings depend on the number of shards, since the networks are compiled for each
  // combination.
  const wire = (['bf16', 'bf16-both', shardCount === 2 ? 'int8-both' : 'fp8-int8'] as const)[
    shardCount % 3
  ]!;
  const run: Run = {
    seed: 1 + (shardCount % 3),
    batchSize: [8, 7, 6, 7, 6, 8][shardCount - 1]!,
    shardCount,
    onNonfinite: random.chance(30) ? 'skip' : 'stop',
    wire: random.chance(30) ? wire : 'float32',
    hasLazyPhases,
  };
  const totalSteps = random.between(1, 4);
  const minWorkers = random.between(drawnAuditRate > 0 ? 2 : 1, workersWanted);
  const checkpointEverySteps = random.between(0, 2);
  const isMesh = random.chance(50);
  // Audits keep a star, so half as many of these runs have them. Elsewhere a loan should last some
  // steps.
  const auditRate = isMesh && (drawnAuditRate < 1 || random.chance(33)) ? 0 : drawnAuditRate;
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
export function examine(world: World, slot: ProcessSlot): void {
  const isWell =
    slot.troubles.size === 0 &&
    slot.process !== undefined &&
    ('state' in slot ? slot.state !== undefined : true);
  if (!isWell) slot.healthySinceMs = undefined;
  else slot.healthySinceMs ??= world.clock.nowMs();
}

/** The length that a run is started with. A pool has none. */
export const plannedSteps = ({ isPool, earlyStopping, totalSteps }: Settings): number =>
  isPool ? 0 : (earlyStopping?.plannedSteps ?? totalSteps);
