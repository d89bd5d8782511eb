/**
 * Simulates a whole run, event by event, and checks it after each: until the run has ended, and all
 * of its processes.
 */
import assert from 'node:assert/strict';
import { nextDeadlineMs } from '../../packages/coordinator/src/training/core/step.ts';
import { checkFinishedRun, watchFiles } from './check-files.ts';
import { checkState, must } from './checks.ts';
import { joinTimeoutMs, workerTimeoutMs } from './coordinator.ts';
import { beginFaults } from './faults.ts';
import { superviseCoordinator, superviseWorker } from './supervisor.ts';
import { createWorld, type World } from './world.ts';

export interface SimulationResult {
  readonly events: number;
  readonly seconds: number;
  /** Hash of everything that happened in the world: equal for equal seeds. */
  readonly hash: string;
}

/** Error of a world that broke its rules, which says how to see it again. */
export class WorldFailure extends Error {
  constructor(seed: number, reason: unknown, last: readonly string[]) {
    const why = reason instanceof Error ? (reason.stack ?? reason.message) : String(reason);
    super(
      `World ${seed} fails. See it again with: npm run test:sim -- --seed ${seed}\n${last.join('\n')}\n${why}`,
    );
  }
}

/** Number of events after which a world has failed: none takes nearly as many. */
const maximumEvents = 100_000;

/**
 * Worlds take turns, since each replaces the operating system. At an unhandled rejection, node:test
 * begins the next test while the world of the failed one is still ending.
 */
let previous: Promise<unknown> = Promise.resolve();

/**
 * Simulates the world of a seed until its run has ended. `emit` gets a line for everything that
 * happens. Throws `WorldFailure`.
 */
export function simulate(seed: number, emit?: (line: string) => void): Promise<SimulationResult> {
  const result = previous.then(() => simulateNow(seed, emit));
  previous = result.catch(() => {});
  return result;
}

async function simulateNow(seed: number, emit?: (line: string) => void): Promise<SimulationResult> {
  const world = await createWorld(seed, emit);
  const unhandled = (error: unknown): void => void (world.failure ??= error);
  process.on('unhandledRejection', unhandled);
  try {
    return await world.system.during(() => live(world));
  } catch (error) {
    throw new WorldFailure(seed, error, world.trace.last());
  } finally {
    for (const compute of world.computes) compute.dispose();
    process.off('unhandledRejection', unhandled);
  }
}

async function live(world: World): Promise<SimulationResult> {
  const { clock, trace, random } = world;
  const checkFiles = watchFiles(world);
  superviseCoordinator(world);
  for (const slot of world.workerSlots) {
    // Some workers start so late that nobody waits for them any more.
    const comesMs = random.below(random.chance(5) && !slot.backends ? 1_200_000 : 3000);
    clock.after(
      comesMs,
      () => void (slot.process === undefined && !world.isOver && superviseWorker(world, slot)),
    );
  }
  const aim = beginFaults(world);
  let events = 0;
  for (; clock.runNext(); events += 1) {
    await everythingBegun();
    if (world.failure !== undefined) throw world.failure;
    checkFiles();
    checkAll(world);
    aim();
    must(events < maximumEvents, () => `the run has not ended after ${events} events`);
  }
  assert.ok(world.isOver, 'nothing is under way any more, and the run is not over');
  assert.deepEqual(
    [...world.working].map(({ name }) => name),
    [],
    'workers that wait for ever after the run',
  );
  checkFinishedRun(world);
  return { events, seconds: clock.nowMs() / 1000, hash: trace.hash() };
}

/**
 * Waits until the simulated programs have done all that they can before time moves on. They may
 * wait for turns of the event loop (`compute/jobs.ts`), and for Node to load a module.
 */
async function everythingBegun(): Promise<void> {
  do await new Promise((resolve) => void setImmediate(resolve));
  while (
    process.getActiveResourcesInfo().some((kind) => /^(Immediate|MessagePort)|Req/.test(kind))
  );
}

function checkAll(world: World): void {
  const { coordinator, reference, clock, working } = world;
  if (coordinator.state !== undefined) checkState(coordinator.state, reference, world.faults > 0);
  checkRound(coordinator);
  must(
    clock.pending() <= 40 * (2 + working.size + world.workerSlots.length),
    () => `${clock.pending()} things are under way`,
  );
  checkDeadline(world);
  noteWait(world);
  checkMembers(world);
  checkProgress(world);
}

/** Checks that the core stands where the reported rounds have led (I1). */
function checkRound({ state, nextRound }: World['coordinator']): void {
  if (state === undefined || state.stage === 'ended') return;
  must(
    state.cursor.round === nextRound,
    () => `the core is in round ${state.cursor.round}, and ${nextRound} are committed`,
  );
}

