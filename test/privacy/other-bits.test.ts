/** A private run that is resumed, and cannot compute its steps again with the same bits. */
import assert from 'node:assert/strict';
import { appendFile, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import type { Privacy } from '@lockstep/shared';
import type { KeyFacts } from '../../packages/coordinator/src/planning/run-metadata.ts';
import { prepareResume } from '../compatibility/stored-runs.ts';
import type { Finished } from '../support/harness.ts';
import { trainHere } from '../support/here.ts';

const configOf = async (directory: string) =>
  JSON.parse(await readFile(join(directory, 'config.json'), 'utf8')) as {
    about: { privacyKey: KeyFacts; fingerprint?: string };
  };
const keyOf = async (directory: string): Promise<KeyFacts> =>
  (await configOf(directory)).about.privacyKey;

async function endOf(run: Finished) {
  const { steps, privacy } = (await run.summary()) as { steps: number; privacy?: Privacy };
  return { steps, epsilon: privacy?.epsilon };
}

/** The run began on wasm, has a checkpoint of step 4, and a budget for 40 steps. */
async function stoppedAfter(t: TestContext, reached: number) {
  const { directory, args } = await prepareResume(t, 'private/0.18.0');
  for (let step = 5; step <= reached; step += 1)
    await appendFile(join(directory, 'losses.jsonl'), `${JSON.stringify({ step })}\n`);
  const resume = (...more: string[]) => trainHere(t, { directory, args: [...args, ...more] });
  return { directory, resume, salt: (await keyOf(directory)).salt };
}

describe('a private run of another release', () => {
  test('keeps its key and its length if the workers have its bits', async (t) => {
    // The fingerprint covers evaluations too, which have gained metrics. So the run is given today's.
    const clean = await stoppedAfter(t, 4);
    await clean.resume();
    const { directory, resume, salt } = await stoppedAfter(t, 9);
    const [today, config] = [await configOf(clean.directory), await configOf(directory)];
    config.about.fingerprint = today.about.fingerprint ?? assert.fail('no fingerprint is stored');
    await writeFile(join(directory, 'config.json'), JSON.stringify(config));
    assert.equal((await endOf(await resume())).steps, 40);
    assert.equal((await keyOf(directory)).salt, salt);
  });

  test('takes a new key for other bits, and pays for the steps after its checkpoint', async (t) => {
    const clean = await stoppedAfter(t, 4);
    const whole = await endOf(await clean.resume('--backend', 'jit'));
    assert.equal(whole.steps, 40);
    assert.notEqual((await keyOf(clean.directory)).salt, clean.salt);

    const { directory, resume, salt } = await stoppedAfter(t, 9);
    const shortened = { steps: 35, epsilon: whole.epsilon };
    assert.deepEqual(await endOf(await resume('--backend', 'jit')), shortened);
    const renewed = await keyOf(directory);
    assert.notEqual(renewed.salt, salt);
    // A supervisor repeats the command.
    assert.deepEqual(await endOf(await resume()), shortened);
    // From the same checkpoint, the new key gives the same bits again, which costs nothing.
    assert.deepEqual(await endOf(await resume('--step', '4')), shortened);
    assert.equal((await keyOf(directory)).salt, renewed.salt);
  });

  test('counts the step that was under way when it was killed', async (t) => {
    const { directory, resume } = await stoppedAfter(t, 9);
    const started = { event: 'coordinator-started', term: 2 };
    await appendFile(join(directory, 'events.jsonl'), `${JSON.stringify(started)}\n`);
    assert.equal((await endOf(await resume('--backend', 'jit'))).steps, 34);
  });

  test('is refused if the steps after its checkpoint have spent the budget', async (t) => {
    const { directory, resume } = await stoppedAfter(t, 40);
    const message = /privacy budget is spent: the run had reached step 40/;
    await assert.rejects(resume('--backend', 'jit'), { message });
    await rm(join(directory, 'losses.jsonl'));
    await assert.rejects(resume('--backend', 'jit'), { message });
  });

  test('reports no epsilon if its held-out rows depended on each other', async (t) => {
    const { directory, args } = await prepareResume(t, 'private/0.7.2');
    for (const _ of ['migrates it', 'finds it migrated']) {
      const run = await trainHere(t, { directory, args });
      assert.deepEqual(await endOf(run), { steps: 40, epsilon: undefined });
      assert.ok((await run.losses()).slice(2).every((line) => !('privacy' in line)));
    }
    const log = await readFile(join(directory, 'coordinator.log'), 'utf8');
    assert.match(log, /no privacy guarantee/);
    assert.doesNotMatch(log, /differentially private|Differential privacy: epsilon/);
  });
});
