/**
 * `auto` on machines with an NVIDIA driver, which a stand-in for nvidia-smi imitates: what runs,
 * and what is logged.
 */
import assert from 'node:assert/strict';
import { describe, test, type TestContext } from 'node:test';
import { longOnly } from '../support/form.ts';
import { gpus, library, machine } from '../support/gpu-machine.ts';
import { eventually, type Run, start, startRun, tinyRecipe, within } from '../support/harness.ts';
import { trainBare } from '../support/here.ts';
import { eventsNamed, quick } from '../support/scenarios.ts';
import { fewDigits } from '../support/few-digits.ts';

/** A script for nvidia-smi that hangs: it reads from a pipe that nobody writes to. */
const hangs = 'read forever';

const spawnAuto = async (t: TestContext, environment: NodeJS.ProcessEnv): Promise<Run> =>
  startRun(t, { args: [...quick, '--workers', '2', '--spawn', '--steps', '3'], environment });

function linesOf(run: Run, level: string): string[] {
  return run
    .output()
    .split('\n')
    .filter((line) => line.includes(` ${level} `) && line.includes('Workers run on the CPU'));
}

describe('--backend auto with an NVIDIA driver', { concurrency: 2 }, () => {
  test('two workers with one GPU train on the CPU, with one warning', async (t) => {
    const run = await spawnAuto(t, await machine(t, gpus(1)));
    await run.completed();
    const [line, ...others] = linesOf(run, 'WARN');
    assert.match(
      line ?? '',
      /Workers run on the CPU: there is 1 GPU for 2 workers \(--workers 1 would use it\)\.$/,
    );
    assert.deepEqual([others, linesOf(run, 'INFO')], [[], []]);
    const backends = (await eventsNamed(run, 'worker-joined')).map((event) => event['backend']);
    assert.deepEqual(new Set(backends), new Set(['jit']));
  });

  test('workers that cannot open their GPUs use the CPU, and say what is wrong with the driver', async (t) => {
    const run = await spawnAuto(t, await machine(t, gpus(2)));
    await run.completed();
    const [line, ...others] = linesOf(run, 'WARN');
    assert.match(
      line ?? '',
      /Workers run on the CPU: Backend jit cannot use GPU .*Install or repair NVIDIA's driver/,
    );
    assert.deepEqual(others, []);
  });

  test(
    'workers on arm64 use the CPU, and advise no installation',
    { skip: longOnly },
    async (t) => {
      const played = new URL('../systems/played.mjs', import.meta.url).href;
      const source = `import { play } from '${played}'; play('linux', 'arm64');`;
      const NODE_OPTIONS = `--import=data:text/javascript,${encodeURIComponent(source)}`;
      const run = await spawnAuto(t, { ...(await machine(t, gpus(2))), NODE_OPTIONS });
      await run.completed();
      assert.match(linesOf(run, 'WARN').join(), /Workers run on the CPU: Backend jit/);
      assert.doesNotMatch(run.output(), /--cuda/);
    },
  );

  test('a worker started by hand says that it waits for a slow driver', async (t) => {
    const worker = start(
      t,
      'worker',
      ['--connect', 'ipc:///nowhere/lockstep.sock'],
      await machine(t, hangs),
    );
    await eventually(worker, 'its backend', () =>
      / WARN nvidia-smi is slow: waiting up to 120 seconds/.test(worker.output()),
    );
  });
});

describe('machines with GPUs', () => {
  test('--spawn starts one worker for each of eight GPUs, with enough shards', async (t) => {
    const args = [
      '--spawn',
      '--batch-size',
      '1024',
      '--steps',
      '2',
      '--grid-every',
      '0',
      '--execution',
      'eager',
    ];
    const run = await startRun(t, {
      args,
      environment: { ...(await machine(t, gpus(8))), ...library },
    });
    await run.completed();
    const joined = await eventsNamed(run, 'worker-joined');
    assert.deepEqual(new Set(joined.map(({ backend }) => backend)), new Set(['cuda']));
    const names = Array.from({ length: 8 }, (_, index) => `local-${index}`);
    assert.deepEqual(joined.map(({ worker }) => String(worker)).toSorted(), names);
    const [ended] = await eventsNamed(run, 'coordinator-ended');
    const shards = ended!['shardsCommitted'] as Record<string, number>;
    assert.ok(
      names.every((name) => shards[name]! > 0),
      JSON.stringify(shards),
    );
    assert.doesNotMatch(run.output(), /WARN|nothing to do/);
  });

  test('a worker takes all GPUs of its host with --processes 0', async (t) => {
    const run = await startRun(t, {
      args: [...quick, '--workers', '1', '--steps', '2', '--execution', 'eager'],
    });
    const args = [
      '--connect',
      await run.endpoint(),
      '--backend',
      'cuda',
      '--processes',
      '0',
      '--recipe',
      tinyRecipe,
    ];
    start(t, 'worker', args, { ...(await machine(t, gpus(3))), ...library });
    await run.completed();
    assert.match(String((await eventsNamed(run, 'worker-joined'))[0]!['device']), /^3 x Fake GPU/);
  });

  test('doctor trains on every backend and confirms that two GPUs agree bit for bit', async (t) => {
    const doctor = start(t, 'coordinator', ['doctor', '--json'], {
      ...(await machine(t, gpus(2))),
      ...library,
    });
    // It trains with every backend, one after the other.
    const { code } = await within(doctor, 'its end', doctor.exited, 600_000);
    assert.equal(code, 0, doctor.output());
    const { canTrain, backends, findings } = JSON.parse(
      /^\{[^]*^\}$/m.exec(doctor.output())![0],
    ) as {
      canTrain: boolean;
      backends: string[];
      findings: { subject: string; state: string; found: string }[];
    };
    assert.equal(canTrain, true);
    // Where `npm run native` never ran.
    assert.deepEqual(backends.slice(0, 3), ['cuda', 'jit', 'wasm']);
    const found = (subject: string) => findings.find((each) => each.subject === subject);
    assert.match(found('backend cuda')!.found, /^Trains on 2 of 2 GPUs/);
    assert.equal(found('equal bits')!.found, 'All 2 GPUs compute the same.');
    assert.match(found('backend tensorflow')!.found, /npx --yes=false lockstep-native/);
  });

  test('a coordinator on a GPU machine uses CPU defaults if its worker is on a CPU', async (t) => {
    const args = ['--recipe', 'gan', ...fewDigits, '--steps', '1', '--grid-every', '0'];
    const run = await startRun(t, { args, environment: await machine(t, gpus(1)) });
    start(t, 'worker', ['--backend', 'jit', '--connect', await run.endpoint()]);
    const elsewhere = await trainBare(t, { args: [...args, '--workers', '1'] });
    assert.deepEqual(
      (await run.completed()).weightsSha256,
      (await elsewhere.completed()).weightsSha256,
    );
    assert.match(
      run.output(),
      /batch size 1024 in 4 shards[^]*so the run takes the defaults for CPUs\.\n.*batch size 256 in 4 shards/,
    );
  });
});
