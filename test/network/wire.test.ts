/**
 * Each value of `--wire` lessens the bytes that are sent, and gives the same weights for any
 * workers, carriers and topologies.
 */
import assert from 'node:assert/strict';
import { describe, test, type TestContext } from 'node:test';
import { isLong } from '../support/form.ts';
import { endless, eventually, type Finished, refusal, startRun } from '../support/harness.ts';
import { trainBare } from '../support/here.ts';
import { eventsNamed, type Outcome, recipeFile } from '../support/scenarios.ts';

const steps = 8;
const short = [
  '--batch-size',
  '16',
  '--grid-every',
  '0',
  '--checkpoint-every',
  '0',
  '--steps',
  String(steps),
];
const spawned = (workers: number): string[] => [
  '--workers',
  String(workers),
  '--spawn',
  '--backend',
  'jit',
];
const bf16 = ['--wire', 'bf16'];
const bf16Both = ['--wire', 'bf16-both'];
const eightBits = ['--wire', 'fp8-int8'];

/**
 * Flags for a recipe with an odd number of parameters, and with batch normalization: its moments
 * travel behind the gradient, and are not rounded.
 */
const recipeOf = async (t: TestContext): Promise<string[]> => {
  const output = "tf.layers.dense({ name: 'generator_pixels'";
  const normalized = `tf.layers.batchNormalization({ name: 'normal' }), ${output}`;
  return [
    '--recipe',
    await recipeFile(t, (tiny) => tiny.replace(output, normalized)),
    '--shards',
    '4',
  ];
};

async function outcomeOf(run: Finished): Promise<Outcome> {
  const { weightsSha256 } = await run.completed();
  return { weightsSha256, losses: await run.losses() };
}

describe('--wire bf16', { concurrency: false }, () => {
  let reference: Promise<Outcome> | undefined;
  const withOne = (t: TestContext): Promise<Outcome> =>
    (reference ??= recipeOf(t).then(async (recipe) =>
      outcomeOf(await trainBare(t, { args: [...short, ...bf16, ...recipe] })),
    ));

  const ways: Readonly<Record<string, readonly string[]>> = {
    '2 workers, through shared memory': spawned(2),
    '3 workers, in messages, each answer computed twice': [
      ...spawned(3),
      '--carrier',
      'inline',
      '--audit',
      '1',
    ],
    '3 workers of a mesh': [...spawned(3), '--topology', 'mesh'],
  };
  for (const [name, args] of Object.entries(ways)) {
    test(`is bit-identical to one worker with ${name}`, async (t) => {
      const run = await trainBare(t, {
        args: [...short, ...bf16, ...args, ...(await recipeOf(t))],
      });
      assert.deepEqual(await outcomeOf(run), await withOne(t));
      for (const trouble of ['mesh-paused', 'audit-differs'])
        assert.deepEqual(await eventsNamed(run, trouble), []);
    });
  }

  test('differs from float32 and stays fixed across a resume', async (t) => {
    const recipe = await recipeOf(t);
    const plain = await outcomeOf(await trainBare(t, { args: [...short, ...recipe] }));
    const { weightsSha256, losses } = await withOne(t);
    for (const [network, hash] of Object.entries(weightsSha256))
      assert.notEqual(plain.weightsSha256[network], hash);
    const first = await trainBare(t, { args: [...short, ...bf16, ...recipe, '--steps', '4'] });
    const { directory } = first;
    const changed = await refusal(t, 'coordinator', [
      '--run-dir',
      directory,
      '--resume',
      '--wire',
      'float32',
    ]);
    assert.match(
      changed.output,
      /--wire cannot change when a run is resumed: the run has "bf16"\. Drop the flag, or continue from its weights in a new run: 'npx .* --wire float32 .*--init-from \S+ --init-optimizer'\./,
    );
    const second = await trainBare(t, {
      directory,
      args: ['--resume', '--steps', String(steps), '--workers', '2'],
    });
    assert.deepEqual(await outcomeOf(second), { weightsSha256, losses });
  });

  test('halves what a worker sends, and fp8-int8 halves it again', async (t) => {
    const perStep = async (
      args: readonly string[],
    ): Promise<{ readonly received: number; readonly sent: number }> => {
      const run = await startRun(t, {
        args: [
          ...short,
          ...spawned(1),
          '--carrier',
          'inline',
          '--topology',
          'star',
          '--shards',
          '1',
          ...endless,
          ...args,
        ],
      });
      const look = async (
        wanted: number,
      ): Promise<{ readonly step: number; readonly received: number; readonly sent: number }> =>
        eventually(run, `step ${wanted}`, async () => {
          const text = await (await fetch(`${await run.metricsUrl()}/metrics`)).text();
          const figure = (pattern: RegExp): number => Number(pattern.exec(text)?.[1] ?? NaN);
          const bytes = (direction: string): number =>
            figure(
              new RegExp(
                `^lockstep_transferred_bytes_total\\{(?=.*inline)(?=.*${direction}).*\\} (\\S+)$`,
                'm',
              ),
            );
          const step = figure(/^lockstep_run_step (\S+)$/m);
          return step >= wanted && { step, received: bytes('received'), sent: bytes('sent') };
        });
      const from = await look(2);
      // The bytes may be read between the phases of a step: over so many steps, that is little.
      const to = await look(from.step + 60);
      run.child.kill('SIGKILL');
      const steps = to.step - from.step;
      return {
        received: (to.received - from.received) / steps,
        sent: (to.sent - from.sent) / steps,
      };
    };
    const plain = await perStep([]);
    // The share of a gradient's bytes that is left, and the share of the weights' that is saved.
    const formats = [
      [bf16Both, 0.5, 0.5],
      [eightBits, 0.26, 0.74],
      [bf16, 0.5, 0],
    ] as const;
    for (const [flags, left, saved] of isLong ? formats : formats.slice(0, 2)) {
      const { received, sent } = await perStep(flags);
      const found = `${flags.join(' ')}: ${received} bytes a step received, and ${sent} sent`;
      assert.ok(Math.abs(received / plain.received - left) < 0.03, found);
      // Weights are as long as gradients; the samples stay as they are.
      assert.ok(Math.abs((plain.sent - sent) / plain.received - saved) < 0.03, found);
    }
  });
});

describe('rounded weights', { concurrency: false }, () => {
  for (const both of isLong ? [bf16Both, eightBits] : [eightBits])
    test(`${both.join(' ')} matches one worker over shared memory and in a resumed mesh`, async (t) => {
      // Grids are computed with the float32 weights, so workers change between both forms.
      const shape = [...short, ...(await recipeOf(t)), '--grid-every', '3'];
      const expected = await outcomeOf(await trainBare(t, { args: [...shape, ...both] }));
      const other = await outcomeOf(await trainBare(t, { args: [...shape, ...bf16] }));
      assert.notDeepEqual(other.weightsSha256, expected.weightsSha256);

      const first = await trainBare(t, {
        args: [...shape, ...both, ...spawned(2), '--steps', '4'],
      });
      const run = await trainBare(t, {
        directory: first.directory,
        args: ['--resume', '--steps', String(steps), ...spawned(3), '--topology', 'mesh'],
      });
      assert.deepEqual(await outcomeOf(run), expected);
      assert.deepEqual(await eventsNamed(run, 'mesh-paused'), []);
    });
});
