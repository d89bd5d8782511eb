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
import { startHead, startPlace } from './supervisor.ts';
import { createWorld, type World } from './world.ts';

export interface Lived {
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
export function simulate(seed: number, emit?: (line: string) => void): Promise<Lived> {
  const lived = previous.then(() => simulateNow(seed, emit));
  previous = lived.catch(() => {});
  return lived;
}

async function simulateNow(seed: number, emit?: (line: string) => void): Promise<Lived> {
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

async function live(world: World): Promise<Lived> {
  const { clock, trace, random } = world;
  const checkFiles = watchFiles(world);
  startHead(world);
  for (const place of world.places) {
    // Some workers start so late that nobody waits for them any more.
    const comesMs = random.below(random.chance(5) && !place.backends ? 1_200_000 : 3000);
    clock.after(
      comesMs,
      () => void (place.process === undefined && !world.isOver && startPlace(world, place)),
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
  const { head, reference, clock, working } = world;
  if (head.state !== undefined) checkState(head.state, reference, world.faults > 0);
  checkRound(head);
  must(
    clock.pending() <= 40 * (2 + working.size + world.places.length),
    () => `${clock.pending()} things are under way`,
  );
  checkDeadline(world);
  noteWait(world);
  checkMembers(world);
  checkProgress(world);
}

/** Checks that the core stands where the reported rounds have led (I1). */
function checkRound({ state, nextRound }: World['head']): void {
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
function checkMembers({ head, places, clock }: World): void {
  const { state } = head;
  if (state === undefined || state.stage === 'ended') return;
  for (const { name } of state.workers.values())
    must(
      !head.wrongWorkers.has(name),
      () => `${name} takes part, although an audit has found it wrong`,
    );
  for (const place of places) {
    if (state.wrong.has(place.workerName)) continue;
    const member = place.process === undefined ? undefined : state.workers.get(place.process.name);
    if (member?.isReady === true && member.work?.shards.length !== 0)
      place.strangerSinceMs = undefined;
    else place.strangerSinceMs ??= clock.nowMs();
    const sinceMs = Math.max(
      place.strangerSinceMs ?? Infinity,
      place.healthySinceMs ?? Infinity,
      head.healthySinceMs ?? Infinity,
    );
    must(
      clock.nowMs() - sinceMs <= 30_000,
      () => `${place.name} has been well for 30 s, and is not a member (${JSON.stringify(member)})`,
    );
  }
}

function isWrong({ state }: World['head'], name: string): boolean {
  return state?.wrong.has(name) ?? false;
}

/**
 * Notes since when the coordinator waits for workers, for `supervisor.ts`, which judges a
 * coordinator that ends because they are missing.
 */
function noteWait({ head, places, settings, clock }: World): void {
  const stage = head.state?.stage;
  if (stage === 'training') head.waiting = undefined;
  if (stage !== 'gathering' && stage !== 'starved') return;
  head.waiting ??= { sinceMs: clock.nowMs(), hadEnough: false };
  const sinceMs = head.waiting.sinceMs + 20_000;
  const lasting = places.filter(
    ({ workerName, healthySinceMs }) =>
      !isWrong(head, workerName) && healthySinceMs !== undefined && healthySinceMs < sinceMs,
  );
  head.waiting.hadEnough =
    (head.healthySinceMs ?? Infinity) < sinceMs && lasting.length >= settings.minWorkers;
}

/** Checks that the coordinator's runtime notices each deadline of its core in time. */
function checkDeadline({ head: { state, process, healthySinceMs }, clock }: World): void {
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
function checkProgress({ head, places, settings, clock, isOver }: World): void {
  const { state, healthySinceMs } = head;
  if (isOver || state === undefined || healthySinceMs === undefined || state.stage === 'ended')
    return;
  const isGathering = state.stage === 'gathering';
  if (!isGathering && !head.hasGathered)
    Object.assign(head, { hasGathered: true, progressMs: clock.nowMs() });
  const healthy = places
    .flatMap(({ workerName, healthySinceMs }) =>
      isWrong(head, workerName) ? [] : (healthySinceMs ?? []),
    )
    .toSorted((a, b) => a - b);
  if (healthy.length < settings.minWorkers) return;
  const sinceMs = Math.max(head.progressMs, healthySinceMs, healthy[settings.minWorkers - 1]!);
  const ailing = places.length - healthy.filter((wellSinceMs) => wellSinceMs <= sinceMs).length;
  const boundMs = 30_000 + workerTimeoutMs * (1 + ailing) + (isGathering ? joinTimeoutMs : 0);
  const waitedMs = clock.nowMs() - sinceMs;
  must(
    waitedMs <= boundMs,
    () =>
      `round ${head.nextRound} is not committed after ${waitedMs / 1000} s with ${healthy.length} healthy workers`,
  );
}
