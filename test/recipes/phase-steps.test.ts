/** Phases that skip steps or share a batch, in whole runs. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { type Finished, start, temporaryDirectory } from '../support/harness.ts';
import { trainHere } from '../support/here.ts';

/** A GAN with a lazy R1 penalty. Each phase reports the step that it read, and its batch's mean. */
const sourceWith = (critic: string, penalty: string): string => `
const seen = ({ tf, real, step }) => ({ step: tf.add(step, 0), pixels: tf.mean(real) });
export default {
  name: 'lazy', batchSize: 8, epochs: 0.1,
  real: { shape: [784], range: [-1, 1] },
  inputs: { z: { shape: [4], distribution: 'normal' } },
  networks: {
    generator: (tf) => tf.sequential({ layers: [tf.layers.dense({ name: 'out', units: 784, inputShape: [4] })] }),
    critic: (tf) => tf.sequential({ layers: [
      tf.layers.dense({ name: 'hidden', units: 4, activation: 'tanh', inputShape: [784] }),
      tf.layers.dropout({ rate: 0.25 }),
      tf.layers.dense({ name: 'logit', units: 1 }),
    ] }),
  },
  phases: [
    { name: 'critic', updates: 'critic', inputs: ['real', 'z', 'step'], ${critic}
      loss({ tf, networks: { generator, critic }, real, z, step }) {
        const loss = tf.mean(tf.add(tf.softplus(tf.neg(critic(real))), tf.softplus(critic(generator(z)))));
        return { loss, metrics: seen({ tf, real, step }) };
      } },
    { name: 'generator', updates: 'generator', inputs: ['z', 'step'],
      loss: ({ tf, networks: { generator, critic }, z, step }) => ({
        loss: tf.mean(tf.softplus(tf.neg(critic(generator(z))))), metrics: { step: tf.add(step, 0) } }) },
    { name: 'r1', updates: 'critic', inputs: ['real', 'step'], ${penalty}
      loss({ tf, networks: { critic }, real, step }) {
        const slopes = tf.grad((images) => tf.sum(critic(images)))(real);
        return { loss: tf.mean(tf.sum(tf.square(slopes), 1)), metrics: seen({ tf, real, step }) };
      } },
  ],
  optimizers: {
    generator: { kind: 'adam', learningRate: 0.01, schedule: { kind: 'linear', holdSteps: 4, steps: 8, to: 0.5 } },
    critic: { kind: 'adam', learningRate: 0.01 },
  },
};`;

async function flagsFor(t: TestContext, critic: string, penalty: string): Promise<string[]> {
  const path = join(await temporaryDirectory(t), 'recipe.mjs');
  await writeFile(path, sourceWith(critic, penalty));
  return ['--recipe', path, '--shards', '2'];
}

interface Line {
  readonly images: number;
  readonly loss: Record<string, number>;
  readonly metrics: Record<string, number>;
  readonly learningRate: Record<string, number>;
}

const linesOf = async (run: Finished): Promise<Line[]> => (await run.losses()) as unknown as Line[];

describe('phases with `every`, `from` and `sameBatch`', () => {
  it('run only in their steps, and see the step and the shared batch', async (t) => {
    const flags = await flagsFor(t, 'from: 1,', 'from: 2, every: 3, sameBatch: true,');
    const run = await trainHere(t, { args: [...flags, '--steps', '7'] });
    const lines = await linesOf(run);
    const column = (name: string): unknown[] => lines.map(({ metrics }) => metrics[name] ?? '-');
    assert.deepEqual(column('step'), [0, 1, 2, 3, 4, 5, 6]);
    assert.deepEqual(column('critic/step'), ['-', 1, 2, 3, 4, 5, 6]);
    assert.deepEqual(column('r1/step'), ['-', '-', 2, '-', '-', 5, '-']);
    const pixels = column('critic/pixels');
    assert.equal(new Set(pixels).size, 7, 'each step has another batch');
    assert.deepEqual(column('r1/pixels'), ['-', '-', pixels[2], '-', '-', pixels[5], '-']);
    assert.deepEqual(Object.keys(lines[0]!.loss), ['generator']);
    assert.deepEqual(
      lines.map(({ images }) => images),
      [0, 8, 16, 24, 32, 40, 48],
    );
    assert.equal((await run.completed()).images, 48);
    assert.deepEqual(
      lines.map(({ learningRate }) => learningRate['generator']),
      [1, 1, 1, 1, 1, 0.875, 0.75].map((factor) => 0.01 * factor),
    );
  });

  it('are bit-identical in both topologies and across a resume', async (t) => {
    const flags = await flagsFor(t, 'from: 1, every: 2, repeat: 2,', 'from: 1, sameBatch: true,');
    const star = await trainHere(t, { args: [...flags, '--steps', '7', '--topology', 'star'] });
    const two = ['--workers', '2', '--topology', 'mesh'];
    const { directory } = await trainHere(t, { args: [...flags, '--steps', '4', ...two] });
    const resumed = await trainHere(t, { directory, args: ['--resume', '--steps', '7', ...two] });
    assert.deepEqual(await linesOf(resumed), await linesOf(star));
    assert.deepEqual(
      (await resumed.completed()).weightsSha256,
      (await star.completed()).weightsSha256,
    );
  });

  it('count only the batches that they consume towards the epochs', async (t) => {
    // 0.1 epochs are 100 samples, or 12 batches: 9 of the critic, and 3 of the penalty.
    const run = await trainHere(t, { args: await flagsFor(t, '', 'every: 4,') });
    assert.equal((await run.completed()).steps, 9);
  });

  it('are named by --dry-run if they take separate batches', async (t) => {
    const flags = await flagsFor(t, 'repeat: 2,', 'every: 4,');
    const program = start(t, 'coordinator', ['--dry-run', '--steps', '8', ...flags]);
    assert.equal((await program.exited).code, 0);
    assert.match(
      program.output(),
      /8 steps x 18 \/ \d+ samples, since the phase 'critic' takes 2 batches and the phases 'critic' and 'r1' take separate batches/,
    );
  });

  it('get a warning if the run ends before they begin', async (t) => {
    const run = await trainHere(t, {
      args: [...(await flagsFor(t, '', 'from: 2,')), '--steps', '2'],
    });
    assert.match(run.output(), /The phase 'r1' never runs: it begins after 2 steps/);
    assert.match(
      run.output(),
      /The learning rate of generator never decays: it is held until step 4/,
    );
  });

  it('spend epsilon only in the steps in which they read data', async (t) => {
    const flags = await flagsFor(t, 'every: 2,', 'from: 9,');
    const run = await trainHere(t, { args: [...flags, '--steps', '4', '--epsilon', '3'] });
    const spent = (await run.losses()).map(
      (line) => (line['privacy'] as { epsilon: number }).epsilon,
    );
    assert.deepEqual([spent[1], spent[3]], [spent[0], spent[2]]);
    assert.ok(spent[0]! < spent[2]! && spent[2]! > 2.9 && spent[2]! <= 3, spent.join());
  });

  it('cannot share a batch in a private run', async (t) => {
    const flags = await flagsFor(t, '', 'sameBatch: true,');
    await assert.rejects(
      trainHere(t, { args: [...flags, '--epsilon', '3'] }),
      /the phase 'r1' reads a batch again.*Remove sameBatch/,
    );
  });
});
