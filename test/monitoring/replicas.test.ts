/**
 * README's main job without GPUs, in both ways: a real Prometheus shows its throughput and both
 * losses.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { eventually, start, startRun } from '../support/harness.ts';
import { eventsNamed } from '../support/scenarios.ts';
import { isLong } from '../support/form.ts';
import { skipWithoutPrometheus, startPrometheus } from '../support/prometheus.ts';
import { fewDigits } from '../support/few-digits.ts';

const timeoutMs = 300_000;
/** `real.test.ts` watches a star too. */
const ways = { mesh: 'replicas', ...(isLong && { auto: 'star' }) };

for (const [topology, way] of Object.entries(ways))
  test(
    `four workers train the GAN on CPUs (${way})`,
    { skip: skipWithoutPrometheus },
    async (t) => {
      const args = [
        '--recipe',
        'gan',
        ...fewDigits,
        '--workers',
        '4',
        '--topology',
        topology,
        '--steps',
        '100000',
      ];
      const run = await startRun(t, { args, timeoutMs });
      const endpoint = await run.endpoint();
      for (const name of ['a', 'b', 'c', 'd'])
        start(t, 'worker', ['--backend', 'jit', '--name', name, '--connect', endpoint]);
      const prometheus = await startPrometheus(t, new URL('/sd', await run.metricsUrl()).href);
      const shows = (query: string, series: number) =>
        eventually(
          run,
          `${query} in Prometheus`,
          async () => (await prometheus.instant(query)).length === series,
          timeoutMs,
        );
      await shows('rate(lockstep_images_total[30s]) > 0', 1);
      await shows('sum(lockstep_workers) == 4', 1);
      await shows('lockstep_loss{phase=~"discriminator|generator"} > 0', 2);
      assert.equal((await eventsNamed(run, 'topology'))[0]!['way'], way);
    },
  );
