import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { defaultsOf, durationMs, flagOf, leavesHost, LockstepError } from '@lockstep/shared';
import { parseCommandLine } from './command-line.ts';
import { checkBatch, checkWorkers, type ConfigFile, resolveOptions } from './resolve-options.ts';
import { type Options, optionNames, optionTable } from './option-table.ts';

const parse = async (line: string, file?: ConfigFile): Promise<Options> =>
  resolveOptions(
    await parseCommandLine(line.split(' ').filter(Boolean)),
    file === undefined ? undefined : { path: 'config.json', file },
  );

const refused = (line: string, code: string, pattern: RegExp, file?: ConfigFile): Promise<void> =>
  assert.rejects(parse(line, file), (error: unknown) => {
    assert.ok(error instanceof LockstepError, String(error));
    assert.equal(error.code, code, error.message);
    assert.match(error.message, pattern);
    assert.equal(error.message.includes('\n'), false, 'one sentence');
    return true;
  });

describe('coordinator options', () => {
  test('defaults match the documentation', async () => {
    const options = await parse('');
    for (const name of optionNames)
      assert.equal(options[name], defaultsOf(optionTable)[name], name);
  });

  test('parses flags into options', async () => {
    const options = await parse(
      '--workers 4 --spawn --shards 8 --seed 7 --learning-rate 0.001 --epochs 0.5 --bind ipc:///tmp/x.sock --backend wasm',
    );
    const { workers, spawn, shards, seed, learningRate, epochs, bind, backend } = options;
    assert.deepEqual(
      { workers, spawn, shards, seed, learningRate, epochs, bind, backend },
      {
        workers: 4,
        spawn: true,
        shards: 8,
        seed: 7,
        learningRate: 0.001,
        epochs: 0.5,
        bind: 'ipc:///tmp/x.sock',
        backend: 'wasm',
      },
    );
  });

  for (const [line, pattern] of [
    ['--wrokers 4', /wrokers/],
    ['--workers', /workers/],
    ['--workers many', /--workers takes a whole number from 1 to 1024, not 'many'/],
    ['--workers 0', /--workers takes/],
    ['--workers 1.5', /--workers takes/],
    ['--shards -1', /--shards takes/],
    ['--seed 1e300', /--seed takes/],
    [
      '--evaluate-every epochs',
      /--evaluate-every takes a number of steps up to 2147483648, or epoch, not 'epochs'/,
    ],
    ['--learning-rate 0', /--learning-rate takes a number/],
    [
      '--checkpoint-every 0s',
      /--checkpoint-every takes a number of steps up to 2147483648, or a time from 1s to 168h .*, not '0s'/,
    ],
    ['--checkpoint-every 169h', /--checkpoint-every takes/],
    ['--checkpoint-every 5min', /--checkpoint-every takes/],
    ['--checkpoint-every -5m', /checkpoint-every/],
    ['--checkpoint-every 1e3m', /--checkpoint-every takes/],
    ['--checkpoint-every 2.5', /--checkpoint-every takes/],
    ['--checkpoint-every 99999999999', /--checkpoint-every takes/],
    ['--metrics-port 70000', /--metrics-port takes/],
    ['--bind 5555', /--bind takes tcp:\/\/HOST:PORT/],
    ['--bind tcp://127.0.0.1:99999', /--bind takes/],
    [
      '--backend metal --spawn',
      /--backend takes one of auto, cuda, jit, tensorflow, wasm, webgpu, not 'metal'/,
    ],
    ['--log-level loud', /--log-level takes one of/],
    ['--steps 3 --epochs 2', /--steps contradicts --epochs/],
    ['--workers 2 --min-workers 3', /--min-workers 3 is more than --workers 2/],
    ['--backend wasm', /add --spawn/],
    ['--execution xla --spawn --backend wasm', /--execution xla contradicts --backend wasm/],
    ['--execution xla --spawn --backend webgpu', /--execution xla contradicts --backend webgpu/],
    ['--resume --config x.json', /--resume contradicts --config/],
    ['--step 5', /--step requires --resume: add it/],
    ['--audit 1', /--audit needs a second worker/],
    ['--audit 2 --workers 2', /--audit/],
    [
      '--audit 0.5 --workers 2 --allow-mixed-numerics',
      /--audit contradicts --allow-mixed-numerics/,
    ],
    ['--workers 2 4', /Unknown argument: 4/],
  ] as const) {
    test(`rejects '${line}', naming the option`, () => refused(line, 'usage', pattern));
  }

  test('refuses --arithmetic as unknown, and does not take it for --arithmetic-without', async () => {
    const unknown = /^Unknown argument: arithmetic\. See coordinator --help all\.$/;
    for (const line of [
      '--arithmetic 14',
      '--arithmetic=14',
      '--arithmetic',
      '--arithmetic pinsCudnnEngine',
      '--resume --arithmetic 14',
    ])
      await refused(line, 'usage', unknown);
    await refused(
      '',
      'config-invalid',
      /^config\.json: 'arithmetic' is not an option [\w ]+\. Remove it\.$/,
      {
        arithmetic: 14,
      } as ConfigFile,
    );
  });

  test('the checkpoint interval is a step count or a duration, also in a config file', async () => {
    for (const [typed, value] of [
      ['200', 200],
      ['0', 0],
      ['5m', '5m'],
      ['1s', '1s'],
      ['1.5h', '1.5h'],
    ] as const) {
      assert.equal((await parse(`--checkpoint-every ${typed}`)).checkpointEvery, value);
      assert.equal((await parse('', { checkpointEvery: value })).checkpointEvery, value);
    }
    assert.deepEqual(
      (['90s', '5m', '1.5h'] as const).map(durationMs),
      [90_000, 300_000, 5_400_000],
    );
    await refused('', 'config-invalid', /config\.json: 'checkpointEvery' takes a number of steps/, {
      checkpointEvery: '5 minutes',
    });
  });

  test('a resume rejects another recipe, but accepts a moved file', async () => {
    for (const [own, typed] of [
      ['gan', 'conv-gan'],
      ['gan', './gan.ts'],
      ['/home/gan.ts', 'gan'],
    ] as const)
      await refused(
        `--resume --recipe ${typed}`,
        'resume-invalid',
        /has the recipe .*gan.*, not .*\. Drop --recipe/,
        { recipe: own },
      );
    assert.equal((await parse('--resume --recipe GAN', { recipe: 'gan' })).recipe, 'GAN');
    assert.equal((await parse('--resume --recipe b.ts', { recipe: '/a.ts' })).recipe, 'b.ts');
  });

  test('a config file sets options, and flags win over it', async () => {
    const options = await parse('--shards 2 --epochs 3', {
      shards: 8,
      seed: 9,
      steps: 100,
      about: { anything: 1 },
      runDir: 'elsewhere',
    });
    assert.deepEqual(
      [options.shards, options.seed, options.steps, options.epochs, options.runDir],
      [2, 9, undefined, 3, undefined],
    );
  });

  test("--learning-rate replaces a config file's factor", async () => {
    const file = { learningRateFactor: 0.5 };
    assert.equal((await parse('', file)).learningRateFactor, 0.5);
    const { learningRate, learningRateFactor } = await parse('--learning-rate 0.001', file);
    assert.deepEqual([learningRate, learningRateFactor], [0.001, undefined]);
  });

  test('validates a worker count derived from the GPUs once it is known', async () => {
    const options = await parse('--spawn --min-workers 2 --audit 0.5');
    assert.equal(options.workers, undefined);
    checkWorkers(options, 2);
    assert.throws(() => checkWorkers(options, 1), /--min-workers 2 is more than --workers 1/);
    await refused('--min-workers 2', 'usage', /--min-workers 2 is more than --workers 1/);
  });

  test('validates a config file like flags, naming the key', async () => {
    await refused('', 'config-invalid', /config\.json: 'shrads' is not an option/, {
      shrads: 8,
    } as ConfigFile);
    await refused('', 'config-invalid', /config\.json: 'shards' takes a whole number/, {
      shards: 'eight',
    });
    await refused('', 'config-invalid', /not the text "2": leave out the quotes/, { shards: '2' });
    await refused('', 'config-invalid', /config\.json: 'spawn' is on or off/, { spawn: 'yes' });
  });

  test('a resume may change only totals, workers, addresses, logging and intervals', async () => {
    const run: ConfigFile = { seed: 3, steps: 10 };
    const options = await parse(
      '--resume --steps 20 --workers 3 --metrics-port 0 --log-level warn --checkpoint-every 7 --audit 0.5 --seed 3',
      run,
    );
    assert.deepEqual([options.steps, options.workers, options.seed], [20, 3, 3]);
    for (const [line, flag] of [
      ['--seed 4', '--seed'],
      ['--shards 2', '--shards'],
      ['--batch-size 32', '--batch-size'],
      ['--execution eager', '--execution'],
      ['--wire bf16', '--wire'],
      ['--allow-mixed-numerics', '--allow-mixed-numerics'],
    ] as const) {
      await refused(
        `--resume ${line}`,
        'resume-invalid',
        new RegExp(`^${flag} cannot change`),
        run,
      );
    }
    await refused(
      '--resume --seed 4 --wire bf16',
      'resume-invalid',
      /^--seed and --wire cannot change/,
      run,
    );
  });

  test('a resume keeps the initial learning rate, and a private run rejects a change', async () => {
    const line = '--resume --learning-rate 1 --on-nonfinite skip';
    const { learningRate, onNonfinite } = await parse(line, { learningRate: 2 });
    assert.deepEqual([learningRate, onNonfinite], [2, 'stop']);
    await refused(line, 'resume-invalid', /^--learning-rate and --on-nonfinite cannot/, {
      epsilon: 3,
    });
  });

  test('--keep and --checkpoint-every disable the additional default checkpoints', async () => {
    const further = async (line: string, file?: ConfigFile) => {
      const { keepOlder, checkpointWithin } = await parse(line, file);
      return [keepOlder, checkpointWithin];
    };
    assert.deepEqual(await further(''), [20, 600]);
    assert.deepEqual(await further('--keep 3 --checkpoint-every 500'), [0, 0]);
    assert.deepEqual(await further('--keep 3 --keep-older 5'), [5, 600]);
    assert.deepEqual(await further('--resume', { keep: 3, checkpointEvery: 500 }), [0, 0]);
    assert.deepEqual(await further('--resume', { keep: 3, keepOlder: 20 }), [20, 600]);
  });

  test("--set merges with a file's settings, and a resume accepts any order", async () => {
    const base = {
      path: 'config.json',
      file: { recipe: 'conv-gan', set: ['width=32', 'depth=2'] },
    };
    const set = async (line: string) =>
      resolveOptions(await parseCommandLine(line.split(' ')), base).set;
    assert.deepEqual(await set('--set classes=false width=8'), [
      'width=8',
      'depth=2',
      'classes=false',
    ]);
    assert.deepEqual(await set('--resume --set depth=2 width=32'), base.file.set);
    assert.deepEqual(await set('--recipe pictures --set width=8'), ['width=8']);
  });

  test("--keep-best keeps a resumed run's direction, and demands one for unknown metrics", async () => {
    const bestOf = async (line: string, keepBest: string): Promise<string | undefined> =>
      (await parse(line, { evaluateEvery: 5, keepBest, about: {} })).keepBest;
    assert.equal(await bestOf('--resume', 'reconstruction:max'), 'reconstruction:max');
    assert.equal(
      await bestOf('--resume --keep-best reconstruction', 'reconstruction:max'),
      'reconstruction:max',
    );
    assert.equal(
      await bestOf('--resume --keep-best reconstruction:min', 'reconstruction:max'),
      'reconstruction:min',
    );
    assert.equal(await bestOf('--resume', 'val_mae'), 'val_mae:min', 'it was wrong before');
    await refused(
      '--evaluate-every 5 --keep-best reconstruction',
      'usage',
      /Give reconstruction:min or reconstruction:max/,
    );
    await refused('', 'config-invalid', /Give foo:min or foo:max/, {
      evaluateEvery: 5,
      keepBest: 'foo',
    });
  });

  test('a resume accepts a moved recipe and data, and an unstarted run has no stored options', async () => {
    const { recipe, data } = await parse('--resume --recipe ./r.mjs --data d', {
      recipe: '/old/r.mjs',
      data: '/old/d',
    });
    assert.deepEqual([recipe, data], ['./r.mjs', 'd']);
    assert.equal((await parse('--resume --seed 4 --shards 2')).seed, 4);
  });

  test('every option has a flag of its own and a help text', () => {
    assert.equal(flagOf('allowMixedNumerics'), '--allow-mixed-numerics');
    assert.equal(new Set(optionNames.map(flagOf)).size, optionNames.length);
    for (const name of optionNames) assert.ok(optionTable[name].describe.length > 3, name);
  });

  test('rejects more shards than samples in a batch', () => {
    assert.throws(() => checkBatch(4, 8), /--shards 8 is more than --batch-size 4/);
    checkBatch(8, 8);
  });

  test('a mesh requires an address that all workers can reach', async () => {
    const everywhere = '--topology mesh --bind tcp://0.0.0.0:1 --insecure';
    await refused(
      `${everywhere} --spawn`,
      'usage',
      /--topology mesh with --spawn needs an address.*--bind tcp:\/\/ADDRESS:PORT/,
    );
    assert.equal((await parse(everywhere)).topology, 'mesh');
  });

  test('a public address requires keys or --insecure', async () => {
    await refused('--bind tcp://0.0.0.0:1', 'usage', /coordinator keys.*--keys keys.*--insecure/);
    await refused('--keys k --insecure', 'usage', /--insecure contradicts --keys/);
    assert.equal((await parse('--bind tcp://0.0.0.0:1 --keys k')).keys, 'k');
    assert.equal((await parse('--bind tcp://0.0.0.0:1 --insecure')).insecure, true);
    await parse('--keys k');
  });

  test('knows which addresses other hosts can reach', () => {
    for (const address of [
      'tcp://127.0.0.1:1',
      'tcp://127.9.9.9:1',
      'tcp://localhost:1',
      'tcp://[::1]:1',
      'ipc:///tmp/x',
    ])
      assert.equal(leavesHost(address), false, address);
    for (const address of [
      'tcp://0.0.0.0:1',
      'tcp://*:1',
      'tcp://10.0.0.1:1',
      'tcp://[::]:1',
      'tcp://trainer:1',
    ])
      assert.equal(leavesHost(address), true, address);
  });
});
