/**
 * Equal weights on native TensorFlow, with compiled phases and the real GAN: workers, carriers and
 * threads change no bit.
 */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { startRun, type Summary } from '../support/harness.ts';
import { isLong, longOnly } from '../support/form.ts';
import { requireBuild } from '../support/tensorflow.ts';
import { fewDigits } from '../support/few-digits.ts';

const common = [
  ...fewDigits,
  '--recipe',
  'gan',
  '--backend',
  'tensorflow',
  '--spawn',
  '--batch-size',
  '64',
  '--steps',
  isLong ? '12' : '4',
  '--grid-every',
  '0',
  '--checkpoint-every',
  '0',
];
/**
 * Flags of runs that must give the bits of one worker. Each differs from that run in several ways:
 * what changes no bit together changes none alone.
 */
const variants: Record<string, readonly string[]> = {
  '3 workers through shared memory': ['--workers', '3'],
  '2 workers in messages, with 2 threads each': [
    '--workers',
    '2',
    '--carrier',
    'inline',
    '--worker-threads',
    '2',
  ],
};

describe('determinism on TensorFlow', () => {
  test('the same seed gives the same weights on native TensorFlow', async (t) => {
    if (!requireBuild(t)) return;
    const hashes = async (args: readonly string[]): Promise<object> =>
      (await (await startRun(t, { args: [...common, ...args] })).completed()).weightsSha256;
    const alone = await hashes(['--workers', '1', '--carrier', 'inline', '--worker-threads', '1']);
    for (const [name, args] of Object.entries(variants))
      await t.test(name, async () => assert.deepEqual(await hashes(args), alone));
  });

  test('XLA gives the same weights with 1 and 2 workers, and stays on after a resume', async (t) => {
    if (!requireBuild(t)) return;
    const small = [
      '--backend',
      'tensorflow',
      '--spawn',
      '--grid-every',
      '0',
      '--checkpoint-every',
      '0',
    ];
    const train = async (...args: string[]): Promise<Summary> =>
      (await startRun(t, { args: [...small, ...args] })).completed();
    const long = ['--steps', '12'];
    const one = await train('--execution', 'xla', '--workers', '1', ...long);
    const run = await startRun(t, {
      args: [...small, '--execution', 'xla', '--workers', '2', '--steps', '8'],
    });
    await run.completed();
    const resumed = await startRun(t, {
      args: ['--resume', '--workers', '1', '--spawn', ...long],
      directory: run.directory,
    });
    assert.deepEqual((await resumed.completed()).weightsSha256, one.weightsSha256);
    assert.notDeepEqual((await train('--workers', '1', ...long)).weightsSha256, one.weightsSha256);
  });

  test(
    'compiled dcgan gives the same weights and buffers for any worker count',
    { skip: longOnly },
    async (t) => {
      if (!requireBuild(t)) return;
      const small = [
        '--recipe',
        'dcgan',
        ...fewDigits,
        '--backend',
        'tensorflow',
        '--spawn',
        '--batch-size',
        '16',
        '--shards',
        '4',
        '--steps',
        '4',
        '--grid-every',
        '0',
      ];
      const hashes = async (workers: number): Promise<object> => {
        const { weightsSha256, stateSha256 } = (await (
          await startRun(t, { args: [...small, '--workers', String(workers)] })
        ).completed()) as Summary & { readonly stateSha256: object };
        return { weightsSha256, stateSha256 };
      };
      assert.deepEqual(await hashes(3), await hashes(1));
    },
  );
});
