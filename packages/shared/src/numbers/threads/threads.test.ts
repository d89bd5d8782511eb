/** Several threads do what one does, and leave no trace on how a process ends. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { describe, test } from 'node:test';
import fc from 'fast-check';
import { anyFloat, anyLength, bitsOf, flatsOf } from '../kernels/testing/bits.ts';
import { inTurns } from '../chunked.ts';
import { sumInParts, sumInto } from '../tensor/sum.ts';
import { copyWith } from '../share.ts';
import { cutting } from './testing.ts';
import { createThreads } from './threads.ts';

const pause = (goOn: () => void): void => void setImmediate(goOn);

describe('thread pool', () => {
  test('multi-threaded sums and copies are bit-identical to single-threaded ones', async () => {
    await fc.assert(
      fc.asyncProperty(
        fc.array(anyFloat, { minLength: 1, maxLength: 40 }),
        anyLength,
        fc.integer({ min: 1, max: 4 }),
        fc.double({ min: 0, max: 1, noNaN: true }),
        fc.infiniteStream(fc.boolean()),
        async (values, length, others, share, isOurs) => {
          const rounded = { format: 'bf16', count: Math.floor(length * share) } as const;
          const [target, ...sources] = flatsOf(values, length, 1 + others, 1) as [
            Float32Array,
            ...Float32Array[],
          ];
          const expected = target.slice();
          sumInto(expected, [expected, ...sources], rounded);
          const threads = cutting(() => isOurs.next().value);
          await inTurns(sumInParts(target, [target, ...sources], rounded, threads), pause);
          assert.deepEqual(bitsOf(target), bitsOf(expected));
          assert.deepEqual(
            bitsOf(await inTurns(copyWith(threads, target), pause)),
            bitsOf(expected),
          );
        },
      ),
    );
  });

  test('shares long jobs with other threads until closed', async () => {
    const threads = createThreads({
      count: () => 3,
      warn: (message) => assert.fail(message.print()),
    });
    const flat = new Float32Array(2 ** 22 + 5).map((_, index) => index);
    const copy = async (): Promise<number> => {
      const target = new Float32Array(flat.length);
      let own = 0;
      const work = (start: number, end: number): void => {
        target.set(flat.subarray(start, end), start);
        own += end - start;
      };
      await inTurns(threads.share(flat.length, work, { do: 'copy', flats: [target, flat] }), pause);
      assert.deepEqual(target, flat);
      return own;
    };
    // They start with the first long flat, which does not wait for them.
    while ((await copy()) === flat.length);
    await threads.close();
    assert.equal(await copy(), flat.length);
  });

  test('does not affect how or when the process exits', async () => {
    // The built package, whose threads start several times as fast as those of the sources.
    const program = `
    import { createThreads, inTurns } from ${JSON.stringify(new URL('../../../dist/bundle/index.js', import.meta.url).href)};
    const threads = createThreads({ count: () => 3, warn: console.error });
    const flats = [new Float32Array(2 ** 21), new Float32Array(2 ** 21)];
    let jobs = Number(process.argv[1]);
    const go = () => inTurns(threads.share(2 ** 21, () => {}, { do: 'copy', flats }), setImmediate);
    while (jobs-- > 0) await go();
    void go();
    if (process.argv[2] === 'exit') process.exit(7);
    if (process.argv[2] === 'throw') throw new Error('on purpose');
  `;
    const end = async (jobs: number, how: string): Promise<unknown> => {
      const args = ['--input-type=module', '--eval', program, String(jobs), how];
      return (await once(spawn(process.execPath, args, { stdio: 'ignore' }), 'exit'))[0];
    };
    for (const jobs of [0, 150]) {
      assert.deepEqual(
        await Promise.all(['exit', 'throw', 'end'].map((how) => end(jobs, how))),
        [7, 1, 0],
      );
    }
  });
});
