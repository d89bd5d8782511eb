/**
 * Opens each dashboard in the Grafana of deploy/compose/monitoring.yaml, which must be up, beside a
 * run of four workers on the default ports. Fails on a panel that is broken or stays empty, and
 * leaves screenshots in runs/grafana. .github/workflows/grafana.yaml runs it.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { startBrowser } from '../support/browser.ts';
import { eventually, root, start, temporaryDirectory } from '../support/harness.ts';
import { recipeFile } from '../support/scenarios.ts';
import { faultsOn } from './grafana-panels.ts';
import { dashboards } from './sources.ts';
import { evaluated, settings, unanswered } from './watched-run.ts';

const grafana = 'http://127.0.0.1:3000';
/** Prometheus has to find the run, and rates need some scrapes. */
const timeoutMs = 4 * 60_000;
/** Grafana draws only the panels that are in view. */
const viewport = { width: 1600, height: 8000 };

test('Grafana shows every panel', async (t) => {
  const files = [
    '--recipe',
    await recipeFile(t, evaluated),
    '--run-dir',
    join(await temporaryDirectory(t), 'run'),
  ];
  const browser = await startBrowser();
  t.after(() => browser.close());
  const early = await browser.newPage();
  await early.goto(grafana);
  const stage = early.locator('[data-testid="data-testid Panel header Stage"]');
  await stage.getByText('No data').waitFor({ timeout: timeoutMs });
  const run = start(t, 'coordinator', [...settings, '--spawn', '--backend', 'jit', ...files]);
  await eventually(run, 'an evaluation', async () => run.output().includes('Evaluation test'));
  await t.test('a dashboard opened before the run starts shows the run', () =>
    stage.getByText('training', { exact: true }).waitFor({ timeout: timeoutMs }),
  );
  for (const { file, uid, panels } of dashboards)
    await t.test(file, async () => {
      const page = await browser.newPage({ viewport });
      const deadline = performance.now() + timeoutMs;
      let faults: string[];
      do {
        await page.goto(`${grafana}/d/${uid}?from=now-5m&to=now&refresh=1h`);
        await sleep(15_000);
        const found = await faultsOn(page, panels);
        faults = found.filter(
          (fault) => !(fault.endsWith(' is empty') && unanswered.test(`${file}: ${fault}`)),
        );
      } while (faults.length > 0 && performance.now() < deadline);
      await page.screenshot({ path: join(root, 'runs/grafana', `${uid}.png`) });
      assert.deepEqual(faults, []);
    });
});
