/**
 * Starts a simulated run's coordinator and workers, and starts them again when they end, as a
 * supervisor of processes does.
 */
import assert from 'node:assert/strict';
import { noSharing } from '../../packages/worker/src/wire/sharing.ts';
import { checkWeights } from './checks.ts';
import { createProcess, type Process } from './clock.ts';
import { type End, joinTimeoutMs, runCoordinator } from './coordinator.ts';
import { mount, newestRound } from './disk.ts';
import { ailmentOf, usualBackend } from './training.ts';
import { startWorker } from './worker.ts';
import { examine, type Lie, type Place, type World } from './world.ts';

const second = 1000;
const troubles = [
  'worker-left',
  'worker-failed',
  'worker-refused',
  'shards-reassigned',
  'waiting',
  'audit-differs',
  'worker-wrong',
  'loan-lost',
  'loan-recalled',
  'loan-unchecked',
  'replica-fault',
  'mesh-paused',
];

export function startPlace(world: World, place: Place): void {
  const { random, network } = world;
  const process = newProcess(world, place.name);
  const { workerName } = place;
  const stopRequested = new Promise<string>((stop) => Object.assign(place, { process, stop }));
  place.lives += 1;
  world.working.add(process);
  examine(world, place);
  const slowness = (): number => place.slowness;
  startWorker({
    name: workerName,
    backends: place.backends,
    host: world.isSpread ? place.name : undefined,
    process,
    // No two processes begin at the same moment.
    startedMs: world.clock.nowMs() + world.born / 1e6,
    link: place.link,
    network,
    sharing: place.hasMailbox ? world.mailboxes.ofWorker(process) : noSharing,
    random,
    hasBuckets: world.hasBuckets,
    compileMs: world.compileMs,
    slowness,
    wrongBit: () => wrongBit(world, place),
    keeps: (replica) => void (place.process === process && (place.replica = replica)),
    stopRequested,
  })
    .then(({ code, reason }) => workerEnded(world, place, { process, workerName }, code, reason))
    .catch((error: unknown) => (world.failure ??= error));
}

/** Which bit of the gradient that a worker computes now must be wrong; undefined if none. */
function wrongBit(world: World, place: Place): Lie['bit'] | undefined {
  const { lie } = place;
  if (lie === undefined) return undefined;
  place.hasLied = true;
  world.trace.note(`${place.name} computes a wrong bit`);
  if (lie.isOnce) place.lie = undefined;
  return lie.bit;
}

interface Life {
  readonly process: Process;
  readonly workerName: string;
}

function workerEnded(
  world: World,
  place: Place,
  { process, workerName }: Life,
  code: string | undefined,
  reason: string,
): void {
  world.trace.note(`${process.name} ends: ${code ?? 'well'}, ${reason}`);
  // HELLOs of two lives may arrive in any order, and the later life stays.
  const isNamesake =
    code === 'refused' && place.process !== process && reason.includes('names must be unique');
  // Too often in a row is no accident.
  const isDamaged = code === 'refused' && reason.includes('Tensors arrived damaged');
  const isFoundOut = code === 'numerics-mismatch' && place.hasLied;
  const isOdd = code === 'numerics-mismatch' && place.backends?.includes(usualBackend) === false;
  if (isOdd) {
    assert.notEqual(world.head.runtime?.state.stage, 'gathering', 'it is refused before the start');
    place.troubles.add('dead');
  }
  assert.ok(
    code === undefined ||
      isOdd ||
      code === 'coordinator-unreachable' ||
      isNamesake ||
      isFoundOut ||
      isDamaged,
    `${process.name} ends with ${code}: ${reason}`,
  );
  // It is started again as it was. Once that was refused, somebody looks at the machine, and starts
  // it under another name.
  const isRefused = isFoundOut && reason.includes('were found wrong');
  if (isRefused && place.workerName === workerName)
    place.workerName = `${place.name}-${process.name}`;
  process.kill();
  world.working.delete(process);
  const others = [...world.working].filter(
    (other) => other !== place.process && other.name.startsWith(`${place.name}.`),
  );
  if (others.length === 0) place.troubles.delete('twin');
  if (place.process === process) {
    place.process = undefined;
    world.clock.after(world.random.between(1, 10) * second, () => {
      if (place.process === undefined && !place.troubles.has('dead') && !world.isOver)
        startPlace(world, place);
    });
  }
  examine(world, place);
}

