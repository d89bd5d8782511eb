/** The jobs that the manual gives for a Prometheus of one's own, each in a real server. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { parse } from 'yaml';
import { root, start, startRun, tinyRecipe } from '../support/harness.ts';
import {
  lastMinutes,
  type Prometheus,
  skipWithoutPrometheus,
  startOwnPrometheus,
} from '../support/prometheus.ts';
import { dashboards, deploy, readYaml, substituted } from './sources.ts';
import { intervalsOf, variablesOf } from './variables.ts';

const manual = readFileSync(join(root, 'docs/guides/monitoring.md'), 'utf8');
const jobs = manual
  .match(/^ {4}scrape_configs:\n(?: {4}.*\n)+/gm)!
  .map((block) => block.replaceAll(/^ {4}/gm, ''));
const training = dashboards.find(({ uid }) => uid === 'lockstep-training')!;

const has = (prometheus: Prometheus, expr: string): Promise<void> =>
  prometheus.until(expr, async () => (await prometheus.instant(expr)).length > 0);

describe("a user's own Prometheus", () => {
  test("the manual's scrape job equals the shipped one, including its interval", () => {
    const { global, scrape_configs } = readYaml(join(deploy, 'prometheus/prometheus.yaml')) as {
      global: { scrape_interval: string };
      scrape_configs: [object];
    };
    assert.deepEqual(parse(jobs[0]!), {
      scrape_configs: [{ ...scrape_configs[0], scrape_interval: global.scrape_interval }],
    });
  });

  test(
    'records a short run to its end, by discovery and as a static target',
    { skip: skipWithoutPrometheus },
    async (t) => {
      const recipe = ['--recipe', tinyRecipe];
      const run = await startRun(t, {
        args: [...recipe, ...'--workers 1 --steps 5 --grid-every 0 --join-timeout 600'.split(' ')],
      });
      const { host } = new URL(await run.metricsUrl());
      assert.match(jobs[1]!, /static_configs/);
      const servers = await Promise.all(
        jobs.map((job) => startOwnPrometheus(t, job.replace('127.0.0.1:9464', host))),
      );
      for (const server of servers) await has(server, 'lockstep_run_stage');
      start(t, 'worker', [...recipe, '--backend', 'jit', '--connect', await run.endpoint()]);
      await run.completed();
      const { expr } = training.panels.find(({ title }) => title === 'Loss: $phase')!.targets![0]!;
      const labels = [];
      for (const server of servers) {
        const completed = 'last_over_time(lockstep_run_outcome{outcome="completed"}[1h]) == 1';
        await has(server, completed);
        labels.push((await server.instant(completed))[0]!.labels);
        await server.until('the losses in their panel', async () => {
          const { values } = await variablesOf(training, server, lastMinutes());
          const asked = substituted(expr, { ...values, ...intervalsOf(undefined) });
          return (await server.range(asked, lastMinutes())).length > 0;
        });
      }
      assert.deepEqual(labels[1], labels[0]);
    },
  );
});
