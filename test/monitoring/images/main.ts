/**
 * Draws every row of the dashboards into docs/images, with data that a real Prometheus scraped from
 * a real run: `npm run dashboards:images`. In the run, one of four workers is slow for a while
 * (it is stopped four fifths of the time) and another is killed. Texts and colours are Grafana's,
 * so it needs `npm run setup:grafana`.
 */
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { eventually, root, type Run, startRun } from '../../support/harness.ts';
import { eventsNamed, status, stepsDone } from '../../support/scenarios.ts';
import { type Prometheus, startPrometheus, type Window } from '../../support/prometheus.ts';
import { type Dashboard, dashboards } from '../sources.ts';
import { type PanelView, viewOf } from '../view.ts';
import { drawRow } from './draw.ts';

/**
 * Steps at which a worker becomes slow and recovers, another is killed, and the run ends: fixed, so
 * that the images of two machines look alike.
 */
const slowFrom = 300;
const slowTo = 650;
const killAt = 900;
const end = 1200;

test("draws the manual's images of all dashboards", async (t) => {
  const settings = [
    '--recipe',
    'gan',
    '--steps',
    '5000',
    '--checkpoint-every',
    '50',
    '--grid-every',
    '0',
    '--batch-size',
    '32',
  ];
  const run = await startRun(t, {
    args: [...settings, '--workers', '4', '--spawn', '--backend', 'jit'],
    timeoutMs: 600_000,
  });
  const prometheus = await startPrometheus(t, `${await run.metricsUrl()}/sd`);
  await stepsDone(run, 1);
  await prometheus.until(
    'scrapes of all workers',
    async () => (await prometheus.instant('lockstep_connected')).length === 4,
  );
  const from = Date.now() / 1000;
  const joined = await eventsNamed(run, 'worker-joined');
  const { step } = await status(run);
  await reached(run, step + slowFrom);
  await slowed(joined[1]!['pid'] as number, reached(run, step + slowTo));
  await reached(run, step + killAt);
  process.kill(joined[2]!['pid'] as number, 'SIGKILL');
  await reached(run, step + end);
  const window = { from, to: Date.now() / 1000 };
  for (const dashboard of dashboards) await drawDashboard(dashboard, prometheus, window);
});

async function reached(run: Run, step: number): Promise<void> {
  // Waits have a bound that is meant for tests; this takes minutes, so it waits for each step anew.
  for (let last = 0; last < step; last = (await status(run)).step) {
    await eventually(run, `step ${last + 1}`, async () => (await status(run)).step > last);
  }
}

async function slowed(pid: number, until: Promise<void>): Promise<void> {
  const waiting = { over: false };
  void until.finally(() => (waiting.over = true));
  const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));
  // Short pauses slow every round. Long ones would miss most rounds, and so the median.
  while (!waiting.over) {
    process.kill(pid, 'SIGSTOP');
    await pause(24);
    process.kill(pid, 'SIGCONT');
    await pause(6);
  }
  await until;
}

async function drawDashboard(
  dashboard: Dashboard,
  prometheus: Prometheus,
  window: Window,
): Promise<void> {
  const rows: { readonly title: string; readonly views: PanelView[] }[] = [];
  for (const view of await viewOf(dashboard, prometheus, window)) {
    if (view.panel.type === 'row') rows.push({ title: view.panel.title, views: [] });
    else rows.at(-1)?.views.push(view);
  }
  for (const { title, views } of rows) {
    const name = `${dashboard.file.replace('.json', '')}-${title
      .toLowerCase()
      .replace(/[^a-z]+/g, '-')
      .replace(/-$/, '')}`;
    const path = join(root, 'docs/images', `dashboard-${name}.svg`);
    await rm(path, { force: true });
    await writeFile(path, drawRow(title, views, window));
  }
}