/**
 * Checks that every worker that is well soon takes part, if the coordinator is well too: they never
 * wait for each other to speak.
 */
function checkMembers({ coordinator, workerSlots, clock }: World): void {
  const { state } = coordinator;
  if (state === undefined || state.stage === 'ended') return;
  for (const { name } of state.workers.values())
    must(
      !coordinator.wrongWorkers.has(name),
      () => `${name} takes part, although an audit has found it wrong`,
    );
  for (const slot of workerSlots) {
    if (state.wrong.has(slot.workerName)) continue;
    const member = slot.process === undefined ? undefined : state.workers.get(slot.process.name);
    if (member?.isReady === true && member.work?.shards.length !== 0)
      slot.strangerSinceMs = undefined;
    else slot.strangerSinceMs ??= clock.nowMs();
    const sinceMs = Math.max(
      slot.strangerSinceMs ?? Infinity,
      slot.healthySinceMs ?? Infinity,
      coordinator.healthySinceMs ?? Infinity,
    );
    must(
      clock.nowMs() - sinceMs <= 30_000,
      () => `${slot.name} has been well for 30 s, and is not a member (${JSON.stringify(member)})`,
    );
  }
}

function isWrong({ state }: World['coordinator'], name: string): boolean {
  return state?.wrong.has(name) ?? false;
}

/**
 * Notes since when the coordinator waits for workers, for `supervisor.ts`, which judges a
 * coordinator that ends because they are missing.
 */
function noteWait({ coordinator, workerSlots, settings, clock }: World): void {
  const stage = coordinator.state?.stage;
  if (stage === 'training') coordinator.waiting = undefined;
  if (stage !== 'gathering' && stage !== 'starved') return;
  coordinator.waiting ??= { sinceMs: clock.nowMs(), hadEnough: false };
  const sinceMs = coordinator.waiting.sinceMs + 20_000;
  const lasting = workerSlots.filter(
    ({ workerName, healthySinceMs }) =>
      !isWrong(coordinator, workerName) && healthySinceMs !== undefined && healthySinceMs < sinceMs,
  );
  coordinator.waiting.hadEnough =
    (coordinator.healthySinceMs ?? Infinity) < sinceMs && lasting.length >= settings.minWorkers;
}

/** Checks that the coordinator's runtime notices each deadline of its core in time. */
function checkDeadline({ coordinator: { state, process, healthySinceMs }, clock }: World): void {
  if (
    state === undefined ||
    process === undefined ||
    healthySinceMs === undefined ||
    state.stage === 'ended'
  )
    return;
  const lateMs = Math.min(
    process.clock.nowMs() - nextDeadlineMs(state)!,
    clock.nowMs() - healthySinceMs,
  );
  must(lateMs <= 5, () => `a deadline passed ${lateMs} ms ago, and nobody noticed`);
}

/**
 * Checks invariant I7: with enough workers that nothing ails, rounds are committed, each within a
 * bounded time.
 */
function checkProgress({ coordinator, workerSlots, settings, clock, isOver }: World): void {
  const { state, healthySinceMs } = coordinator;
  if (isOver || state === undefined || healthySinceMs === undefined || state.stage === 'ended')
    return;
  const isGathering = state.stage === 'gathering';
  if (!isGathering && !coordinator.hasGathered)
    Object.assign(coordinator, { hasGathered: true, progressMs: clock.nowMs() });
  // The best step waits for a slow disk by design, up to a deadline that `checkDeadline` watches.
  if (state.bestDue && state.bestHeldUntilMs !== undefined) coordinator.progressMs = clock.nowMs();
  const healthy = workerSlots
    .flatMap(({ workerName, healthySinceMs }) =>
      isWrong(coordinator, workerName) ? [] : (healthySinceMs ?? []),
    )
    .toSorted((a, b) => a - b);
  if (healthy.length < settings.minWorkers) return;
  const sinceMs = Math.max(
    coordinator.progressMs,
    healthySinceMs,
    healthy[settings.minWorkers - 1]!,
  );
  const ailing =
    workerSlots.length - healthy.filter((wellSinceMs) => wellSinceMs <= sinceMs).length;
  const boundMs = 30_000 + workerTimeoutMs * (1 + ailing) + (isGathering ? joinTimeoutMs : 0);
  const waitedMs = clock.nowMs() - sinceMs;
  must(
    waitedMs <= boundMs,
    () =>
      `round ${coordinator.nextRound} is not committed after ${waitedMs / 1000} s with ${healthy.length} healthy workers`,
  );
}
