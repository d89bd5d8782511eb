/**
 * A membership inference attack on whole runs (Jagielski et al. 2020, arXiv:2006.07709). Half of
 * 2000 canaries are planted in the data, and the attacker guesses from the exported weights which.
 * How often it is right gives a lower bound of epsilon.
 */
import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import type { Privacy } from '@lockstep/shared';
import { root, temporaryDirectory } from '../support/harness.ts';
import { cacheIn, trainHere } from '../support/here.ts';
import { wasm } from '../support/numerics.ts';

const planted = 1000;
const epsilon = 2;
const steps = 4;

/** `file`: a table, which is in memory, or a module, which a thread reads. */
async function attack(
  t: TestContext,
  file: 'canaries.csv' | 'canaries.mjs',
  flags: readonly string[],
) {
  const folder = await temporaryDirectory(t);
  cacheIn(t, folder);
  const data = join(folder, file);
  const secret = join(folder, 'secret');
  const split = `{ length: ${planted}, read: (ids) => ({ id: Int32Array.from(ids, (id) => 2 * id) }) }`;
  const module = `export default { fields: { id: { shape: [], dtype: 'int32' } }, splits: { train: ${split} } };`;
  await writeFile(
    data,
    file === 'canaries.mjs'
      ? module
      : `id\n${Array.from({ length: planted }, (_, index) => 2 * index).join('\n')}\n`,
  );
  await writeFile(secret, '5a'.repeat(32), { mode: 0o600 });
  const secrecy = flags.length === 0 ? [] : ['--privacy-secret', secret];
  const run = await trainHere(t, {
    backendOf: wasm,
    args: [
      '--recipe',
      join(root, 'test/fixtures/canaries.mjs'),
      '--data',
      data,
      ...flags,
      ...secrecy,
    ],
  });
  const scores = [
    ...new Float32Array(
      new Uint8Array(await readFile(join(run.directory, 'model/memory/weights.bin'))).buffer,
    ),
  ];
  const [members, others] = [0, 1].map((rest) => scores.filter((_, id) => id % 2 === rest)) as [
    number[],
    number[],
  ];
  const { privacy } = (await run.summary()) as unknown as { privacy: Privacy };
  return { members, others, bound: epsilonBound(members, others), privacy, output: run.output() };
}

/**
 * Epsilon is at least log(true positives / false positives) at each threshold. The rates are the
 * ends of their Wilson intervals.
 */
function epsilonBound(members: readonly number[], others: readonly number[]): number {
  const rate = (scores: readonly number[], threshold: number, z: number): number => {
    const hits = scores.filter((score) => score > threshold).length;
    const count = scores.length;
    return (
      (hits + z ** 2 / 2 + z * Math.sqrt((hits * (count - hits)) / count + z ** 2 / 4)) /
      (count + z ** 2)
    );
  };
  const thresholds = others
    .toSorted((a, b) => b - a)
    .filter((_, rank) => [0, 3, 10, 30, 100, 300].includes(rank));
  return Math.max(
    ...thresholds.map((threshold) =>
      Math.log(Math.max(0, rate(members, threshold, -3) - 1e-5) / rate(others, threshold, 3)),
    ),
  );
}

describe('privacy audit with canaries', () => {
  test('canaries are recognised without privacy', async (t) => {
    const { bound } = await attack(t, 'canaries.csv', []);
    t.diagnostic(`epsilon is at least ${bound.toFixed(2)}`);
    assert.ok(bound > 2 * epsilon);
  });

  for (const way of ['in one pass', 'one by one'])
    test(`canaries are recognised no better than epsilon allows, with gradients clipped ${way}`, async (t) => {
      const { members, others, bound, privacy, output } = await attack(
        t,
        way === 'one by one' ? 'canaries.csv' : 'canaries.mjs',
        ['--epsilon', `${epsilon}`, '--set', `slow=${way === 'one by one'}`],
      );
      t.diagnostic(`epsilon is at least ${bound.toFixed(2)}`);
      assert.ok(bound < epsilon, `epsilon is at least ${bound}`);
      assert.equal(/one sample at a time/.test(output), way === 'one by one');
      // An attack would miss a factor of two. A member is drawn in half of the steps, and each adds
      // noise to every weight.
      const mean = (values: number[]): number =>
        values.reduce((sum, value) => sum + value, 0) / values.length;
      const deviation = privacy.noiseMultiplier * Math.sqrt(steps);
      assert.ok(Math.abs(Math.sqrt(mean(others.map((score) => score ** 2))) / deviation - 1) < 0.1);
      assert.ok(Math.abs(mean(members) - steps / 2) < (4 * deviation) / Math.sqrt(planted));
    });
});
