/** README's workers, on the stand-in for GPUs: a real Prometheus answers the panels about GPUs. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { eventually, start, startRun, temporaryDirectory } from '../support/harness.ts';
import { isLong } from '../support/form.ts';
import { gpuUuid } from '../gpu/stand-in/nvidia-smi.ts';
import { standIn, withoutCuda } from '../gpu/stand-in/stand-in.ts';
import { skipWithoutPrometheus, startPrometheus } from '../support/prometheus.ts';
import { shown, substituted } from './sources.ts';

const timeoutMs = 280_000;
const gpus = isLong ? [0, 1, 2, 3] : [2];

test(
  'workers started with only --gpu fill every GPU dashboard panel',
  { skip: withoutCuda || skipWithoutPrometheus },
  async (t) => {
    const machine = await standIn(await temporaryDirectory(t), { gpus: 4 });
    // The short form waits for its other workers, and so takes no processor time between scrapes.
    const flags =
      '--workers 4 --recipe conv-gan --set width=2 depth=0 --batch-size 8 --shards 4 --steps 100000 --quality-images 0 --grid-every 0';
    const run = await startRun(t, {
      args: flags.split(' '),
      timeoutMs,
      environment: { PATH: machine['PATH'] },
    });
    const endpoint = await run.endpoint();
    for (const gpu of gpus)
      start(t, 'worker', ['--gpu', String(gpu), '--connect', endpoint], machine);
    const prometheus = await startPrometheus(t, new URL('/sd', await run.metricsUrl()).href);
    const awaitSeries = (expr: string, count: number): Promise<unknown> =>
      eventually(
        run,
        expr,
        async () => (await prometheus.instant(expr)).length >= count,
        timeoutMs,
      );

    await awaitSeries('lockstep_gpu_info', gpus.length);
    const series = await prometheus.instant('lockstep_gpu_info');
    assert.deepEqual(series.map(({ labels }) => labels['gpu']!).toSorted(), gpus.map(gpuUuid));
    const runId = series[0]!.labels['run_id']!;
    const variables = {
      run: runId,
      shown_run: runId,
      worker: '.*',
      job: 'lockstep',
      __rate_interval: '1m',
    };
    const queries = shown.filter(({ where }) => where.includes('GPU'));
    assert.ok(queries.length >= 8);
    for (const { expr } of queries) await awaitSeries(substituted(expr, variables), 1);
  },
);
