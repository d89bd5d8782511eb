/**
 * `worker --processes`: several processes that compute as one worker, with the bits of any other,
 * and one copy of everything on its link.
 */
import assert from 'node:assert/strict';
import { readdir, readFile } from 'node:fs/promises';
import { describe, test, type TestContext } from 'node:test';
import { isLong, longOnly } from '../support/form.ts';
import {
  endless,
  eventually,
  type Finished,
  type Program,
  refusal,
  type Run,
  startRun,
  startWorker,
} from '../support/harness.ts';
import { trainBare } from '../support/here.ts';
import { freeze, needsProc, processState, until } from '../support/processes.ts';
import { bytesPerStep, eventsNamed, type Outcome, stepsDone } from '../support/scenarios.ts';

const steps = 24;
const short = [
  '--shards',
  '8',
  '--grid-every',
  '20',
  '--checkpoint-every',
  '0',
  '--steps',
  String(steps),
];

async function outcomeOf(run: Finished): Promise<Outcome> {
  const { weightsSha256 } = await run.completed();
  return { weightsSha256, losses: await run.losses() };
}

/** Process IDs of a process's children. */
async function childrenOf(pid: number): Promise<number[]> {
  const all = (await readdir('/proc')).filter((name) => /^\d+$/.test(name));
  const parents = await Promise.all(
    all.map((each) => readFile(`/proc/${each}/stat`, 'utf8').catch(() => '')),
  );
  return all
    .filter((_, index) => Number(/\) \S (\d+)/.exec(parents[index]!)?.[1]) === pid)
    .map(Number);
}

const team = (t: TestContext, run: Run, processes: number, name = 'team'): Promise<Program> =>
  startWorker(t, run, ['--name', name, '--processes', String(processes)]);

/**
 * Checks that an endless run goes on, and has had the losses of an undisturbed one. A finite run
 * could end before the test has disturbed it.
 */
async function assertGoesOn(t: TestContext, run: Run): Promise<void> {
  const count = (await run.losses()).length + 3;
  await stepsDone(run, count);
  run.child.kill('SIGKILL');
  const undisturbed = await trainBare(t, { args: [...short, '--steps', String(count)] });
  assert.deepEqual((await run.losses()).slice(0, count), await undisturbed.losses());
}

describe('a multi-process worker', { concurrency: false, skip: needsProc }, () => {
  // In messages and in a mesh: test/clusters/hosts.test.ts.
  test(
    'gives the same weights and losses beside a single-process worker',
    { skip: longOnly },
    async (t) => {
      const run = await startRun(t, { args: [...short, '--workers', '2'] });
      await Promise.all([team(t, run, isLong ? 3 : 2), startWorker(t, run, ['--name', 'alone'])]);
      assert.deepEqual(await outcomeOf(run), await outcomeOf(await trainBare(t, { args: short })));
      const { shardsCommitted } = (await eventsNamed(run, 'coordinator-ended'))[0] as unknown as {
        shardsCommitted: Record<string, number>;
      };
      assert.deepEqual(Object.keys(shardsCommitted).toSorted(), ['alone', 'team']);
    },
  );

  test('replaces killed processes and keeps training', async (t) => {
    const run = await startRun(t, { args: [...short, ...endless, '--workers', '1'] });
    const worker = await team(t, run, 3);
    await stepsDone(run, 5);
    const [first, second] = await childrenOf(worker.child.pid!);
    process.kill(first!, 'SIGKILL');
    await stepsDone(run, (await run.losses()).length + 5);
    process.kill(second!, 'SIGKILL');
    await eventually(
      worker,
      'three processes again',
      async () => (await childrenOf(worker.child.pid!)).length === 3,
    );
    await assertGoesOn(t, run);
    assert.equal(
      worker
        .output()
        .match(/has ended \(SIGKILL\)\. The worker's other processes take over its shards\./g)
        ?.length,
      2,
    );
    assert.deepEqual(await eventsNamed(run, 'worker-left'), []);
  });

  test('hands back its model when all of its processes get SIGTERM', async (t) => {
    const run = await startRun(t, {
      args: [...short, ...endless, '--grid-every', '0', '--workers', '1', '--topology', 'mesh'],
    });
    const worker = await team(t, run, 2);
    await stepsDone(run, 5);
    for (const pid of [...(await childrenOf(worker.child.pid!)), worker.child.pid!, run.child.pid!])
      process.kill(pid, 'SIGTERM');
    await Promise.all([run.exited, worker.exited]);
    assert.deepEqual(await eventsNamed(run, 'loan-lost'), []);
    assert.ok(Number(/Stopped after step (\d+)/.exec(run.output())?.[1]) >= 5, run.output());
  });

  test('leaves no process behind when killed, not even a suspended one', async (t) => {
    const run = await startRun(t, { args: [...short, ...endless, '--workers', '2'] });
    await startWorker(t, run);
    const worker = await team(t, run, 2);
    await stepsDone(run, 5);
    const processes = await childrenOf(worker.child.pid!);
    assert.equal(processes.length, 2);
    await freeze(processes[0]!);
    worker.child.kill('SIGKILL');
    for (const pid of processes)
      await until('the end of its processes', async () =>
        [undefined, 'Z'].includes(await processState(pid)),
      );
    await assertGoesOn(t, run);
  });

  test('sends as many bytes as a single-process worker', async (t) => {
    const bytes: number[] = [];
    for (const processes of [1, isLong ? 4 : 2]) {
      const run = await startRun(t, {
        args: [
          ...short,
          ...endless,
          '--grid-every',
          '0',
          '--workers',
          '1',
          '--carrier',
          'inline',
          '--topology',
          'star',
        ],
      });
      await team(t, run, processes);
      bytes.push(await bytesPerStep(run));
      run.child.kill('SIGKILL');
    }
    t.diagnostic(`bytes a step with 1 and several processes: ${bytes.map(Math.round).join(', ')}`);
    assert.ok(Math.abs(bytes[1]! / bytes[0]! - 1) < 0.1, bytes.join(', '));
  });

  test('reports idle processes, and exits if none can compute', async (t) => {
    const run = await startRun(t, { args: [...short, '--workers', '1', '--shards', '2'] });
    const worker = await team(t, run, 3);
    await eventually(worker, 'the warning', () =>
      /Only 2 of this worker's 3 processes have a shard/.exec(worker.output()),
    );
    const { code, output } = await refusal(t, 'worker', ['--processes', '2', '--gpu', '0']);
    assert.equal(code, 2);
    assert.match(output, /--gpu 0 selects one GPU, but --processes 2 needs one for each process\./);
  });
});
