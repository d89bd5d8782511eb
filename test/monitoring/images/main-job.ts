/**
 * Makes README's two pictures from its own commands on CPUs: the last grid of the run, and the top
 * of the dashboard with what a real Prometheus scraped. `npm run dashboards:images` runs it.
 */
import { copyFile, readdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { defaultRecipes } from '@lockstep/models';
import { root, start, startRun } from '../../support/harness.ts';
import { startPrometheus } from '../../support/prometheus.ts';
import { stepsDone } from '../../support/scenarios.ts';
import { dashboards } from '../sources.ts';
import { viewOf } from '../view.ts';
import { drawRow } from './draw.ts';

const images = join(root, 'docs/images');
/** The picture shows the run shortly before its end, while all workers still train. */
const secondsBeforeEnd = 10;

test("draws the manual's dashboard image of the default GAN", async (t) => {
  const args = ['--recipe', defaultRecipes.mnist, '--workers', '4'];
  const run = await startRun(t, { args, timeoutMs: 1_200_000 });
  const prometheus = await startPrometheus(t, `${await run.metricsUrl()}/sd`);
  for (let worker = 0; worker < 4; worker += 1)
    start(t, 'worker', ['--connect', await run.endpoint()]);
  await stepsDone(run, 1);
  const from = Date.now() / 1000;
  await run.completed();
  const window = { from, to: Date.now() / 1000 - secondsBeforeEnd };
  t.diagnostic(run.output());

  const grids = join(run.directory, 'grids');
  const last = (await readdir(grids)).toSorted().at(-1)!;
  await copyFile(join(grids, last), join(images, 'conv-gan.png'));
  const training = dashboards.find(({ file }) => file === 'training.json')!;
  const views = await viewOf(training, prometheus, window);
  const shown = views
    .slice(0, views.findLastIndex(({ panel }) => panel.title.startsWith('Loss:')) + 1)
    .filter(({ panel }) => panel.type !== 'row');
  const title = 'coordinator --workers 4';
  await writeFile(join(images, 'conv-gan-dashboard.svg'), drawRow(title, shown, window));
});
