/**
 * Mistakes that somebody could make, one line each, all over the programs.
 * `npm run test:sim -- --planted` makes them one at a time in a copy of the sources, and a world
 * must notice each.
 */
export interface PlantedBug {
  readonly name: string;
  readonly file: string;
  /** Text that the bug replaces; it stands in the file exactly once. */
  readonly find: string;
  readonly replace: string;
  /**
   * A simulated world that notices the bug, tried first. After a change to the programs it may be
   * another one; the hunt then tells which. A bug that hardly any world notices belongs in
   * test/faults/planted-bugs.ts.
   */
  readonly world?: number;
}

const core = 'packages/coordinator/src/training/core';
const training = 'packages/coordinator/src/training/arithmetic';
const storage = 'packages/coordinator/src/storage';
const allReduce = 'packages/worker/src/mesh/all-reduce.ts';

export const plantedBugs: readonly PlantedBug[] = [
  {
    name: 'a HELLO over a new connection forgets what its worker owed',
    file: `${core}/membership.ts`,
    find: "removeWorker(state, peer, 'disconnected', 'it connected again');",
    replace: '',
    world: 9,
  },
  {
    name: "a dead worker's shards stay assigned to it",
    file: `${core}/membership.ts`,
    find: 'unassign(state, shards);',
    replace: '',
    world: 26,
  },
  {
    name: 'an answer to an earlier WORK of the round is taken for one to the last',
    file: `${core}/answers.ts`,
    find: "if (event.workId !== worker.work?.id) return 'unasked';",
    replace: 'if (event.workId !== worker.work?.id) return undefined;',
    world: 86,
  },
  {
    name: 'a worker that owes an answer never times out',
    file: `${core}/membership.ts`,
    find: 'if (isIdle(worker) || deadlineMs > nowMs) continue;',
    replace: 'if (worker.isReady || deadlineMs > nowMs) continue;',
    world: 31,
  },
  {
    name: 'a worker that timed out is not told to say HELLO again',
    file: `${core}/membership.ts`,
    find: 'dismiss(state, peer, `No answer within ${seconds} s.`);',
    replace: '',
    world: 76,
  },
  {
    name: 'a WORK does not move the deadline of its worker',
    file: `${core}/assign.ts`,
    find: 'worker.deadlineMs = nowMs + answerTimeoutMs(state);',
    replace: '',
    world: 13,
  },
  {
    name: 'a starved run waits since it began',
    file: `${core}/gathering.ts`,
    find: 'state.joinDeadlineMs = state.nowMs + plan.joinTimeoutMs;',
    replace: '',
    world: 23,
  },
  {
    name: 'the join time-out fails a run that has workers enough',
    file: `${core}/gathering.ts`,
    find: 'if (readyWorkers(state).length >= plan.minWorkers)',
    replace: 'if (readyWorkers(state).length >= plan.workersWanted)',
    world: 284,
  },
  {
    name: 'a network that was sent once is never sent again',
    file: `${core}/assign.ts`,
    find: 'worker.holds[network] !== versions[network]',
    replace: 'worker.holds[network] === undefined',
    world: 1,
  },
  {
    name: 'a NEED changes nothing about what its worker is believed to hold',
    file: `${core}/needs.ts`,
    find: 'for (const network of lacks) delete worker.holds[network];',
    replace: '',
    world: 41,
  },
  {
    name: 'stopping does not checkpoint the cursor',
    file: `${core}/step.ts`,
    find: "checkpoint(state);\n    return finish(state, { outcome: 'stopped',",
    replace: "return finish(state, { outcome: 'stopped',",
    world: 73,
  },
  {
    name: 'two workers are assigned the same shard at once',
    file: 'packages/shared/src/protocol/shards.ts',
    find: 'const shards = shardsUnder(taken.node, shardCount);',
    replace:
      'const shards = shardsUnder({ level: taken.node.level, index: taken.node.index & ~1 }, shardCount);',
    world: 2,
  },
  {
    name: 'of two answers to the same shards both count',
    file: `${core}/pace.ts`,
    find: '    work.shards = [];\n',
    replace: '',
    world: 6,
  },
  {
    name: 'a late worker that has answered gets no work any more',
    file: `${core}/answers.ts`,
    find: 'if (late !== undefined) measureAndRelease(state, late, event);',
    replace: '',
    world: 30,
  },
  {
    name: 'shards that two workers owe wait again when one of them is gone',
    file: `${core}/membership.ts`,
    find: ' || isOwed(state, shards)',
    replace: '',
    world: 94,
  },
  {
    name: 'half of what is late is copied',
    file: `${core}/assign.ts`,
    find: 'order(state, fastest, shards, true);',
    replace: 'order(state, fastest, shards.slice(0, 1), true);',
    world: 2,
  },
  {
    name: 'an audited answer counts although nobody has confirmed it',
    file: `${core}/verdicts.ts`,
    find: 'if (!isConfirmed) return undefined;',
    replace: '',
    world: 108,
  },
  {
    name: 'an answer that waits to be checked is forgotten',
    file: `${core}/audit.ts`,
    find: 'audit !== undefined && audit.answers.size > 0;',
    replace: 'false;',
    world: 2,
  },
  {
    name: 'a worker that was found wrong may come back',
    file: `${core}/membership.ts`,
    find: 'if (state.wrong.has(name)) {',
    replace: 'if (state.wrong.has(peer)) {',
    world: 42,
  },
  {
    name: 'a round that is left out counts as an update of its network',
    file: `${core}/nonfinite.ts`,
    find: 'state.skippedRounds += 1;',
    replace: 'state.versions[state.plan.phases[state.cursor.phase]!.updates[0]!]! += 1;',
    world: 4,
  },
  {
    name: 'a round that is not finite is left out at once',
    file: `${core}/nonfinite.ts`,
    find: 'if (state.repeatedRound !== round) {',
    replace: 'if (state.repeatedRound === -1) {',
    world: 41,
  },
  {
    name: 'a phase that reads no data takes a batch from the stream',
    file: `${core}/cursor.ts`,
    find: 'readsData && !isBatchReadAgain(plan, cursor)',
    replace: '!isBatchReadAgain(plan, cursor)',
    world: 2,
  },
  {
    name: 'a phase with sameBatch takes a new batch',
    file: `${core}/cursor.ts`,
    find: 'if (runsInStep(later, step)) return true;',
    replace: '',
    world: 11,
  },
  {
    name: 'a late flat is added to its farthest sibling first',
    file: 'packages/shared/src/numbers/tensor/tree-sum.ts',
    find: 'siblings.push(other.flat);',
    replace: 'siblings.unshift(other.flat);',
    world: 3,
  },
  {
    name: 'the mean loss weighs every shard alike',
    file: 'packages/shared/src/optimizer/batch-stats.ts',
    find: 'mean(outcomes.map(stat), weights);',
    replace: 'mean(outcomes.map(stat), weights.map(() => 1));',
    world: 2,
  },
  {
    name: 'weights are sent as they were before the commit',
    file: `${training}/sent-weights.ts`,
    find: 'network.sent = undefined;',
    replace: '',
    world: 1,
  },
  {
    name: 'a resumed run begins with a fresh optimizer',
    file: `${training}/model.ts`,
    find: 'optimizer.restore(before.optimizer);',
    replace: 'void before;',
    world: 7,
  },
  {
    name: 'a commit does not wait until a checkpoint has read the model',
    file: `${core}/rounds.ts`,
    find: 'state.modelHeldUntilMs = nowMs + modelHoldMs;',
    replace: '',
    world: 35,
  },
  {
    name: 'tensors are used although their checksum is wrong',
    file: 'packages/shared/src/protocol/carrier/inline.ts',
    find: 'if (sum.value() !== checksums[index]) {',
    replace: 'if (flat === undefined) {',
    world: 41,
  },
  {
    name: 'the worker whose HELLO is read last is taken for the newer one of its name',
    file: `${core}/membership.ts`,
    find: 'isOlder(identity, namesake) ? peer : namesake.peer',
    replace: 'namesake.peer',
    world: 173,
  },
  {
    name: 'a run resumed within a step forgets the stats of its first rounds',
    file: 'packages/coordinator/src/reporting/step-stats.ts',
    find: 'let record = partial ?? emptyRecord;',
    replace: 'let record = emptyRecord;',
    world: 257,
  },
  {
    name: 'a checkpoint is written before the lines of losses.jsonl that it counts on',
    file: 'packages/coordinator/src/session/recording.ts',
    find: 'directory.flush().then(',
    replace: 'Promise.resolve().then(',
    world: 9,
  },
  {
    name: 'only one checkpoint is ever written',
    file: 'packages/coordinator/src/storage/checkpoint/writer.ts',
    find: 'writing = undefined;',
    replace: '',
    world: 4,
  },
  {
    name: 'a resumed run counts versions from nothing',
    file: 'packages/coordinator/src/session/find-start.ts',
    find: '[name, version]',
    replace: '[name, version * 0]',
    world: 7,
  },
  {
    name: 'the coordinator sets its timer once only',
    file: 'packages/coordinator/src/training/runtime.ts',
    find: 'timer = clock.after(',
    replace: 'timer ??= clock.after(',
    world: 12,
  },
  {
    name: 'the worker never notices that it has looked for long enough',
    file: 'packages/worker/src/runtime.ts',
    find: "take(ready({ type: 'tick' })),",
    replace: 'undefined,',
    world: 26,
  },
  {
    name: "a worker computes with weights that are not the round's",
    file: 'packages/worker/src/core/step.ts',
    // Of a WORK that comes again, whose old weights it takes up.
    find: 'if (!isCurrent(state, order) || workId <= state.newestWorkId) return [];',
    replace:
      "if (!isCurrent(state, order)) return [];\n  if (workId <= state.newestWorkId) return [{ do: 'compute', order }];",
    world: 236,
  },
  {
    name: 'a worker that was given up for a while does not come back',
    file: 'packages/worker/src/core/membership.ts',
    find: "return seek(state, nowMs, [{ do: 'log', sentence }, { do: 'hello' }]);",
    replace: "return seek(state, nowMs, [{ do: 'log', sentence }]);",
    world: 76,
  },
  {
    name: 'a worker computes two orders at once',
    file: 'packages/worker/src/compute/jobs.ts',
    find: 'queue = queue.then(job).catch(',
    replace: 'queue = job().catch(',
    world: 28,
  },
  {
    name: 'a loan runs past an evaluation',
    file: `${core}/ahead.ts`,
    find: 'firstEvaluation(plan, after) !== undefined',
    replace: 'false',
    world: 134,
  },
  {
    name: 'the rounds that a returned replica is ahead are not committed',
    file: `${core}/loan-end.ts`,
    find: '    commitLent(state, [report]);\n',
    replace: '',
    world: 29,
  },
  {
    name: 'a loan that is written off keeps its versions',
    file: `${core}/loan-end.ts`,
    find: 'Object.assign(state.versions, versions);',
    replace: '',
    world: 18,
  },
  {
    name: "a return leaves the optimizers' scalars as they were lent",
    file: `${training}/lent-model.ts`,
    find: 'network.optimizer.complete();',
    replace: 'void update;',
    world: 8,
  },
  {
    name: 'steps that are computed again are written again',
    file: 'packages/coordinator/src/reporting/loss-lines.ts',
    find: 'if (step <= writtenStep) return false;',
    replace: '',
    world: 39,
  },
  {
    name: 'the checksums of replicas are not compared',
    file: `${core}/loan-end.ts`,
    find: 'isWaiting ? undefined : compareStopped(loan);',
    replace: 'undefined;',
    world: 102,
  },
  {
    name: 'a member that receives the model slowly counts as silent',
    file: `${core}/loan.ts`,
    find: 'worker.deadlineMs = nowMs + plan.workerTimeoutMs;\n    sendSegments(',
    replace: 'sendSegments(',
    world: 10,
  },
  {
    name: 'a member that returns the model slowly counts as silent',
    file: `${core}/answers.ts`,
    find: 'worker.deadlineMs = state.nowMs + state.plan.workerTimeoutMs;',
    replace: '',
    world: 20,
  },
  {
    name: 'a loan begins when the first member has the model',
    file: `${core}/loan.ts`,
    find: 'if (loan.members.some((each) => each.replica!.receivedSegments !== undefined)) return;',
    replace: '',
    world: 10,
  },
  {
    name: 'a replica adds slices in the order of the members',
    file: 'packages/worker/src/compute/replica/host-sums.ts',
    find: 'foldSums([...own, ...others], shardCount, (left, right) => {',
    replace: '[...own, ...others].map(({ flat }) => flat).reduce((left, right) => {',
    world: 8,
  },
  {
    name: 'a segment is sent before the backward pass has completed it',
    file: allReduce,
    find: 'await complete(rangeOf(segment));\n    const slices',
    replace: 'const slices',
    world: 8,
  },
  {
    name: "the others' slices are added to a bucket that is not computed yet",
    file: allReduce,
    find: 'await complete(rangeOf(segment));\n    const total',
    replace: 'const total',
    world: 8,
  },
  {
    name: 'a member that loses another between two buckets updates with what it has',
    file: allReduce,
    find: 'await Promise.race([buckets.computed, work]).catch(() => work);',
    replace:
      'if (await Promise.race([buckets.computed, work]).then(() => false, () => sums.pending !== undefined)) return { outcomes: Array.from({ length: shardCount }, (_, shard) => ({ ...round.outcomes[0], shard })), reduceMs: 0, sentBytes: 0, computedMs: nowMs(), waitedMs: [] };',
    world: 194,
  },
  {
    name: 'a worker that dies in the middle of rounds that were handed out keeps its shards',
    file: `${core}/membership.ts`,
    find: 'if (shards.length === 0 || isOwed(state, shards)) return;',
    replace: 'if (shards.length === 0 || isOwed(state, shards) || worker.handedOut) return;',
    world: 4,
  },
  {
    name: 'a worker that freezes in a round that was handed out is waited for without end',
    file: `${core}/ahead.ts`,
    find: 'handedOut.round += 1;',
    replace: 'handedOut.round += 1;\n    worker.deadlineMs = Infinity;',
    world: 1,
  },
  {
    name: 'after a join, the others go on with the shards that were handed out to them',
    file: `${core}/ahead.ts`,
    find: 'shards.join() === handedOut.shards.join()',
    replace: 'shards.length <= handedOut.shards.length',
    world: 8,
  },
  {
    name: 'after a resume, the rounds that are handed out count their samples from that start',
    file: `${core}/ahead.ts`,
    find: 'return { ahead };',
    replace:
      'const skipped = state.startStep * state.plan.run.batchSize;\n  return { ahead: ahead.map((each) => ({ ...each, samplePosition: each.samplePosition - skipped })) };',
    world: 12,
  },
  {
    name: 'a round that is handed out ahead takes the samples of the first one',
    file: 'packages/worker/src/core/ahead.ts',
    find: 'round: message.round + 1,',
    replace: 'round: message.round + 1, samplePosition: _,',
    world: 4,
  },
  {
    name: 'an array in shared memory is not written again for a new version',
    file: 'packages/shared/src/protocol/carrier/shared-memory.ts',
    find: 'if (slot.version === version) return slot;',
    replace: 'if (slot.version !== undefined) return slot;',
  },
  {
    name: 'two sums of one answer are made in the same shared memory',
    file: 'packages/worker/src/wire/answers.ts',
    find: 'sharing.memoryFor(String(sum), length, room)',
    replace: "sharing.memoryFor('0', length, room)",
  },
  {
    name: 'a worker goes on reading the shared memory of a coordinator that has died',
    file: 'packages/worker/src/wire/sharing.ts',
    find: 'if (theirs === undefined || region?.token !== theirToken) {',
    replace: 'if (theirs === undefined) {',
  },
  {
    name: 'every shard takes the first samples of its batch from shared memory',
    file: 'packages/worker/src/compute/inputs/sample-table.ts',
    find: 'samplePosition + starts[shard]!',
    replace: 'samplePosition',
  },
  {
    name: 'a checkpoint gets its name before its files are flushed',
    file: 'packages/shared/src/disk/files.ts',
    find: 'if (entry.isFile()) await ignoring(',
    replace: 'if (entry.isDirectory()) await ignoring(',
  },
  {
    name: 'the name of a checkpoint is not flushed',
    file: 'packages/shared/src/disk/files.ts',
    find: 'await syncDirectory(dirname(path));\n  if (hadOld)',
    replace: 'if (hadOld)',
  },
  {
    name: 'evaluations.jsonl is not flushed before a checkpoint',
    file: `${storage}/run/run-directory.ts`,
    find: 'for (const file of files) await file.flush();',
    replace: 'for (const file of [losses, events]) await file.flush();',
  },
  {
    name: 'the name of a new file of lines is not flushed',
    file: `${storage}/disk/line-file.ts`,
    find: 'if (size === 0) await syncDirectory(dirname(path));',
    replace: '',
  },
  {
    name: 'a run counts as done before its last evaluation',
    file: 'packages/coordinator/src/session/train.ts',
    find: '        isEvaluated &&\n',
    replace: '',
  },
  {
    name: 'a run that its patience has ended trains on when it is resumed',
    file: 'packages/coordinator/src/session/train.ts',
    find: 'planned = endingAt(planned, step);',
    replace: ';',
  },
  {
    name: 'the time of a step begins with its last round',
    file: 'packages/coordinator/src/reporting/step-stats.ts',
    find: 'stepStartMs ??= roundStartMs;',
    replace: 'stepStartMs = roundStartMs;',
  },
  {
    name: 'a worker counts its time in milliseconds',
    file: 'packages/worker/src/compute/jobs.ts',
    find: "observer.spent('compute', (computedMs - loadedMs) / 1000);",
    replace: "observer.spent('compute', computedMs - loadedMs);",
  },
  {
    name: 'a cut connection is cut again, and the client is never told',
    file: 'test/simulation/memory-transport.ts',
    find: 'deliveries.splice(0, deliveries.length - (ended ? 1 : 0))',
    replace: 'deliveries.splice(0)',
    world: 4,
  },
];
