import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { describe, test } from 'node:test';
import { carrierNames, handshakeRefusals, protocolVersion } from '@lockstep/shared';
import { register } from 'prom-client';
import { dropReasons, leaveReasons, refusalCodes } from '../../training/core/reports.ts';
import type { RunEvent } from '../run-events.ts';
import { createMetrics, type Metrics } from './metrics.ts';
import { directions, type PhasePart, phaseParts } from './table.ts';
import { metricTable } from './table.ts';

const recipe = {
  name: 'gan',
  networks: ['generator', 'discriminator'],
  phases: ['discriminator', 'generator'],
};
const clock = { nowMs: 0 };
const create = (options: { processMetrics: boolean } = { processMetrics: false }): Metrics =>
  createMetrics({
    recipe,
    runId: 'run-1',
    version: '0.1.0',
    seed: 7,
    nowMs: () => clock.nowMs,
    ...options,
  });
const emit = (metrics: Metrics, event: object): void => metrics.onEvent(event as RunEvent);
const join = (metrics: Metrics, worker: string, host = 'host'): void =>
  emit(metrics, {
    do: 'record',
    entry: { event: 'worker-joined', worker, host, backend: 'wasm', device: 'cpu', carrier: 'shm' },
  });
const leave = (metrics: Metrics, worker: string): void =>
  emit(metrics, { do: 'record', entry: { event: 'worker-left', worker, cause: 'timeout' } });
const commit = (metrics: Metrics, round: object): void =>
  emit(metrics, { do: 'time-round', round, seconds });
const completeStep = (metrics: Metrics, step: number): void =>
  emit(metrics, {
    do: 'report-step',
    line: { step },
    images: 128,
    seconds: 0.47,
    rate: { remainingSeconds: 42 },
  });
/** Workers that are computing, and others that have no shard. */
const changeState = (metrics: Metrics, computing: number, others: number): void => {
  const workers = Array.from({ length: computing + others }, (_, peer) => {
    const work = peer < computing ? { shards: [peer] } : undefined;
    return [String(peer), { peer: String(peer), isReady: true, work }] as const;
  });
  const plan = { run: { shardCount: computing } };
  emit(metrics, {
    do: 'change-state',
    state: { stage: 'training', plan, workers: new Map(workers) },
  });
};
const seconds = Object.fromEntries(
  phaseParts.map((part, index) => [part, (index + 1) / 100]),
) as Record<PhasePart, number>;

/** Every sample of a scrape: 'name{labels}' to its value, as text. */
async function scrape({ registry }: Metrics): Promise<Map<string, string>> {
  const lines = (await registry.metrics())
    .split('\n')
    .filter((line) => line !== '' && !line.startsWith('#'));
  return new Map(
    lines.map((line) => [
      line.slice(0, line.lastIndexOf(' ')),
      line.slice(line.lastIndexOf(' ') + 1),
    ]),
  );
}

/** Something of everything. */
function use(metrics: Metrics): void {
  metrics.planned({ term: 2, totalSteps: 1000, workersWanted: 4 }, 500);
  metrics.runsOn('wasm');
  const network = (name: string, gradientNorm = 3, updateNorm: number | undefined = 0.01) => ({
    name,
    gradientNorm,
    updateNorm,
  });
  const discriminator = [{ ...network('discriminator'), learningRate: 0.002 }];
  commit(metrics, {
    phase: 'discriminator',
    networks: discriminator,
    loss: 0.7,
    metrics: { accuracy: 0.5 },
  });
  commit(metrics, {
    metrics: {},
    phase: 'generator',
    networks: [network('generator', 2)],
    loss: 1.5,
  });
  const several = [network('generator', 3, undefined), network('encoder', 4)];
  commit(metrics, { metrics: {}, phase: 'encoder', networks: several, loss: 2.5 });
  emit(metrics, { do: 'count-nonfinite', cursor: { phase: 1 } });
  completeStep(metrics, 501);
  changeState(metrics, 3, 1);
  join(metrics, 'a');
  metrics.workerAnswered('a', { answer: 0.25, compute: 0.2 });
  metrics.workerTook('a', { compute: 0.2, link: 0.05, waiting: 0.1 });
  metrics.workerStands('a', { lateSeconds: 0.04, cause: 'link' });
  emit(metrics, { do: 'refuse', code: 'recipe-mismatch' });
  leave(metrics, 'b');
  emit(metrics, { do: 'count-reassigned', shards: 2 });
  emit(metrics, { do: 'count-dropped', reason: 'other-round' });
  for (const bytes of [1000, 24])
    emit(metrics, { do: 'move-bytes', carrier: 'inline', direction: 'sent', bytes });
  emit(metrics, {
    do: 'written-checkpoint',
    path: 'checkpoints/step-000501',
    seconds: 0.3,
    bytes: 4096,
  });
  metrics.instruments.checkpointFailures.inc({});
}

