import assert from 'node:assert/strict';
import { mkdir, truncate, utimes, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { createCurveStore } from '../../storage/run/curve-store.ts';
import type { RunEvent } from '../run-events.ts';
import { createLiveStats } from './live-page.ts';
import { createRunView, type RunView } from './run-view.ts';
import { writtenRun } from './testing.ts';

const everything = async (view: RunView) => {
  await view.refresh();
  return view.all();
};
const started = { term: 1, step: 0, runId: 'gan-1' };

describe('live view of a run', () => {
  test('reads a running run from its files, then sends only updates', async (t) => {
    const run = await writtenRun(t);
    await run.event('coordinator-started', started);
    await run.event('worker-joined', { worker: 'a', host: 'h', device: 'CPU' });
    await run.losses(1, 3);
    await run.grid(2);
    const view = createRunView(run.path);
    const { head, curves, events, grids } = await everything(view);
    assert.deepEqual(
      [head.state, head.runId, head.recipe, head.seed, head.step, head.steps],
      ['training', 'gan-1', 'gan', 7, 3, 100],
    );
    assert.deepEqual(head.workers, [{ name: 'a', host: 'h', device: 'CPU', state: 'joined' }]);
    assert.deepEqual(curves.series, {
      'loss.generator': [0.1, 0.2, 0.3],
      'metrics.realScore': [0.5, 0.5, 0.5],
    });
    assert.deepEqual(
      events.map(({ text }) => text),
      ['Worker a joined: CPU, host h.', 'Coordinator started at step 0.'],
    );
    assert.deepEqual(grids, [2]);

    view.news();
    await view.refresh();
    assert.deepEqual(view.news(), {});
    await run.losses(4, 4);
    await view.refresh();
    const news = view.news();
    assert.deepEqual(Object.keys(news), ['head', 'curves']);
    assert.deepEqual(news.curves, {
      from: 3,
      steps: [4],
      series: { 'loss.generator': [0.4], 'metrics.realScore': [0.5] },
    });
  });

  test('finds the preview grids of 0.1.0 in samples/', async (t) => {
    const run = await writtenRun(t);
    await mkdir(join(run.path, 'samples/step-000007-seed-0.png'), { recursive: true });
    await writeFile(join(run.path, 'samples/step-000004.png'), '');
    await run.grid(2);
    await run.grid(4);
    assert.deepEqual((await everything(createRunView(run.path))).grids, [2, 4]);
  });

  test('offers no preview that a starting coordinator will remove', async (t) => {
    const run = await writtenRun(t);
    const view = createRunView(run.path);
    for (const step of [4, 8]) await run.grid(step);
    await run.event('coordinator-started', { ...started, step: 4 });
    assert.deepEqual((await everything(view)).grids, [4]);
    await run.event('worker-joined', { worker: 'a', host: 'h', device: 'CPU' });
    assert.deepEqual((await everything(view)).grids, [4, 8]);
  });

  test('sends generated texts when there are new ones', async (t) => {
    const run = await writtenRun(t);
    await run.text(50, 'once');
    const view = createRunView(run.path);
    assert.deepEqual((await everything(view)).texts, [50]);
    view.news();
    await run.text(100, 'again');
    await view.refresh();
    assert.deepEqual(view.news(), { texts: [50, 100] });
  });

  test('shows evaluations as separate curves, and reloads them after a resume', async (t) => {
    const run = await writtenRun(t);
    const view = createRunView(run.path);
    await run.losses(1, 1);
    await run.evaluation(50, 'test', { accuracy: 0.9, loss: null });
    await run.evaluation(50, 'train', { accuracy: 1 });
    const series = { 'test accuracy': [0.9], 'test loss': [null], 'train accuracy': [1] };
    assert.deepEqual((await everything(view)).evaluations, { from: 0, steps: [50], series });
    view.news();
    await run.evaluation(100, 'test', { accuracy: 0.95 });
    await view.refresh();
    const next = { 'test accuracy': [0.95], 'test loss': [null], 'train accuracy': [null] };
    assert.deepEqual(view.news(), { evaluations: { from: 1, steps: [100], series: next } });
    await truncate(join(run.path, 'evaluations.jsonl'), 0);
    assert.deepEqual((await everything(view)).evaluations.steps, []);
  });

  test('shows why a run ended until a coordinator starts again', async (t) => {
    const run = await writtenRun(t);
    const view = createRunView(run.path);
    await run.losses(1, 2);
    for (const [outcome, state] of [
      ['completed', 'finished'],
      ['stopped', 'stopped'],
      ['failed', 'failed'],
    ]) {
      await run.event('coordinator-started', started);
      assert.equal((await everything(view)).head.state, 'training');
      await run.event('coordinator-ended', {
        outcome,
        reason: `because ${outcome}`,
        shardsCommitted: { a: 12 },
      });
      const { head } = await everything(view);
      assert.deepEqual([head.state, head.reason], [state, `because ${outcome}`]);
      assert.equal(head.workers[0]?.shards, 12);
    }
  });

  test('does not show a silent run without a coordinator as training', async (t) => {
    const run = await writtenRun(t);
    await run.losses(1, 2);
    const seconds = Date.now() / 1000 - 20;
    await utimes(join(run.path, 'losses.jsonl'), seconds, seconds);
    assert.equal((await everything(createRunView(run.path))).head.state, 'quiet');
  });

  test('resends the curves after a resume truncated the losses', async (t) => {
    const run = await writtenRun(t);
    await run.losses(1, 5);
    const view = createRunView(run.path);
    await everything(view);
    view.news();
    await truncate(join(run.path, 'losses.jsonl'), 0);
    await run.losses(1, 3);
    await view.refresh();
    const { curves, head } = view.news();
    assert.deepEqual(curves?.steps, [1, 2, 3]);
    assert.equal(curves.from, 0);
    assert.equal(head?.step, 3);
  });

  test('renders events as sentences without expanding placeholders in their values', async (t) => {
    const run = await writtenRun(t);
    await run.event('recipe-remark', { reason: 'It draws {worker}' });
    await run.event('worker-left', { worker: '{reason}', reason: 'the connection was lost' });
    await run.event('checkpoint', { path: '/runs/one/checkpoints/step-000250' });
    await run.event('some-later-event');
    assert.deepEqual(
      (await everything(createRunView(run.path))).events.map(({ text }) => text),
      [
        'some-later-event.',
        'Saved checkpoint step-000250.',
        'Worker {reason} is gone: the connection was lost.',
        'It draws {worker}.',
      ],
    );
  });

  test('tolerates corrupt and oversized files', async (t) => {
    const run = await writtenRun(t);
    await writeFile(
      join(run.path, 'losses.jsonl'),
      'not JSON\n[1]\n{"step":"x"}\nnull\n{"step":4,"loss":{"g":1e400}}\n',
    );
    await writeFile(
      join(run.path, 'events.jsonl'),
      `{}\nnull\n{"time":1,"event":2}\n${'x'.repeat(3_000_000)}\n`,
    );
    for (let number = 0; number < 150; number += 1)
      await run.event('worker-failed', { worker: 'w', reason: 'r'.repeat(2000) });
    const { curves, events } = await everything(createRunView(run.path));
    assert.deepEqual(curves, { from: 0, steps: [4], series: { 'loss.g': [null] } });
    assert.equal(events.length, 100);
    assert.ok(events.every(({ text }) => text.length <= 400));
  });

  test('prefers live state over files until the run ends', async (t) => {
    const run = await writtenRun(t);
    const speed = createCurveStore();
    const stats = createLiveStats({ unit: 'images', perSample: 1 }, speed);
    const emit = (event: object): void => stats.onEvent(event as RunEvent);
    const about = { runId: 'gan-1', recipe: 'gan', seed: 7, steps: 100, workersWanted: 2 };
    const head = () => ({
      ...about,
      state: 'training' as const,
      reason: 'why',
      step: 9,
      workers: [],
      ...stats.head(),
    });
    const view = createRunView(run.path, { head, speed });
    for (let rounds = 0; rounds < 2; rounds += 1) {
      const seconds = {
        idle: 1,
        checkpoint: 2,
        data: 4,
        serialise: 8,
        send: 16,
        compute: 0.3,
        wait: 0.1,
        reduce: 0.01,
        apply: 0.02,
      };
      emit({ do: 'time-round', round: { phase: 'g' }, seconds });
    }
    const rate = { imagesPerSecond: 99, remainingSeconds: 5 };
    emit({ do: 'report-step', line: { step: 1, images: 50 }, images: 50, seconds: 0.5, rate });
    const shown = await everything(view);
    assert.deepEqual(
      [shown.head.state, shown.head.step, shown.head.remainingSeconds, shown.head.rate],
      ['training', 9, 5, { perSecond: 99, unit: 'images' }],
    );
    assert.deepEqual(shown.head.phases, [
      {
        phase: 'g',
        seconds: { compute: 0.3, wait: 0.1, send: 28, reduce: 0.01, apply: 0.02, between: 3 },
      },
    ]);
    assert.deepEqual(shown.speed, { from: 0, steps: [1], series: { imagesPerSecond: [99] } });
    await run.event('coordinator-ended', {
      outcome: 'failed',
      reason: 'it diverged',
      shardsCommitted: {},
    });
    assert.deepEqual((await everything(view)).head.reason, 'it diverged');
  });
});
