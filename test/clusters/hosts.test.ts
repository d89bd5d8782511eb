/**
 * Several hosts, each with a network, processes and a link of its own: the same bits wherever
 * workers run, and what crosses each link.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { promisify } from 'node:util';
import {
  endless,
  eventually,
  type Line,
  type Program,
  type Run,
  startRun,
  startWorker,
} from '../support/harness.ts';
import { type Host, needsHosts, startHosts } from '../support/hosts.ts';
import { eventsNamed, type Outcome, recipeFile, stepsDone } from '../support/scenarios.ts';
import { longOnly } from '../support/form.ts';
import { requireBuild } from '../support/tensorflow.ts';
import { allDigits } from '../support/few-digits.ts';

/** The debug log says when gradients are sent in buckets. */
const debugLog = ['--log-level', 'debug'];

const steps = 24;
const short = [
  '--shards',
  '8',
  '--grid-every',
  '0',
  '--checkpoint-every',
  '0',
  '--steps',
  String(steps),
];
const gigabit = { megabits: 1000 };

const startOn = (t: TestContext, { address, enter }: Host, args: readonly string[]): Promise<Run> =>
  startRun(t, { args: [...short, ...args, '--insecure'], bind: `tcp://${address}:0`, enter });

async function outcomeOf(run: Run): Promise<Outcome> {
  const { weightsSha256 } = await run.completed();
  return { weightsSha256, losses: await run.losses() };
}

/** Bytes that cross this host's link in a step, both ways together. */
async function linkBytesPerStep(run: Run, host: Host): Promise<number> {
  const look = async (
    count: number,
  ): Promise<{ readonly bytes: number; readonly step: number }> => {
    await stepsDone(run, count);
    const { received, sent } = await host.bytes();
    return { bytes: received + sent, step: (await run.losses()).length };
  };
  const first = await look(4);
  const last = await look(first.step + 30);
  return (last.bytes - first.bytes) / (last.step - first.step);
}

/** Fetches the metrics of a run on its coordinator's host. */
async function metricsOn({ enter: [command, ...words] }: Host, run: Run): Promise<string> {
  const script = 'fetch(process.argv[1]).then((answer) => answer.text()).then(console.log)';
  const fetching = [process.execPath, '--eval', script, `${await run.metricsUrl()}/metrics`];
  return (await promisify(execFile)(command, [...words, ...fetching], { timeout: 30_000 })).stdout;
}

/** Computing and exchange take far longer than the vote for buckets asks, also on a fast machine. */
async function bucketFlags(t: TestContext) {
  const file = await recipeFile(t, (tiny) => tiny.replaceAll('units: 24', 'units: 256'));
  return {
    args: [
      '--recipe',
      file,
      ...allDigits,
      ...'--batch-size 16384 --shards 4 --wire bf16-both'.split(' '),
    ],
    native: ['--recipe', file, '--backend', 'tensorflow'],
  };
}