const hasPromtool = spawnSync('promtool', ['--version']).error === undefined;

describe('coordinator metrics', () => {
  test('export counters and histograms as 0 from the start, but not gauges', async () => {
    const samples = await scrape(create());
    const zeros = [
      'lockstep_images_total',
      'lockstep_steps_total',
      'lockstep_step_duration_seconds_count',
      'lockstep_worker_joins_total',
      'lockstep_worker_quarantines_total',
      'lockstep_shards_reassigned_total',
      'lockstep_shards_copied_total',
      'lockstep_shards_audited_total',
      'lockstep_audit_differences_total',
      'lockstep_workers_wrong_total',
      'lockstep_checkpoint_duration_seconds_count',
      'lockstep_checkpoint_failures_total',
      ...recipe.phases.flatMap((phase) =>
        phaseParts.map(
          (part) => `lockstep_phase_time_seconds_total{phase="${phase}",part="${part}"}`,
        ),
      ),
      ...recipe.phases.map((phase) => `lockstep_nonfinite_rounds_total{phase="${phase}"}`),
      ...refusalCodes.map((code) => `lockstep_worker_refusals_total{code="${code}"}`),
      ...handshakeRefusals.map((reason) => `lockstep_handshake_refusals_total{reason="${reason}"}`),
      ...leaveReasons.map((reason) => `lockstep_worker_leaves_total{reason="${reason}"}`),
      ...directions.map((direction) => `lockstep_damaged_messages_total{direction="${direction}"}`),
      ...dropReasons.map((reason) => `lockstep_results_dropped_total{reason="${reason}"}`),
      ...carrierNames.flatMap((carrier) =>
        directions.map(
          (direction) =>
            `lockstep_transferred_bytes_total{carrier="${carrier}",direction="${direction}"}`,
        ),
      ),
    ];
    for (const series of zeros) assert.equal(samples.get(series), '0', series);
    const gauges = Object.values(metricTable).filter(
      ({ type, name }) => type === 'gauge' && !name.endsWith('_info'),
    );
    assert.ok(gauges.length > 10);
    for (const { name } of gauges)
      assert.deepEqual(
        [...samples.keys()].filter((series) => series === name || series.startsWith(`${name}{`)),
        [],
      );
    assert.equal(
      samples.get(`lockstep_build_info{version="0.1.0",protocol="${protocolVersion}"}`),
      '1',
    );
    assert.equal(
      samples.get('lockstep_run_info{run_id="run-1",recipe="gan",seed="7",backend=""}'),
      '1',
    );
  });

  test('each event updates its metric', async (t) => {
    t.mock.method(Date, 'now', () => 1_800_000_000_000);
    const metrics = create();
    use(metrics);
    const samples = await scrape(metrics);
    const expected: Record<string, string> = {
      'lockstep_run_info{run_id="run-1",recipe="gan",seed="7",backend="wasm"}': '1',
      lockstep_coordinator_term: '2',
      lockstep_run_step: '501',
      lockstep_run_planned_steps: '1000',
      lockstep_workers_wanted: '4',
      lockstep_steps_total: '1',
      lockstep_images_total: '128',
      'lockstep_run_stage{stage="training"}': '1',
      lockstep_run_remaining_seconds: '42',
      'lockstep_loss{phase="discriminator",network="discriminator"}': '0.7',
      'lockstep_loss{phase="generator",network="generator"}': '1.5',
      'lockstep_loss{phase="encoder",network="generator"}': '2.5',
      'lockstep_loss{phase="encoder",network="encoder"}': '2.5',
      'lockstep_learning_rate{network="discriminator"}': '0.002',
      'lockstep_gradient_norm{phase="encoder",network="generator"}': '3',
      'lockstep_gradient_norm{phase="encoder",network="encoder"}': '4',
      'lockstep_gradient_norm{phase="generator",network="generator"}': '2',
      'lockstep_update_norm{phase="generator",network="generator"}': '0.01',
      'lockstep_nonfinite_rounds_total{phase="generator"}': '1',
      'lockstep_recipe_metric{phase="discriminator",name="accuracy"}': '0.5',
      lockstep_step_duration_seconds_sum: '0.47',
      ...Object.fromEntries(
        phaseParts.map((part) => [
          `lockstep_phase_time_seconds_total{phase="generator",part="${part}"}`,
          String(seconds[part]),
        ]),
      ),
      'lockstep_workers{state="computing"}': '3',
      'lockstep_workers{state="ready"}': '0',
      lockstep_worker_joins_total: '1',
      'lockstep_worker_leaves_total{reason="timeout"}': '1',
      'lockstep_worker_refusals_total{code="recipe-mismatch"}': '1',
      'lockstep_worker_info{worker="a",name="a",host="host",backend="wasm",device="cpu",carrier="shm"}':
        '1',
      'lockstep_worker_compute_seconds_sum{worker="a"}': '0.2',
      'lockstep_worker_answer_seconds_sum{worker="a"}': '0.25',
      'lockstep_worker_time_seconds_total{worker="a",part="link"}': '0.05',
      'lockstep_worker_late_seconds{worker="a"}': '0.04',
      'lockstep_worker_straggler{worker="a",cause="link"}': '1',
      'lockstep_worker_straggler{worker="a",cause="compute"}': '0',
      lockstep_shards_reassigned_total: '2',
      'lockstep_results_dropped_total{reason="other-round"}': '1',
      'lockstep_transferred_bytes_total{carrier="inline",direction="sent"}': '1024',
      'lockstep_transferred_bytes_total{carrier="shm",direction="sent"}': '0',
      lockstep_checkpoint_duration_seconds_sum: '0.3',
      lockstep_checkpoint_last_success_timestamp_seconds: '1800000000',
      lockstep_checkpoint_size_bytes: '4096',
      lockstep_checkpoint_failures_total: '1',
    };
    for (const [series, value] of Object.entries(expected))
      assert.equal(samples.get(series), value, series);
    assert.equal(
      [...samples.keys()].filter((series) => series.startsWith('lockstep_run_info')).length,
      1,
      'one run, one series',
    );
    changeState(metrics, 0, 1);
    assert.equal((await scrape(metrics)).get('lockstep_workers{state="computing"}'), '0');
  });

  test("a worker's series start when it joins and expire a minute after it leaves", async () => {
    const metrics = create();
    const about = async (label: string): Promise<string[]> =>
      [...(await scrape(metrics)).keys()].filter((name) => name.includes(label));
    const series = 'lockstep_worker_compute_seconds_count{worker="a"}';
    assert.equal((await scrape(metrics)).get(series), undefined);
    join(metrics, 'a');
    assert.equal((await scrape(metrics)).get(series), '0');
    metrics.workerAnswered('a', { answer: 1, compute: 1 });
    metrics.workerTook('a', { compute: 1, link: 0, waiting: 0 });
    metrics.workerStands('a', { lateSeconds: 1, cause: 'compute' });
    const whole = await about('worker="a"');
    leave(metrics, 'a');
    assert.deepEqual(
      await about('lockstep_worker_straggler'),
      [],
      'who is gone keeps nobody waiting',
    );
    join(metrics, 'a', 'elsewhere');
    assert.equal((await scrape(metrics)).get(series), '1', 'joining again keeps what was counted');
    assert.equal((await about('lockstep_worker_info{')).length, 1);
    leave(metrics, 'a');
    leave(metrics, 'never seen');
    clock.nowMs += 59_000;
    assert.ok((await about('worker="a"')).length > 30);
    clock.nowMs += 1_000;
    assert.deepEqual(await about('worker="a"'), []);
    assert.ok(whole.length > 30 && whole.length <= 150, `${whole.length} series a worker`);
  });

  test('ignore a negative duration for a part of a round', async () => {
    const metrics = create();
    const round = { phase: 'generator', networks: [], loss: 0, metrics: {} };
    emit(metrics, { do: 'time-round', round, seconds: { ...seconds, idle: -0.001 } });
    assert.equal(
      (await scrape(metrics)).get(
        'lockstep_phase_time_seconds_total{phase="generator",part="idle"}',
      ),
      '0',
    );
  });

  test('bound the number of worker names and recipe metrics', async () => {
    const metrics = create();
    const round = {
      phase: 'generator',
      networks: [{ name: 'generator', gradientNorm: 0, updateNorm: 0 }],
      loss: 0,
    };
    for (let n = 0; n < 1000; n += 1) {
      join(metrics, `worker-${n}`);
      metrics.workerAnswered(`worker-${n}`, { answer: 0.2, compute: 0.1 });
      metrics.workerTook(`worker-${n}`, { compute: 0.1, link: 0.1, waiting: 0 });
      metrics.workerStands(`worker-${n}`, { lateSeconds: 0, cause: undefined });
    }
    const stats = (count: number) =>
      Object.fromEntries(Array.from({ length: count }, (_, index) => [`m${index}`, index]));
    commit(metrics, { ...round, metrics: stats(1000) });
    const samples = await scrape(metrics);
    const count = (prefix: string): number =>
      [...samples.keys()].filter((name) => name.startsWith(prefix)).length;
    assert.equal(count('lockstep_worker_compute_seconds_count'), 257);
    assert.equal(samples.get('lockstep_worker_compute_seconds_count{worker="other"}'), '744');
    assert.equal(count('lockstep_worker_info{'), 256);
    assert.equal(count('lockstep_worker_late_seconds{'), 256);
    assert.equal(count('lockstep_recipe_metric{'), 32);
    emit(metrics, { do: 'complete-evaluation', line: { evaluation: 'test', metrics: stats(40) } });
    const evaluated = [...(await scrape(metrics))].filter(([series]) =>
      series.startsWith('lockstep_evaluation_metric{'),
    );
    assert.equal(evaluated.length, 32);
    assert.deepEqual(evaluated[3], [
      'lockstep_evaluation_metric{evaluation="test",name="m3"}',
      '3',
    ]);
    const withoutUpdate = [{ name: 'generator', gradientNorm: 0, updateNorm: undefined }];
    commit(metrics, { ...round, networks: withoutUpdate, metrics: { m3: -1 } });
    assert.equal(
      (await scrape(metrics)).get('lockstep_recipe_metric{phase="generator",name="m3"}'),
      '-1',
      'those that are known go on',
    );
    assert.equal(
      (await scrape(metrics)).get('lockstep_update_norm{phase="generator",network="generator"}'),
      '0',
      'the last there was',
    );
  });

  test('two runs in one process use separate, non-global registries', async () => {
    const first = create();
    const second = create();
    completeStep(first, 1);
    assert.equal((await scrape(second)).get('lockstep_steps_total'), '0');
    assert.deepEqual(register.getMetricsAsArray(), []);
  });

  test('include process metrics, without gauges named _total', async () => {
    const text = await create({ processMetrics: true }).registry.metrics();
    assert.match(text, /^process_resident_memory_bytes \d+/m);
    assert.match(text, /^nodejs_active_resources\{/m);
    const gauges = [...text.matchAll(/^# TYPE (\S+) gauge$/gm)].map(([, name]) => name ?? '');
    assert.ok(gauges.length > 10);
    assert.deepEqual(
      gauges.filter((name) => name.endsWith('_total')),
      [],
    );
    for (const { name } of Object.values(metricTable))
      assert.match(text, new RegExp(`^# TYPE ${name} `, 'm'));
  });
  test(
    'pass promtool check metrics',
    {
      skip:
        hasPromtool || process.env['LOCKSTEP_REQUIRE_PROMTOOL'] === '1'
          ? false
          : 'promtool is not on PATH (Debian: prometheus)',
    },
    async () => {
      const fresh = create({ processMetrics: true });
      const used = create({ processMetrics: true });
      use(used);
      join(used, 'a "quoted" \\ name\nin two lines');
      const networks = [{ name: 'generator', gradientNorm: Infinity, updateNorm: undefined }];
      commit(used, { phase: 'generator', networks, loss: NaN, metrics: {} });
      for (const metrics of [fresh, used]) {
        const { status, stdout, stderr } = spawnSync('promtool', ['check', 'metrics'], {
          input: await metrics.registry.metrics(),
          encoding: 'utf8',
        });
        assert.deepEqual({ status, logged: stdout + stderr }, { status: 0, logged: '' });
      }
    },
  );
});
