/** Audits, with real processes: a worker whose gradient has a wrong bit, once or always. */
import assert from 'node:assert/strict';
import { describe, test, type TestContext } from 'node:test';
import { errorTable } from '@lockstep/shared';
import { longOnly } from '../support/form.ts';
import {
  type Finished,
  type Program,
  type Run,
  start,
  startRun,
  within,
} from '../support/harness.ts';
import { trainBare } from '../support/here.ts';
import { eventsNamed, quick, recipeFile, steps } from '../support/scenarios.ts';

const length = ['--steps', String(steps)];

/**
 * A recipe in which a worker that has TEST_WRONG_BIT in its environment flips a bit of a gradient
 * on its way through the logits, once it has computed for a while.
 */
const wrongBit = (tiny: string): string =>
  tiny.replaceAll('isPerShard: isPaced', 'isPerShard: true').replace(
    'tf.mean(tf.softplus(logits))',
    `tf.mean(tf.softplus(spoil(tf, logits)));
const spoil = (tf, logits) => {
  // Workers would refuse a counter in a variable of the file.
  const calls = (globalThis.spoiledCalls = (globalThis.spoiledCalls ?? 0) + 1);
  const wrong = process.env.TEST_WRONG_BIT;
  // A loss that reads values is called in every round, and not recorded once.
  if (wrong !== undefined) logits.dataSync();
  if (wrong === undefined || calls < 40 || (wrong === 'once' && calls > 40)) return logits;
  const gradFunc = (dy) => {
    const words = new Uint32Array(dy.dataSync().slice().buffer);
    words[0] ^= 1 << 18;
    return tf.tensor(new Float32Array(words.buffer), dy.shape);
  };
  return tf.customGrad((value) => ({ value: value.clone(), gradFunc }))(logits);
}`,
  );

/**
 * Starts a run that audits this share of its rounds, with workers a, b and so on, each with its own
 * of the `environments`.
 */
async function audited(
  t: TestContext,
  rate: number,
  environments: readonly NodeJS.ProcessEnv[],
): Promise<{ run: Run; workers: readonly Program[] }> {
  const recipe = await recipeFile(t, wrongBit);
  const count = ['--workers', String(environments.length), '--join-timeout', '30'];
  const run = await startRun(t, {
    args: [...quick, ...length, ...count, '--audit', String(rate), '--recipe', recipe],
  });
  const endpoint = await run.endpoint();
  const workers = environments.map((environment, index) =>
    start(
      t,
      'worker',
      ['--connect', endpoint, '--name', 'abc'[index]!, '--backend', 'wasm', '--recipe', recipe],
      environment,
    ),
  );
  return { run, workers };
}

const honest = {};

/**
 * The run to compare with. All are on wasm, where a loss that reads values has the bits of one that
 * does not.
 */
const undisturbed = (t: TestContext): Promise<Finished> =>
  trainBare(t, { args: [...quick, ...length, '--backend', 'wasm'] });

const weightsOf = async (run: Finished): Promise<object> => (await run.completed()).weightsSha256;

describe('gradient audits', { concurrency: 2 }, () => {
  test('catch a single wrong gradient bit, ban the worker and keep correct weights', async (t) => {
    const { run, workers } = await audited(t, 1, [{ TEST_WRONG_BIT: 'once' }, honest, honest]);
    const expected = await undisturbed(t);
    assert.deepEqual(await weightsOf(run), await weightsOf(expected));
    assert.deepEqual(await run.losses(), await expected.losses());
    const [differs, ...more] = await eventsNamed(run, 'audit-differs');
    assert.deepEqual(more, []);
    assert.ok((differs!['workers'] as string[]).includes('a'));
    const wrong = await eventsNamed(run, 'worker-wrong');
    assert.deepEqual(
      wrong.map(({ worker, quarantined }) => [worker, quarantined]),
      [['a', true]],
    );
    assert.match(run.output(), /Worker a was wrong: .*Nothing wrong was committed/);
    assert.equal(
      (await within(workers[0]!, 'its end', workers[0]!.exited)).code,
      errorTable['numerics-mismatch'].exitCode,
    );
  });

  test(
    'keep a worker whose recomputed gradient is right, with correct weights',
    { skip: longOnly },
    async (t) => {
      const { run } = await audited(t, 1, [{ TEST_WRONG_BIT: 'once' }, honest]);
      assert.deepEqual(await weightsOf(run), await weightsOf(await undisturbed(t)));
      assert.deepEqual(
        (await eventsNamed(run, 'worker-wrong')).map(({ worker, quarantined }) => [
          worker,
          quarantined,
        ]),
        [['a', false]],
      );
    },
  );

  test('end the run with a dedicated exit code if two workers never agree', async (t) => {
    const { run } = await audited(t, 1, [{ TEST_WRONG_BIT: 'always' }, honest]);
    const { code } = await within(run, 'its end', run.exited);
    assert.equal(code, errorTable['audit-failed'].exitCode, run.output());
    assert.match(
      run.output(),
      /Workers (a and b|b and a) give different answers to shards .* no other worker to decide\./,
    );
  });

  // test/network/wire.test.ts audits honest workers too.
  test('do not change the result if all workers are correct', { skip: longOnly }, async (t) => {
    const { run } = await audited(t, 0.5, [honest, honest]);
    assert.deepEqual(await weightsOf(run), await weightsOf(await undisturbed(t)));
    assert.deepEqual(await eventsNamed(run, 'audit-differs'), []);
  });
});
