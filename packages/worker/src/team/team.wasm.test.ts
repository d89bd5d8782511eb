/**
 * A team whose processes are played: each answers as a real one does, in this process, and ends
 * when the test says so.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import {
  type Clock,
  initialFlat,
  LockstepError,
  msg,
  option,
  plainLogger,
  streams,
  systemClock,
} from '@lockstep/shared';
import { loadRecipe } from '@lockstep/models';
import fc from 'fast-check';
import type { Backend } from '@lockstep/tensorflow';
import { loadWasm } from '../../../tensorflow/src/wasm/wasm.ts';
import { isLong } from '../../../../test/support/form.ts';
import { createCompute } from '../compute/compute.ts';
import type { Compute } from '../compute/compute-interface.ts';
import type { Run } from '../core/events.ts';
import { createAnswering } from './answering.ts';
import type { Answers, TeamRequest } from './messages.ts';
import { openTeam } from './team.ts';
import { ProcessEnded, startTeamProcess, type TeamProcess } from './team-process.ts';

const { name, device, tf } = await loadWasm();
const backend: Backend = { name, device, tf, compile: (eager) => eager };
const recipeFile = join(
  fileURLToPath(import.meta.url),
  '../../../../../test/fixtures/tiny-gan.mjs',
);
const { recipe, hash } = await loadRecipe(recipeFile);
const shardCount = 6;
const run: Run = {
  recipe: { name: recipe.name, hash },
  seed: 7,
  batchSize: 12,
  shardCount,
  execution: 'eager',
};
const pixels = Uint8Array.from({ length: 12 * 784 }, (_, index) => (index * 7919) & 0xff);
const samplesOf = (shards: readonly number[]): Uint8Array =>
  Uint8Array.from(
    shards
      .toSorted((a, b) => a - b)
      .flatMap((shard) => [...pixels.subarray(shard * 2 * 784, (shard + 1) * 2 * 784)]),
  );

type Answer = Answers[TeamRequest['ask']];

/**
 * `meets`: what becomes of a question; undefined: `change` may change its answer. `index`: of the
 * process, in the order of their starts.
 */
function play(
  meets: (question: TeamRequest, index: number) => 'end' | 'hang' | LockstepError | undefined,
  change: (answer: NonNullable<Answer>, index: number) => Answer = (answer) => answer,
) {
  const logged: string[] = [];
  const log = plainLogger((sentence) => logged.push(sentence));
  let started = 0;
  const start = (): TeamProcess => {
    const index = started;
    started += 1;
    const answer = createAnswering(async () => ({ backend, gpu: undefined, skipped: [] }));
    let kill!: (how: string) => void;
    const ended = new Promise<string>((resolve) => (kill = resolve));
    return {
      async ask(question) {
        const met = meets(question, index);
        if (met instanceof LockstepError) throw met;
        if (met === 'end') kill('SIGKILL');
        if (met !== undefined) throw new ProcessEnded(await ended);
        // A copy, as a real process gets: it frees the frames of a message.
        const found = await answer(structuredClone(question));
        return (found === undefined ? found : change(found, index)) as never;
      },
      ended,
      kill: () => kill('SIGKILL'),
    };
  };
  const open = (processes: number, clock = systemClock) =>
    openTeam({
      backend: 'wasm',
      gpus: Array.from({ length: processes }),
      recipeFile,
      start,
      clock,
      log,
    });
  return { logged, open };
}

function withWeights(compute: Compute): Compute {
  for (const [network, manifest] of Object.entries(compute.manifests))
    compute.setWeights(network, 0, initialFlat(manifest, run.seed, streams.initialWeights));
  return compute;
}

const alone = withWeights(await createCompute({ backend, recipe, run }));

