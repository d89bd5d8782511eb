/**
 * Checks of a simulated run, which must hold whatever happens to it. Each throws with a sentence
 * that says what does not.
 */
import assert from 'node:assert/strict';
import { maximumRoundsAhead } from '@lockstep/shared';
import { mayCompute } from '../../packages/coordinator/src/training/core/audit.ts';
import { awaitsProbes } from '../../packages/coordinator/src/training/core/lending.ts';
import { roundsAhead } from '../../packages/coordinator/src/training/core/loan.ts';
import { nextDeadlineMs } from '../../packages/coordinator/src/training/core/step.ts';
import {
  isIdle,
  type Loan,
  readyWorkers,
  shardsOwed,
  type State,
} from '../../packages/coordinator/src/training/core/state.ts';
import type { Settings } from './coordinator.ts';
import { type Disk, readCheckpoint } from './disk.ts';
import type { Reference } from './reference.ts';
import { networks } from './training.ts';

/**
 * Checks that a run's weights are bit for bit those of the undisturbed run after so many rounds
 * (I1, I2, I4, I6).
 */
export function checkWeights(
  trained: Iterable<{ readonly name: string; readonly weights: Float32Array }>,
  rounds: number,
  reference: Reference,
): void {
  const expected = reference.weightsAfter(rounds);
  for (const { name, weights } of trained) {
    const same = Buffer.from(weights.buffer, weights.byteOffset, weights.byteLength).equals(
      bytesOf(expected.get(name)!),
    );
    assert.ok(
      same,
      `the weights of ${name} after ${rounds} rounds are not those of the undisturbed run`,
    );
  }
}

function bytesOf(flat: Float32Array): Uint8Array {
  return new Uint8Array(flat.buffer, flat.byteOffset, flat.byteLength);
}

/**
 * Fails unless the condition holds, as `assert.ok`; it makes the sentence only then, since it is
 * called after every event.
 */
export function must(holds: boolean, sentence: () => string): void {
  if (!holds) assert.fail(sentence());
}

/**
 * Checks the coordinator's state between two events: who owes what, and until when (I2, I7). Nobody
 * may lack weights before a first fault.
 */
export function checkState(state: State, reference: Reference, isDisturbed: boolean): void {
  if (state.stage === 'ended') return;
  const versions = reference.versionsAfter(state.cursor.round);
  must(
    networks.every((network) => state.versions[network] === versions[network]),
    () => `versions ${JSON.stringify(state.versions)} in round ${state.cursor.round}`,
  );
  must(
    nextDeadlineMs(state) !== undefined,
    () => `nothing bounds the wait in stage ${state.stage}`,
  );
  for (const worker of state.workers.values()) {
    must(
      isDisturbed || worker.needRequests === 0,
      () => `${worker.name} lacks weights, although nothing has gone wrong yet`,
    );
    must(
      !state.wrong.has(worker.name),
      () => `${worker.name} takes part, although it was found wrong`,
    );
    must(
      worker.isReady || worker.work === undefined,
      () => `${worker.name} has work before it is ready`,
    );
    for (const shard of shardsOwed(worker)) {
      must(
        state.task?.shards[shard] === 'assigned',
        () => `${worker.name} owes shard ${shard}, which is ${state.task?.shards[shard]}`,
      );
      const others = [...state.workers.values()]
        .map(shardsOwed)
        .filter((shards) => shards.includes(shard));
      must(
        others.every((shards) => shards.join() === shardsOwed(worker).join()),
        () => `shard ${shard} is owed with different others`,
      );
    }
  }
  if (state.loan !== undefined) checkLoan(state, state.loan);
  else if (state.stage === 'training') checkTraining(state);
}

function checkLoan(
  { cursor, task, evaluation, gridDue }: State,
  { start, fed, stage }: Loan,
): void {
  must(
    start.cursor.round <= cursor.round && cursor.round <= fed.round,
    () => `round ${cursor.round} lies outside of its loan`,
  );
  must(
    fed.round <= cursor.round + roundsAhead + maximumRoundsAhead,
    () => `round ${fed.round} is handed out in round ${cursor.round}`,
  );
  must(
    evaluation === undefined && !gridDue,
    () => 'the model is lent, although the coordinator needs it',
  );
  must(
    task === undefined || (task.kind === 'return' && ['complete', 'recalled'].includes(stage)),
    () => `${task!.kind} during a loan`,
  );
}

function checkTraining(state: State): void {
  const ready = readyWorkers(state);
  must(
    ready.length >= state.plan.minWorkers,
    () => `training goes on with ${ready.length} workers`,
  );
  if (state.task === undefined) return must(awaitsProbes(state), () => 'training has no task');
  let waits = false;
  for (const [index, shard] of state.task.shards.entries()) {
    waits ||= shard === 'waiting';
    const isOwed = [...state.workers.values()].some((worker) => shardsOwed(worker).includes(index));
    must(
      isOwed === (shard === 'assigned'),
      () => `shard ${index} is ${shard}, and ${isOwed ? 'somebody' : 'nobody'} owes it`,
    );
  }
  for (const { shards } of state.task.audits) {
    const isAnyIdle = ready.some((worker) => isIdle(worker) && mayCompute(state, shards, worker));
    must(
      !isAnyIdle || state.task.shards[shards[0]!] === 'assigned',
      () => `nobody checks shards ${shards.join()} although a worker is idle`,
    );
  }
  must(!waits || !ready.some(isIdle), () => 'a shard waits although a worker is idle');
}

/** Checks a checkpoint that has just appeared, from which a resume would go on (I5, I6). */
export function checkCheckpoint(disk: Disk, name: string, reference: Reference): void {
  const { cursor, networks: saved, partial, roundsIntoStep } = readCheckpoint(disk, name);
  assert.equal(
    cursor.round,
    reference.roundsAfter(cursor.step) + roundsIntoStep,
    `the cursor of ${name}`,
  );
  checkWeights(saved, cursor.round, reference);
  const versions = Object.fromEntries(saved.map((network) => [network.name, network.version]));
  assert.deepEqual(versions, reference.versionsAfter(cursor.round), `the versions in ${name}`);
  assert.ok(
    disk.losses.length >= cursor.step,
    `${name} is on disk before its lines of losses.jsonl, which end after step ${disk.losses.length}`,
  );
  checkLosses(disk.losses.slice(0, cursor.step), 0, reference);
  assert.ok(
    typeof partial === 'object' && partial !== null,
    `the unfinished step's stats in ${name}`,
  );
}

/** Checks losses.jsonl: it has the lines of an undisturbed run, each once (I6). */
export function checkLosses(lines: readonly string[], from: number, reference: Reference): void {
  for (let index = from; index < lines.length; index += 1)
    assert.equal(lines[index], reference.lossLine(index + 1), `line ${index + 1} of losses.jsonl`);
}

/**
 * Checks evaluations.jsonl: it has the lines of an undisturbed run so far, each once (I6); all of
 * them once the run `isOver`.
 */
export function checkEvaluations(
  lines: readonly string[],
  { totalSteps, evaluateEverySteps: every }: Pick<Settings, 'totalSteps' | 'evaluateEverySteps'>,
  reference: Reference,
  isOver: boolean,
): void {
  const isDue = (step: number): boolean =>
    every !== undefined && (step === totalSteps || (every > 0 && step % every === 0));
  const steps = Array.from({ length: totalSteps }, (_, index) => index + 1).filter(isDue);
  const expected = steps.flatMap((step) => reference.evaluationLines(step));
  assert.deepEqual(
    lines,
    isOver ? expected : expected.slice(0, lines.length),
    'the lines of evaluations.jsonl',
  );
}