describe('several hosts', { concurrency: false, skip: needsHosts }, () => {
  let reference: Promise<Outcome>;
  const undisturbed = (t: TestContext): Promise<Outcome> =>
    (reference ??= startRun(t, {
      args: [...short, '--workers', '1', '--spawn', '--backend', 'jit'],
    }).then(outcomeOf));

  // The test of buckets has a team and a kill too, and wide-area.test.ts four hosts.
  for (const topology of ['star', 'mesh']) {
    test(
      `match one host bit for bit in a ${topology}, despite uneven placement and a kill`,
      { skip: longOnly },
      async (t) => {
        const hosts = await startHosts(t, 3, gigabit);
        const run = await startOn(t, hosts[0]!, ['--workers', '5', '--topology', topology]);
        const on = (host: number, ...args: string[]): Promise<Program> =>
          startWorker(t, run, args, hosts[host]!.enter);
        const [killed] = await Promise.all([
          on(1, '--name', 'killed'),
          on(0),
          on(1),
          on(1),
          on(2, '--processes', '2'),
        ]);
        await stepsDone(run, 6);
        killed.child.kill('SIGKILL');
        assert.deepEqual(await outcomeOf(run), await undisturbed(t));
        assert.deepEqual(
          new Set((await eventsNamed(run, 'worker-joined')).map(({ host }) => host)),
          new Set(['host-0', 'host-1', 'host-2']),
        );
        assert.equal((await eventsNamed(run, 'worker-left'))[0]!['worker'], 'killed');
      },
    );
  }

  test(
    "exchange gradient buckets over slow links with the parameter server's losses",
    { skip: longOnly },
    async (t) => {
      if (!requireBuild(t)) return;
      const { args, native } = await bucketFlags(t);
      const hosts = await startHosts(t, 3, { megabits: 10 });
      const run = await startOn(t, hosts[0]!, [
        ...args,
        '--workers',
        '2',
        '--steps',
        '1000',
        '--trace',
      ]);
      const on = (host: number, ...more: string[]): Promise<Program> =>
        startWorker(t, run, [...native, ...allDigits, ...debugLog, ...more], hosts[host]!.enter);
      const [killed] = await Promise.all([on(1), on(2, '--processes', '2')]);
      await stepsDone(run, 1);
      await eventually(
        killed,
        'buckets',
        () => killed.output().includes('now sent in buckets'),
        300_000,
      );
      await eventually(run, "both workers' buckets in the timeline", async () => {
        // A timeline that is still being written has an event on each line, and no end.
        const lines = (await readFile(join(run.directory, 'trace.json'), 'utf8')).split('\n');
        const spans = lines.slice(0, -1).filter((line) => line.includes('exchange of buckets'));
        return new Set(spans.map((line) => /"pid":(\d+)/.exec(line)![1])).size === 2;
      });
      await stepsDone(run, (await run.losses()).length + 1);
      killed.child.kill('SIGKILL');
      await stepsDone(run, (await run.losses()).length + 2);
      run.child.kill('SIGKILL');
      await run.exited;
      const losses = await run.losses();
      const star = await startRun(t, {
        args: [
          ...short,
          ...args,
          ...native,
          '--workers',
          '2',
          '--steps',
          String(losses.length),
          '--spawn',
        ],
      });
      assert.deepEqual(losses, (await outcomeOf(star)).losses);
    },
  );

  test('report a slow link in the metrics during the all-reduce', { skip: longOnly }, async (t) => {
    if (!requireBuild(t)) return;
    const { args, native } = await bucketFlags(t);
    const [first, ...others] = await startHosts(t, 5, { megabits: 10 });
    const run = await startOn(t, first!, [...args, '--workers', '4', '--steps', '1000']);
    const [slow] = await Promise.all(
      ['slow', 'a', 'b', 'c'].map((name, index) =>
        startWorker(
          t,
          run,
          [...native, ...allDigits, ...debugLog, '--name', name],
          others[index]!.enter,
        ),
      ),
    );
    const areBothPhasesCut = () => slow!.output().split('now sent in buckets').length > 2;
    await eventually(slow!, 'buckets', areBothPhasesCut, 300_000);
    others[0]!.limit(1);
    const named = await eventually(
      run,
      'a slow link in the metrics',
      async () => {
        await stepsDone(run, (await run.losses()).length + 1);
        const series = /^lockstep_worker_straggler\{.*worker="(\w+)".*cause="link".*\} 1$/gm;
        const names = [...(await metricsOn(first!, run)).matchAll(series)].map(([, name]) => name);
        return names.length > 0 && names;
      },
      300_000,
    );
    assert.deepEqual(named, ['slow']);
  });

  test(
    "send little but training samples over the coordinator's link in a mesh",
    { skip: longOnly },
    async (t) => {
      // Wide enough that headers count for little.
      const recipe = [
        '--recipe',
        await recipeFile(t, (tiny) => tiny.replaceAll('units: 24', 'units: 128')),
      ];
      const [first, ...others] = await startHosts(t, 9, gigabit);
      const measure = async (
        topology: string,
        workers: number,
      ): Promise<{ readonly bytes: number; readonly losses: readonly Line[] }> => {
        const run = await startOn(t, first!, [
          ...endless,
          '--workers',
          String(workers),
          '--topology',
          topology,
          ...recipe,
        ]);
        await Promise.all(
          others.slice(0, workers).map(({ enter }) => startWorker(t, run, recipe, enter)),
        );
        const bytes = Math.round(await linkBytesPerStep(run, first!));
        run.child.kill('SIGKILL');
        t.diagnostic(`${topology}, ${workers} workers: ${bytes} bytes a step`);
        return { bytes, losses: (await run.losses()).slice(0, steps) };
      };
      const star = await measure('star', 8);
      for (const workers of [2, 4, 8]) {
        const mesh = await measure('mesh', workers);
        assert.ok(
          mesh.bytes < star.bytes / 50,
          `${mesh.bytes} bytes a step; a star with 8 workers: ${star.bytes}`,
        );
        assert.deepEqual(mesh.losses, star.losses);
      }
    },
  );
});