describe('a multi-process worker', () => {
  test('is bit-identical to one process, for any process count and crashes', async () => {
    const generated = await alone.generate({ count: 3, sampleSeed: 2 });
    await fc.assert(
      fc.asyncProperty(
        fc.integer({ min: 1, max: 4 }),
        fc.subarray([0, 1, 2, 3, 4, 5], { minLength: 1 }),
        fc.infiniteStream(fc.boolean()),
        async (processes, shards, ends) => {
          const computed = new Set<number>();
          const { open } = play(({ ask }, index) => {
            if (ask !== 'compute') return undefined;
            if (computed.has(index) && ends.next().value) return 'end';
            computed.add(index);
            return undefined;
          });
          const team = withWeights(await (await open(processes)).createCompute(run));
          const job = { phase: 0, round: 3, shards, samples: samplesOf(shards) };
          const expected = await alone.gradient(job);
          assert.deepEqual(await team.gradient(job), expected);
          assert.deepEqual(await team.gradient(job), expected);
          assert.deepEqual(await team.generate({ count: 3, sampleSeed: 2 }), generated);
        },
      ),
      { numRuns: isLong ? 40 : 4 },
    );
  });

  test('gives up on a process after three failures, and reports why none can compute', async () => {
    const failure = new LockstepError('compute-failed', msg`Use more ${option('shards')}.`);
    const { open, logged } = play(({ ask }) => (ask === 'compute' ? failure : undefined));
    const team = withWeights(await (await open(2)).createCompute(run));
    await assert.rejects(
      team.gradient({ phase: 1, round: 0, shards: [0, 1], samples: new Uint8Array() }),
      { message: failure.message, structured: failure.structured },
    );
    assert.equal(
      logged.filter(
        (sentence) =>
          sentence === `${failure.message} The worker's other processes take over its shards.`,
      ).length,
      6,
    );
    assert.equal(logged.filter((sentence) => sentence.endsWith('is not started again.')).length, 2);
  });

  test('exits at once without a stack trace if a process cannot load or prepare', async () => {
    await assert.rejects(play(({ ask }) => (ask === 'load' ? 'end' : undefined)).open(2), {
      code: 'compute-failed',
      message: 'Process 0 of this worker has ended: SIGKILL.',
    });
    const team = await play(() => undefined).open(2);
    await assert.rejects(
      team.createCompute({ ...run, recipe: { ...run.recipe, hash: 'another' } }),
      { code: 'recipe-mismatch' },
    );
  });

  test("passes on the options that a real process's error names", async (t) => {
    const { ask, kill } = startTeamProcess([]);
    t.after(kill);
    await ask({ ask: 'load', backend: 'wasm', gpu: undefined });
    const refused = { ...run, precision: 'bf16' } as const;
    await assert.rejects(
      ask({ ask: 'prepare', run: refused, recipeFile, region: undefined }),
      ({ structured }: LockstepError) =>
        structured.parts.some((part) => typeof part !== 'string' && 'options' in part),
    );
  });

  test('refuses processes whose numerics differ', async () => {
    const { open } = play(
      () => undefined,
      (answer, index) =>
        'fingerprint' in answer ? { ...answer, fingerprint: String(index) } : answer,
    );
    await assert.rejects((await open(2)).createCompute(run), {
      code: 'numerics-mismatch',
      message: /^The 2 processes/,
    });
  });

  test('kills a hung process, and the others take over its shards', async () => {
    const timeoutsMs: number[] = [];
    const clock: Clock = {
      nowMs: () => 0,
      after(delayMs, callback) {
        timeoutsMs.push(delayMs);
        const timer = setImmediate(callback);
        return { cancel: () => clearImmediate(timer) };
      },
    };
    let hangs = true;
    const { open, logged } = play(({ ask }, index) => {
      if (ask !== 'compute' || index !== 1 || !hangs) return undefined;
      hangs = false;
      return 'hang';
    });
    const team = withWeights(await (await open(3, clock)).createCompute(run));
    const job = { phase: 1, round: 0, shards: [0, 1, 2], samples: new Uint8Array() };
    assert.deepEqual(await team.gradient(job), await alone.gradient(job));
    assert.equal(timeoutsMs[0], 60_000);
    assert.match(logged[0]!, /^Process 1 of this worker has ended/);
  });
});