export function startHead(world: World): void {
  const { head, settings, network, trace, random } = world;
  const process = newProcess(world, 'coordinator');
  head.process = process;
  trace.note(`${process.name} starts`);
  const disk = mount(world.disk, process, random, trace);
  runCoordinator({
    settings,
    process,
    disk,
    network,
    carriers: world.mailboxes.ofCoordinator(process),
    started(runtime, round) {
      trace.note(`${process.name} serves at round ${round}`);
      Object.assign(head, {
        runtime,
        nextRound: round,
        progressMs: world.clock.nowMs(),
        hasGathered: false,
        waiting: undefined,
      });
      examine(world, head);
    },
    recorded(event) {
      trace.note(`events.jsonl: ${event}`);
      const isTrouble = troubles.includes(event);
      if (event === 'round-skipped') skipped(world);
      assert.ok(!isTrouble || world.faults > 0, `${event}, although nothing has gone wrong yet`);
    },
    committed: (runtime) => {
      const isLent = runtime.state.loan !== undefined;
      head.nextRound += 1;
      // A round of a star is reported once the next one has begun, or the run pauses before that.
      if (!isLent)
        assert.ok(
          [0, 1].includes(head.nextRound - runtime.state.cursor.round),
          'rounds commit once, in order',
        );
      head.progressMs = world.clock.nowMs();
      trace.note(`round ${head.nextRound - 1} is committed${isLent ? ' by replicas' : ''}`);
      if (!isLent) checkWeights(runtime.model()!.values(), head.nextRound, world.reference);
    },
    wentBack(round) {
      trace.note(`the run goes back to round ${round}`);
      head.nextRound = round;
    },
  })
    .then((end) => headEnded(world, process, end))
    .catch((error: unknown) => (world.failure ??= error));
}

/**
 * Checks a round that the coordinator has left out, and counts it. The coordinator's core has moved
 * on already.
 */
function skipped({ head, clock, reference, settings }: World): void {
  assert.ok(
    ailmentOf(settings.run, head.nextRound) !== undefined,
    `round ${head.nextRound} is left out, and nothing is wrong with it`,
  );
  head.nextRound += 1;
  head.progressMs = clock.nowMs();
  assert.equal(head.runtime!.state.cursor.round, head.nextRound, 'one round is left out at a time');
  checkWeights(head.runtime!.model()!.values(), head.nextRound, reference);
}

function headEnded(world: World, process: Process, end: End): void {
  const { head, trace, clock, random } = world;
  trace.note(`${process.name} ends: ${end}`);
  const expected = [
    'done',
    'stopped',
    'disk',
    'workers-missing',
    ...(world.places.some(({ hasLied }) => hasLied) ? ['audit-failed'] : []),
  ];
  assert.ok(expected.includes(end), `the coordinator ends with ${end}`);
  if (end === 'workers-missing') {
    assert.ok(!head.waiting!.hadEnough, 'it misses workers that are here');
    assert.ok(
      clock.nowMs() - head.waiting!.sinceMs >= joinTimeoutMs,
      'it has not waited for as long as it should',
    );
  }
  // The cursor is checkpointed, in the middle of a step too, if the run had chosen its workers.
  if (end === 'stopped' && !world.settings.isPool && head.runtime?.state.fingerprint !== undefined)
    assert.equal(newestRound(world.disk), head.nextRound, 'of the round it stopped at');
  process.kill();
  Object.assign(head, { process: undefined, runtime: undefined });
  examine(world, head);
  if (end === 'done') world.isOver = true;
  else
    clock.after(
      random.between(1, 10) * second,
      () => void (head.process === undefined && !head.troubles.has('dead') && startHead(world)),
    );
}

function newProcess(world: World, name: string): Process {
  world.born += 1;
  return createProcess(`${name}.${world.born}`, world.clock, world.random.below(1e6));
}
