/**
 * Language models of published sizes on small GPUs: the defaults fit, the estimate is near what is
 * taken, and products have 16 bits.
 */
import assert from 'node:assert/strict';
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { start, startRun, temporaryDirectory } from '../../support/harness.ts';
import { longOnly } from '../../support/form.ts';
import { rtx4090, shapes, t4, writeEmptyLlama, writeLongChats } from './language-models.ts';
import { countsIn, type Machine, standIn, withoutCuda } from './stand-in.ts';

/** TensorFlow's usual allocator doubles what it holds. This one asks the driver for each tensor. */
const eachTensor = { TF_GPU_ALLOCATOR: 'cuda_malloc' };

async function setUp(t: TestContext, shape: object, machine: Partial<Machine>, variables = {}) {
  const folder = await temporaryDirectory(t);
  const environment = {
    ...(await standIn(folder, machine)),
    XDG_CACHE_HOME: join(folder, 'cache'),
    ...variables,
  };
  const model = await writeEmptyLlama(join(folder, 'model'), shape);
  const data = await writeLongChats(join(folder, 'chats.jsonl'), 600);
  const args = [
    '--recipe',
    'llama',
    '--spawn',
    '--init-from',
    model,
    '--data',
    data,
    '--steps',
    '2',
  ];
  return { folder, environment, args };
}

async function train(
  t: TestContext,
  { folder, environment, args }: Awaited<ReturnType<typeof setUp>>,
  ...flags: string[]
) {
  const run = await startRun(t, { args: [...args, ...flags], environment, timeoutMs: 1_500_000 });
  await run.completed();
  const all = await countsIn(folder);
  const counts = all.toSorted((one, other) => other.launches - one.launches)[0]!;
  const estimate = 1e9 * Number(/will need about ([\d.]+) GB/.exec(run.output())![1]);
  t.diagnostic(
    `estimated ${estimate}, taken ${counts.peakDeviceBytes}; ${counts.products16} of ${counts.products} products in 16 bits`,
  );
  return { run, estimate, counts };
}

const fitting = [
  ['1b', t4],
  ['3b', t4],
  ['8b', rtx4090],
  ['8b', t4, '--set', 'bits=8'],
  ['8b', t4, '--set', 'bits=4'],
] as const;

describe('GPU memory estimates', () => {
  test(
    'four Llama 1B blocks on a T4 use slightly less than estimated',
    { skip: withoutCuda || longOnly },
    async (t) => {
      const setup = await setUp(t, { ...shapes['1b'], num_hidden_layers: 4 }, t4, eachTensor);
      const { estimate, counts } = await train(t, setup, '--grid-every', '0');
      assert.ok(counts.peakDeviceBytes <= estimate && estimate <= 1.2 * counts.peakDeviceBytes);
      assert.ok(counts.products16 > 0);
    },
  );

  test(
    'a model that does not fit is refused with the flag that makes it fit',
    { skip: withoutCuda },
    async (t) => {
      const { folder, environment, args } = await setUp(t, shapes['8b'], t4);
      const refused = start(
        t,
        'coordinator',
        [...args, '--run-dir', join(folder, 'run')],
        environment,
      );
      assert.equal((await refused.exited).code, 2);
      assert.match(
        refused.output(),
        /TensorFlow on the GPU Stand-in T4 has 14\.6 GB\. It would fit with --set bits=8,/,
      );
    },
  );

  test(
    'XLA trains the embedding rows of untrained tokens despite large constants',
    { skip: withoutCuda || longOnly },
    async (t) => {
      const { run } = await train(
        t,
        await setUp(t, { ...shapes['1b'], num_hidden_layers: 2 }, {}),
        '--execution',
        'xla',
        '--grid-every',
        '0',
      );
      assert.match(run.output(), /never trained tokens/);
    },
  );
  for (const [size, machine, ...flags] of fitting)
    test(
      `${[size, ...flags].join(' ')} trains within its estimate, samples and exports on a ${machine.name}`,
      { skip: withoutCuda || longOnly },
      async (t) => {
        const setup = await setUp(t, shapes[size], machine, eachTensor);
        const { run, estimate, counts } = await train(t, setup, ...flags);
        const sample = start(
          t,
          'coordinator',
          ['sample', '--run-dir', run.directory, '--prompt', 'Hi', '--length', '3'],
          setup.environment,
        );
        assert.equal((await sample.exited).code, 0, sample.output());
        const to = join(setup.folder, 'adapter');
        const exporting = start(
          t,
          'coordinator',
          ['export', '--run-dir', run.directory, '--to', to],
          setup.environment,
        );
        assert.equal((await exporting.exited).code, 0, exporting.output());
        assert.ok((await readdir(to)).includes('adapter_model.safetensors'));
        assert.ok(counts.peakDeviceBytes <= estimate && estimate <= 1.2 * counts.peakDeviceBytes);
      },
    );
});
