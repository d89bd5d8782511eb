import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { LockstepError } from '@lockstep/shared';
import fc from 'fast-check';
import { type Steered, valuesAfter } from '../../options/changes.ts';
import { stepName, stepOf } from '../checkpoint/name.ts';
import { decideResume, type Holdings, listStarts, type ResumeRequest } from './decide.ts';
import { whyUnmirrored } from './descent.ts';
import type { BucketState, DirectoryState, StoredState } from './state.ts';

const runs = { seed: Number(process.env['LOCKSTEP_FUZZ_SEED'] ?? 1), numRuns: 300 };
const names = (...steps: number[]) => steps.map(stepName);
const begun: DirectoryState = {
  path: 'run',
  runId: 'gan',
  checkpoints: names(3, 2, 1),
  changes: [],
  formerEnds: [],
  rollbacks: [],
  formerRollbacks: [],
  linkedFolders: [],
  steps: 99,
  summaryStep: undefined,
};
const mirrorOf = (state: StoredState): BucketState => ({
  ...state,
  url: 's3://runs',
  rescued: [],
  wentBackInTerm: 0,
});

function decide(holdings: Holdings, given: Partial<ResumeRequest> = {}) {
  const request = {
    step: undefined,
    attempt: 1,
    totalSteps: 99,
    evaluateEvery: 10,
    first: {},
    typed: {},
    ...given,
  };
  const [start] = listStarts(holdings, request);
  return decideResume(holdings, request, start, holdings.directory.changes);
}

/** Undefined for a request that is refused. */
function tryToDecide(...given: Parameters<typeof decide>) {
  try {
    return decide(...given);
  } catch (error) {
    assert.ok(error instanceof LockstepError);
    return undefined;
  }
}

/** The directory after a decision and some steps. It keeps four checkpoints. */
function train(
  directory: DirectoryState,
  { start, record }: ReturnType<typeof decide>,
  steps: number,
): DirectoryState {
  const from = stepOf(start!.name);
  const added = Array.from({ length: steps + 1 }, (_, index) => stepName(from + steps - index));
  const earlier = directory.checkpoints.filter((name) => stepOf(name) < from);
  return { ...directory, ...record, checkpoints: [...added, ...earlier].slice(0, 4) };
}

/** Stands for the newest weights: the options of each step so far. */
const weightsOf = ({ checkpoints, changes }: StoredState) =>
  Array.from({ length: stepOf(checkpoints[0]) }, (_, step) =>
    JSON.stringify(valuesAfter(changes, step)),
  ).join('');

const commands = fc.array(
  fc.record({
    request: fc.record({
      step: fc.option(fc.integer({ min: 1, max: 6 }), { nil: undefined, freq: 2 }),
      totalSteps: fc.constantFrom(99, 99, 8, 5),
      typed: fc.constantFrom<Steered>(
        {},
        { learningRate: 0.1 },
        { learningRateFactor: 0.5 },
        { learningRateFactor: 1 },
        { onNonfinite: 'skip' },
      ),
    }),
    steps: fc.nat(5),
    machine: fc.nat(1),
    isRestored: fc.boolean(),
    uploads: fc.boolean(),
  }),
  { minLength: 4, maxLength: 12 },
);

