/** Whole private runs: equal bits, the secret, the budget, what is refused, tables and chats. */
import assert from 'node:assert/strict';
import { chmod, readdir, readFile, rename, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { defaultKeyFolders, type Privacy, readToken } from '@lockstep/shared';
import { tinyChats, writeTinyLlama } from '../../packages/models/src/families/llama/testing.ts';
import { isLong } from '../support/form.ts';
import {
  eventually,
  type Finished,
  root,
  start,
  startRun,
  temporaryDirectory,
  tinyRecipe,
  within,
} from '../support/harness.ts';
import { cacheIn, trainHere } from '../support/here.ts';
import { allDigits } from '../support/few-digits.ts';

const gan = ['--recipe', tinyRecipe, ...allDigits, '--epsilon', '3', '--grid-every', '0'];
const weightsOf = async (run: Finished) => (await run.summary()).weightsSha256;
const privacyOf = async (run: Finished): Promise<Privacy> =>
  ((await run.summary()) as unknown as { privacy: Privacy }).privacy;

async function folderOf(t: TestContext): Promise<string> {
  const folder = await temporaryDirectory(t);
  cacheIn(t, folder);
  return folder;
}

describe('differentially private runs', () => {
  test('are bit-identical across workers and resumes, given a secret kept in one file', async (t) => {
    const directory = join(await folderOf(t), 'run');
    const steps = isLong ? 60 : 30;
    // Batches of three leave shards empty, and some are empty themselves.
    const args = [...gan, '--steps', String(steps), '--batch-size', '3'];
    const killed = await startRun(t, {
      directory,
      args: [...args, '--spawn', '--backend', 'jit', '--workers', '2', '--checkpoint-every', '2'],
    });
    const metrics = `${await killed.metricsUrl()}/metrics`;
    const token = await readToken(join(defaultKeyFolders()[0], 'metrics.token'));
    const headers = { authorization: `Bearer ${token}` };
    await eventually(killed, 'the budget in the metrics', async () =>
      (await (await fetch(metrics, { headers })).text()).includes(
        'lockstep_privacy_epsilon{kind="budget"} 3\n',
      ),
    );
    const checkpoints = (): Promise<string[]> =>
      readdir(join(directory, 'checkpoints')).catch(() => []);
    await eventually(killed, 'a checkpoint', async () =>
      (await checkpoints()).some((name) => /^step-0*[1-9]\d*$/.test(name)),
    );
    killed.child.kill('SIGKILL');
    await within(killed, 'its end', killed.exited);
    const resumed = await trainHere(t, {
      directory,
      args: ['--resume', '--workers', '3', '--checkpoint-every', '0', '--topology', 'mesh'],
    });

    const path = join(directory, 'privacy-secret');
    const alone = await trainHere(t, { args: [...args, '--privacy-secret', path] });
    assert.deepEqual(await weightsOf(resumed), await weightsOf(alone));
    assert.deepEqual(await resumed.losses(), await alone.losses());
    assert.notDeepEqual(
      await weightsOf(await trainHere(t, { args })),
      await weightsOf(alone),
      'the seed does not decide',
    );

    const spent = (await alone.losses()).map((line) => (line['privacy'] as Privacy).epsilon);
    const last = spent[steps - 1]!;
    assert.ok(spent[0]! < last && last <= 3 && last > 2.9);
    assert.equal((await privacyOf(alone)).epsilon, last);
    assert.match(
      alone.output(),
      /Differential privacy: epsilon 2\.9.*\n.*Not covered by epsilon: .*losses, metrics and evaluations/,
    );

    assert.equal(await readFile(join(directory, '.gitignore'), 'utf8'), '/privacy-secret\n');
    const secret = (await readFile(path, 'utf8')).trim();
    if (process.platform !== 'win32') assert.equal((await stat(path)).mode & 0o777, 0o600);
    for (const entry of await readdir(directory, { recursive: true, withFileTypes: true })) {
      if (!entry.isFile() || entry.name === 'privacy-secret') continue;
      const bytes = await readFile(join(entry.parentPath, entry.name));
      assert.ok(!bytes.includes(secret) && !bytes.includes(Buffer.from(secret, 'hex')), entry.name);
    }
  });

  test('can roll back bit-identically, but never in a way that spends more budget', async (t) => {
    const folder = await folderOf(t);
    const directory = join(folder, 'run');
    const first = await weightsOf(
      await trainHere(t, { directory, args: [...gan, '--steps', '6', '--checkpoint-every', '3'] }),
    );
    const back = ['--resume', '--step', '3'];
    const refused = (args: string[], message: RegExp) =>
      assert.rejects(trainHere(t, { directory, args }), { message });
    await refused(
      ['--resume', '--steps', '60'],
      /60 steps would spend epsilon 4\.\d+, and the budget of the run is 3/,
    );
    await refused([...back, '--epsilon', '4'], /--epsilon cannot change .* or start a new run/);
    await refused(
      [...back, '--learning-rate', '0.1'],
      /--learning-rate cannot change .* or start a new run/,
    );
    await assert.rejects(trainHere(t, { args: [...gan, '--init-from', directory] }), {
      message: /same data, with epsilon 3/,
    });

    const config = join(directory, 'config.json');
    const secret = join(directory, 'privacy-secret');
    const moved = join(folder, 'moved');
    const text = await readFile(config, 'utf8');
    for (const change of [{ learningRate: 0.1 }, { epsilon: undefined }]) {
      await writeFile(config, JSON.stringify({ ...(JSON.parse(text) as object), ...change }));
      await refused(back, /the run began with/);
    }
    await writeFile(config, text);
    await rename(secret, moved);
    await trainHere(t, { directory, args: ['--resume'] });
    await refused(back, /secret of the run is gone/);
    await writeFile(secret, '0'.repeat(64), { mode: 0o600 });
    await refused(back, /not the one that the run began with/);
    if (process.platform !== 'win32') {
      await chmod(secret, 0o644);
      await refused(back, /can be read by others/);
    }
    assert.deepEqual(
      await weightsOf(
        await trainHere(t, { directory, args: [...back, '--privacy-secret', moved] }),
      ),
      first,
    );
  });

  test('reject options and recipes that cannot be private, by name', async (t) => {
    await folderOf(t);
    const refusals: [string[], RegExp][] = [
      [[...gan, '--wire', 'bf16'], /contradicts --wire bf16/],
      [[...gan, '--precision', 'bf16'], /contradicts --precision bf16/],
      [[...gan, '--allow-mixed-numerics'], /contradicts --allow-mixed-numerics/],
      [[...gan, '--evaluate-every', '5', '--keep-best', 'loss'], /contradicts --keep-best/],
      [[...gan, '--mirror-to', 's3://bucket/run'], /not copied to --mirror-to/],
      [[...gan, '--delta', '0.001'], /below 1 \/ 60000/],
      [[...gan, '--batch-size', '60001', '--steps', '1'], /at most the 60000 samples/],
      [['--max-grad-norm', '1'], /--max-grad-norm requires --epsilon/],
      [
        ['--recipe', 'gpt', '--data', join(root, 'README.md'), '--epsilon', '3'],
        /windows of one text/,
      ],
    ];
    for (const [args, message] of refusals)
      await assert.rejects(trainHere(t, { args }), { message });
  });

  test("a synthetic table keeps the real one's statistics, but no value unique to a row", async (t) => {
    const folder = await folderOf(t);
    const data = join(folder, 'pets.csv');
    const row = (index: number): string =>
      index % 3 === 0
        ? `"cat, wild",${3 + (index % 4)},`
        : `dog,${20 + (index % 10)},${(index % 50) / 8}`;
    await writeFile(
      data,
      `kind,weight (kg),walk\nunicorn,4000,1\n${Array.from({ length: 6000 }, (_, index) => row(index)).join('\n')}\n`,
    );
    const run = await trainHere(t, {
      args: [
        '--recipe',
        'table',
        '--data',
        data,
        '--epsilon',
        '8',
        '--steps',
        '200',
        '--batch-size',
        '128',
        '--learning-rate',
        '0.03',
        '--set',
        'width=16',
        'bins=8',
      ],
    });
    assert.ok((await privacyOf(run)).statisticsNoise! > 1 && (await privacyOf(run)).epsilon <= 8);
    assert.doesNotMatch(
      run.output(),
      /one sample at a time|the classes of|the mean and deviation of/,
    );
    assert.doesNotMatch(
      await readFile(join(run.directory, 'model/predictor/model.json'), 'utf8'),
      /unicorn/,
    );

    const sampling = start(t, 'coordinator', [
      'sample',
      '--run-dir',
      run.directory,
      '--backend',
      'jit',
      '--to',
      join(folder, 'out'),
    ]);
    assert.equal((await within(sampling, 'its end', sampling.exited)).code, 0);
    const [header, ...lines] = (await readFile(join(folder, 'out/samples.csv'), 'utf8'))
      .trimEnd()
      .split('\n');
    assert.equal(header, 'kind,weight (kg),walk');
    const [cats, dogs] = [/^"cat, wild",[3-6],$/, /^dog,(19|2\d),[\d.]+$/].map(
      (kind) => lines.filter((line) => kind.test(line)).length,
    ) as [number, number];
    assert.ok(
      lines.length === 1000 && cats > 150 && dogs > 400 && cats + dogs > 700,
      `${cats} cats, ${dogs} dogs`,
    );
    assert.ok(lines.every((line) => !/unicorn|4000/.test(line)));
  });

  test('LoRA treats one chat as one sample, with the same adapter for any workers', async (t) => {
    const folder = await folderOf(t);
    const model = await writeTinyLlama(join(folder, 'model'));
    const data = join(folder, 'chats.jsonl');
    await writeFile(data, tinyChats(40));
    const args = [
      '--recipe',
      'llama',
      '--init-from',
      model,
      '--data',
      data,
      '--steps',
      '5',
      '--grid-every',
      '0',
      '--set',
      'context=64',
    ];
    const secretly = [...args, '--epsilon', '8', '--privacy-secret', join(folder, 'secret')];
    const one = await trainHere(t, { args: secretly });
    const three = await trainHere(t, { args: [...secretly, '--workers', '3'] });
    assert.equal((await privacyOf(one)).samples, 36);
    assert.match(one.output(), / (\d+) chats .* \1 rows/);
    assert.deepEqual(await weightsOf(one), await weightsOf(three));
  });
});
