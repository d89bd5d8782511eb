/**
 * Who is late again and again, and why, in a run of real processes: one computes longer, another
 * has a slow link.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { errorTable } from '@lockstep/shared';
import {
  endless,
  eventually,
  pauseVariable,
  start,
  startRun,
  tinyRecipe,
  within,
} from '../support/harness.ts';
import { startProxy } from '../support/proxy.ts';
import { stepsDone } from '../support/scenarios.ts';

/** Delay of a slow worker or link: much longer than a busy machine delays anybody. */
const delayMs = 500;

interface RunStatus {
  readonly step: number;
  readonly workers: {
    readonly each: readonly {
      name: string;
      lateSeconds: number | null;
      lateBecause: string | null;
      quarantined: boolean;
    }[];
  };
}

test('a slow worker and a slow link are reported within ten steps, with their causes', async (t) => {
  const shape = ['--shards', '4', '--batch-size', '16', '--grid-every', '0', ...endless];
  const run = await startRun(t, { args: [...shape, '--workers', '4', '--carrier', 'inline'] });
  const endpoint = await run.endpoint();
  const slow = await startProxy(t, endpoint);
  slow.set({ delayMs: delayMs / 2 });
  const join = (name: string, to: string, environment = {}) =>
    start(
      t,
      'worker',
      ['--connect', to, '--name', name, '--backend', 'jit', '--recipe', tinyRecipe],
      environment,
    );
  join('a', endpoint);
  join('computes-long', endpoint, { [pauseVariable]: String(2 * delayMs) });
  join('b', endpoint);
  join('far-away', slow.endpoint);

  const url = await run.metricsUrl();
  const expected = { a: null, b: null, 'computes-long': 'compute', 'far-away': 'link' };
  const statusOf = async (): Promise<RunStatus> =>
    (await (await fetch(`${url}/status`)).json()) as RunStatus;
  const named = await eventually(run, 'the right causes', async () => {
    const status = await statusOf();
    const causes = Object.fromEntries(
      status.workers.each.map(({ name, lateBecause }) => [name, lateBecause]),
    );
    const isRight = Object.entries(expected).every(([name, cause]) => causes[name] === cause);
    assert.ok(
      isRight || status.step < 10,
      `after ${status.step} steps: ${JSON.stringify(status.workers.each)}`,
    );
    return isRight && status;
  });
  const late = named.workers.each.find(({ name }) => name === 'far-away')!.lateSeconds!;
  // It is late compared with the others, which a busy machine delays too.
  assert.ok(late > 0.0005 * delayMs && late < 0.005 * delayMs, `${late} s late`);

  // It stays so, in quarantine too, where whoever is slowest comes first: on a busy machine the
  // other one may never be beaten.
  await stepsDone(run, named.step + 5);
  const quarantined = await eventually(run, 'quarantine', async () => {
    const names = (await statusOf()).workers.each
      .filter((worker) => worker.quarantined)
      .map(({ name }) => name);
    return names.length > 0 && names;
  });
  for (const name of quarantined)
    assert.notEqual(expected[name as keyof typeof expected], null, `${name} is in quarantine`);
  await within(
    run,
    'the live page to say so',
    noted(url, [
      /"In quarantine\. \d+ ms late: /,
      /ms late: it computes longer"/,
      /ms late: its messages take longer"/,
    ]),
  );
  const text = await (await fetch(`${url}/metrics`)).text();
  const value = (series: string): number =>
    Number(
      text
        .split('\n')
        .find((line) => line.startsWith(`${series} `))!
        .slice(series.length + 1),
    );
  for (const [worker, because] of Object.entries(expected)) {
    for (const cause of ['compute', 'link'])
      assert.equal(
        value(`lockstep_worker_straggler{worker="${worker}",cause="${cause}"}`),
        because === cause ? 1 : 0,
        worker,
      );
  }
  const share = (worker: string, part: string): number =>
    value(`lockstep_worker_time_seconds_total{worker="${worker}",part="${part}"}`);
  assert.ok(share('far-away', 'link') > share('far-away', 'compute'));
  assert.ok(share('computes-long', 'compute') > share('computes-long', 'link'));

  // On a machine that is busy with other things a worker may be told of more than once, but nobody
  // else, and with no other cause.
  const logged =
    /Worker (?:computes-long is a straggler: .* because it computes longer|far-away is a straggler: .* because its messages take longer)/;
  const lines = await eventually(run, 'a line about each', () => {
    const all = run
      .output()
      .split('\n')
      .filter((line) => line.includes('is a straggler: its results'));
    return (
      ['computes-long', 'far-away'].every((name) =>
        all.some((line) => line.includes(`Worker ${name} `)),
      ) && all
    );
  });
  for (const line of lines) assert.match(line, logged);
  run.child.kill('SIGTERM');
  assert.equal((await within(run, 'its end', run.exited)).code, errorTable.stopped.exitCode);
});

/** Reads the live page's events until all of these patterns have appeared. */
async function noted(url: string, patterns: readonly RegExp[]): Promise<void> {
  const { body } = await fetch(`${url}/events`);
  let text = '';
  for await (const chunk of body!) {
    text += Buffer.from(chunk as Uint8Array).toString();
    if (patterns.every((pattern) => pattern.test(text))) return;
  }
  assert.fail('the page was told no more');
}