describe('decideResume', () => {
  test('any earlier command, typed again, goes on from the newest checkpoint', () => {
    const property = fc.property(commands, (all) => {
      let directory = begun;
      const earlier: Partial<ResumeRequest>[] = [];
      for (const { request, steps } of all) {
        const decision = tryToDecide({ directory }, request);
        if (decision === undefined) continue;
        assert.equal(
          decision.rollback?.setAside !== undefined,
          decision.start!.name !== directory.checkpoints[0],
        );
        directory = train(directory, decision, steps);
        earlier.push(request);
        assert.deepEqual((tryToDecide({ directory }, request) ?? decision).record, decision.record);
        // It is refused only if the run is past its length.
        const newest = directory.checkpoints[0];
        for (const again of earlier)
          assert.equal(
            tryToDecide({ directory }, again)?.start!.name,
            stepOf(newest) > again.totalSteps! ? undefined : newest,
          );
      }
    });
    fc.assert(property, runs);
  });

  test("a bucket's weights are continued or set aside, whichever of two machines writes", () => {
    const property = fc.property(commands, (all) => {
      const machines = [0, 1].map(() => ({ directory: begun, setAside: [] as string[] }));
      let [bucket, writer] = [mirrorOf(begun), 0];
      for (const { request, steps, machine, isRestored, uploads } of all) {
        if (isRestored) machines[machine] = { directory: { ...begun, ...bucket }, setAside: [] };
        const own = machines[machine]!;
        const holdings = { directory: own.directory, bucket };
        if (isRestored || machine === writer) assert.doesNotThrow(() => decide(holdings));
        const decision = tryToDecide(holdings, request);
        if (decision === undefined) continue;
        if (decision.rollback?.setAside !== undefined) own.setAside.push(weightsOf(own.directory));
        own.directory = train(own.directory, decision, steps);
        if (decision.bucketEndsAt !== undefined) {
          const kept = { ...bucket, checkpoints: [decision.bucketEndsAt] };
          assert.ok(
            stepOf(decision.bucketEndsAt) > stepOf(bucket.checkpoints[0]) ||
              weightsOf(own.directory).startsWith(weightsOf(kept)),
            'the bucket keeps steps that the run has given up',
          );
        }
        if (!uploads) continue;
        const isContinued = weightsOf(own.directory).startsWith(weightsOf(bucket));
        assert.ok(
          isContinued ||
            (decision.bucketEndsAt !== undefined &&
              own.setAside.some((each) => each.startsWith(weightsOf(bucket)))),
        );
        [bucket, writer] = [mirrorOf(own.directory), machine];
      }
    });
    fc.assert(property, runs);
  });

  test('a bucket that missed two rollbacks ends at the earlier step', () => {
    for (const steps of [
      [1, 2],
      [2, 1],
    ]) {
      let directory = begun;
      for (const step of steps) directory = train(directory, decide({ directory }, { step }), 2);
      assert.equal(decide({ directory, bucket: mirrorOf(begun) }).bucketEndsAt, stepName(1));
    }
  });

  test('goes back again for a new attempt, other changes, or a length that it has passed', () => {
    const directory = train(begun, decide({ directory: begun }, { step: 2 }), 2);
    const requests = [
      {},
      { totalSteps: 200 },
      { attempt: 2 },
      { typed: { learningRate: 1 } },
      { totalSteps: 3 },
    ];
    assert.deepEqual(
      requests.map((each) => decide({ directory }, { step: 2, ...each }).start!.name),
      names(4, 4, 2, 2, 2),
    );
    assert.match(
      decide({ directory }, { step: 2 }).steering.warnings.join(),
      /give --attempt 2\.$/,
    );
  });

  test('knows a rollback by 0.13.0, also if the bucket has not followed it', () => {
    const directory = {
      ...begun,
      changes: [{ afterStep: 1, learningRate: 0.1 }],
      formerRollbacks: [{ step: 1, term: 2 }],
    };
    const bucket = mirrorOf({ ...begun, checkpoints: names(9, 1) });
    const { start, bucketEndsAt } = decide(
      { directory, bucket },
      { step: 1, typed: { learningRate: 0.1 } },
    );
    assert.deepEqual([start!.name, bucketEndsAt], names(3, 1));
    assert.throws(
      () => decide({ directory: begun, bucket: { ...mirrorOf(begun), wentBackInTerm: 2 } }),
      /has gone back/,
    );
  });

  test('sets aside results whose steps have no checkpoint any more', () => {
    assert.equal(
      decide({ directory: { ...begun, summaryStep: 8 } }).rollback!.setAside,
      '1-step-000008',
    );
  });

  test('takes a checkpoint from the bucket that the directory had no room for', () => {
    const bucket = { ...mirrorOf({ ...begun, checkpoints: names(5, 3) }), rescued: names(5) };
    assert.deepEqual(decide({ directory: begun, bucket }).start, {
      name: stepName(5),
      place: 'bucket',
    });
  });

  test('takes no inherited mirror back from a directory that may be a copy', () => {
    const holdings = { directory: begun, bucket: mirrorOf(begun) };
    const mirror = {
      url: 's3://runs',
      isTyped: false,
      whereabouts: { kind: 'elsewhere' },
    } as const;
    assert.equal(decide(holdings, { mirror }).bucketEndsAt, undefined);
    assert.throws(() => decide(holdings, { mirror, step: 1 }), /was moved or copied/);
    assert.equal(
      decide(holdings, { mirror: { ...mirror, isTyped: true }, step: 1 }).bucketEndsAt,
      stepName(1),
    );
    const copy = { ...mirror, whereabouts: { kind: 'copy', original: 'first' } } as const;
    assert.match(whyUnmirrored('run', copy)!, /trains without a mirror/);
    assert.throws(() => whyUnmirrored('run', { ...copy, isTyped: true }), { code: 'run-exists' });
  });
});
