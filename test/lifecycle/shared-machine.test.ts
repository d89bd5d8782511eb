/** Several runs on one machine, side by side and one after the other. */
import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { fewDigits } from '../support/few-digits.ts';
import {
  bins,
  eventually,
  filesOf,
  launch,
  type Program,
  root,
  startRun,
  startWorker,
  temporaryDirectory,
  tinyRecipe,
  withDefaults,
  within,
} from '../support/harness.ts';
import { needsHosts, startHosts } from '../support/hosts.ts';

const short = ['--steps', '3', '--grid-every', '0'];
const spawning = ['--spawn', '--backend', 'jit', '--workers', '1'];
const printed = async (program: Program, pattern: RegExp): Promise<string[]> =>
  (await eventually(program, String(pattern), () => pattern.exec(program.output()))).slice(1);

describe('the default ports', { skip: needsHosts }, () => {
  test('are replaced by free ones with --spawn, and otherwise fail with working advice', async (t) => {
    const { enter } = (await startHosts(t, 1, { megabits: 1000 }))[0]!;
    const directory = await temporaryDirectory(t);
    const run = (name: string, ...flags: string[]): Program => {
      const args = withDefaults([...short, '--run-dir', join(directory, name), ...flags]);
      return launch(t, [...enter, process.execPath, bins.coordinator, ...args]);
    };
    const ended = async (program: Program, code: number): Promise<void> =>
      assert.equal((await within(program, 'its end', program.exited)).code, code, program.output());
    await printed(run('first'), /Live page at http:\/\/127.0.0.1:9464/);

    const second = run('second', ...spawning);
    await ended(second, 0);
    assert.match(second.output(), /Listening at tcp:\S+:5557\. Metrics at \S+:9465\//);

    const refused = run('third');
    await ended(refused, 6);
    const [ports, command] = await printed(refused, /use (--bind .*) and start .* '(.*)'\.$/m);
    assert.equal(ports, '--bind tcp://127.0.0.1:5557 --metrics-port 9465');
    const flags = command!.slice(command!.indexOf('--connect')).split(' ');
    launch(t, [...enter, process.execPath, bins.worker, '--backend', 'jit', ...flags]);
    await ended(run('third', ...ports.split(' ')), 0);
  });
});

describe('worker --persistent', () => {
  test('trains the next run to the same weights as a fresh worker', async (t) => {
    const args = (rate: string): string[] => [...short, '--learning-rate', rate];
    const first = await startRun(t, { args: args('0.01') });
    const bind = await first.endpoint();
    const worker = await startWorker(t, first, ['--persistent', '--recipe', tinyRecipe]);
    const before = await first.completed();
    const [kept, fresh] = await Promise.all(
      [{ args: args('0.002'), bind }, { args: [...args('0.002'), ...spawning] }].map(
        async (options) => (await startRun(t, options)).completed(),
      ),
    );
    assert.deepEqual(kept!.weightsSha256, fresh!.weightsSha256);
    assert.notDeepEqual(kept!.weightsSha256, before.weightsSha256);
    assert.equal(worker.child.exitCode, null);
  });

  test('outlives a loss that throws and another recipe, whose runs end at once', async (t) => {
    const recipe = join(await temporaryDirectory(t), 'pairs.mjs');
    const source = await readFile(tinyRecipe, 'utf8');
    await writeFile(
      recipe,
      source.replace('softplus(logits)', 'softplus(logits.reshape([-1, 2]))'),
    );
    const args = (size: string): string[] => [
      ...short,
      ...'--workers 1 --shards 1 --batch-size'.split(' '),
      size,
      '--recipe',
      recipe,
    ];
    const odd = await startRun(t, { args: args('5') });
    const bind = await odd.endpoint();
    const worker = await startWorker(t, odd, ['--persistent', '--recipe', recipe]);
    assert.equal((await within(odd, 'its end', odd.exited)).code, 5);
    const other = await startRun(t, { args: [...short, '--workers', '1'], bind });
    assert.equal((await within(other, 'its end', other.exited)).code, 17);
    await (await startRun(t, { args: args('8'), bind })).completed();
    assert.equal(worker.output().match(/skips the run/g)?.length, 2);
  });
});

test("the guide's sweep with train() outlives a rate that diverges", async (t) => {
  const directory = await temporaryDirectory(t);
  const guide = await readFile(join(root, 'docs/guides/sweeps.md'), 'utf8');
  const small = {
    recipe: join(root, 'test/fixtures/fragile.mjs'),
    data: fewDigits[1],
    steps: 3,
    backend: 'jit',
    workers: 1,
    bind: 'tcp://127.0.0.1:0',
    metricsPort: 0,
  };
  const script = /```js\n(import \{ train \}[^]*?)```/
    .exec(guide)![1]!
    .replace('[0.0001,', '[1000,')
    .replace("'lockstep'", "'@lockstep/coordinator'")
    .replace(' gpus,', () => ` ...${JSON.stringify(small)},`)
    .replace('`runs/', () => `${JSON.stringify(directory)} + \`/`);
  const sweep = launch(t, [process.execPath, '--input-type=module', '--eval', script]);
  assert.equal((await within(sweep, 'its end', sweep.exited, 240_000)).code, 0);
  assert.match(sweep.output(), /^Rate 1000 failed: The loss of step/m);
  for (const rate of [0.0003, 0.001, 0.003])
    assert.equal((await filesOf(join(directory, `rate-${rate}`)).summary()).steps, 3);
});
