import assert from 'node:assert/strict';
import {
  existsSync,
  mkdirSync,
  readFileSync,
  readdirSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import type { ErrorCode } from '@lockstep/shared';
import { LockstepError } from '@lockstep/shared';
import { removeUnused } from '../lifecycle/carry-out.ts';
import { openCheckpointStore } from '../checkpoint/store.ts';
import { exampleCheckpoint } from '../checkpoint/testing.ts';
import { holdRenames, scratchDirectory } from '../../../../shared/src/disk/testing.ts';
import { readHistory } from './history.ts';
import { eventLine, maximumEventLength } from './line-files.ts';
import {
  createRunDirectory,
  holdsRun,
  readRunConfig,
  recoverTemporaries,
  resumeRunDirectory,
} from './run-directory.ts';

const now = (): Date => new Date('2026-01-02T03:04:05.678Z');
const isError = (code: ErrorCode, sentence: RegExp) => (error: unknown) =>
  error instanceof LockstepError && error.code === code && sentence.test(error.message);
const linesIn = (path: string): unknown[] =>
  readFileSync(path, 'utf8')
    .trimEnd()
    .split('\n')
    .map((line): unknown => JSON.parse(line));

const resume: typeof resumeRunDirectory = async (path, steps, options) => {
  await recoverTemporaries(path);
  const run = await resumeRunDirectory(path, steps, options);
  await run.rewind();
  return run;
};

describe('a new run directory', () => {
  test('holds every file and folder of a run', async (t) => {
    const path = join(scratchDirectory(t), 'runs', 'one');
    const run = await createRunDirectory(path, { seed: 42 }, { now });
    run.appendLoss({ step: 1, images: 128, loss: { generator: 0.5 } });
    run.appendEvent({ event: 'worker-joined', worker: 'w1', host: 'h', pid: 7 });
    assert.equal(
      await run.writePreview(500, 'png', Buffer.from('png')),
      join(path, 'grids', 'step-000500.png'),
    );
    await run.close();
    assert.deepEqual(readdirSync(path), [
      'checkpoints',
      'config.json',
      'events.jsonl',
      'grids',
      'losses.jsonl',
      'model',
    ]);
    assert.deepEqual(await readRunConfig(path), { seed: 42 });
    assert.equal(
      readFileSync(join(path, 'losses.jsonl'), 'utf8'),
      '{"step":1,"images":128,"loss":{"generator":0.5}}\n',
    );
    assert.deepEqual(linesIn(join(path, 'events.jsonl')), [
      { time: '2026-01-02T03:04:05.678Z', event: 'worker-joined', worker: 'w1', host: 'h', pid: 7 },
    ]);
    assert.deepEqual(readdirSync(join(path, 'grids')), ['step-000500.png']);
    assert.equal(run.checkpointsPath, join(path, 'checkpoints'));
    assert.equal(run.modelPath, join(path, 'model'));
  });

  test('is removed if the run never starts, without touching other files', async (t) => {
    const scratch = scratchDirectory(t);
    const refused = await createRunDirectory(join(scratch, 'runs', 'one'), {});
    await refused.recordStart({});
    await refused.close();
    await removeUnused(refused.path, [], join(scratch, 'runs'));
    assert.deepEqual(readdirSync(scratch), []);

    mkdirSync(join(scratch, 'mine', 'grids'), { recursive: true });
    writeFileSync(join(scratch, 'mine', 'grids', 'cat.png'), '');
    writeFileSync(join(scratch, 'mine', 'tokenizer.json'), '');
    const beside = await createRunDirectory(join(scratch, 'mine'), {});
    await beside.close();
    await removeUnused(beside.path, ['tokenizer.json'], undefined);
    assert.deepEqual(readdirSync(scratch, { recursive: true, encoding: 'utf8' }).toSorted(), [
      'mine',
      join('mine', 'grids'),
      join('mine', 'grids', 'cat.png'),
      join('mine', 'tokenizer.json'),
    ]);
  });

  test('replaces config.json and summary.json atomically', async (t) => {
    const path = scratchDirectory(t);
    const run = await createRunDirectory(path, { steps: 1 });
    await run.writeConfig({ steps: 2 });
    const summary = {
      runId: 'r',
      recipe: 'gan',
      seed: 1,
      steps: 2,
      images: 256,
      seconds: 1.5,
      imagesPerSecond: 170,
      backend: 'wasm',
      workers: 2,
      weightsSha256: {},
    };
    await run.writeSummary(summary);
    assert.deepEqual(await readRunConfig(path), { steps: 2 });
    assert.deepEqual(JSON.parse(readFileSync(join(path, 'summary.json'), 'utf8')), summary);
    await run.close();
  });

  test('is refused if it holds any remains of a run', async (t) => {
    const refused = isError(
      'run-exists',
      /holds a run already\. Add --resume to continue it, or choose another --run-dir\./,
    );
    const path = join(scratchDirectory(t), 'one');
    await (await createRunDirectory(path, {})).close();
    await assert.rejects(createRunDirectory(path, {}), refused);
    for (const name of ['config.json', 'losses.jsonl', 'events.jsonl', 'summary.json']) {
      const other = join(scratchDirectory(t), name);
      mkdirSync(other);
      writeFileSync(join(other, name), '');
      await assert.rejects(createRunDirectory(other, {}), refused, name);
      assert.deepEqual(readdirSync(other), [name]);
    }
    const checkpointed = scratchDirectory(t);
    await (
      await openCheckpointStore(join(checkpointed, 'checkpoints'))
    ).write(exampleCheckpoint(1));
    await assert.rejects(createRunDirectory(checkpointed, {}), refused);
  });

  test('may contain unrelated files, or be left from an interrupted creation', async (t) => {
    const path = scratchDirectory(t);
    writeFileSync(join(path, 'notes.txt'), 'mine');
    writeFileSync(join(path, '.tmp-config.json'), '{');
    for (const name of ['grids', 'checkpoints', 'model']) mkdirSync(join(path, name));
    assert.equal(await holdsRun(path), false);
    await (await createRunDirectory(path, {})).close();
    assert.equal(readFileSync(join(path, 'notes.txt'), 'utf8'), 'mine');
    assert.equal(await holdsRun(path), true);
  });

  test('fails with a disk error if it cannot be created', async (t) => {
    const file = join(scratchDirectory(t), 'file');
    writeFileSync(file, '');
    await assert.rejects(
      createRunDirectory(join(file, 'run'), {}),
      isError('disk', /file.*there is a file where a directory is needed/),
    );
    await assert.rejects(
      createRunDirectory(file, {}),
      isError('disk', /file.*there is a file where a directory is needed/),
    );
  });
});

describe("a run's config.json", () => {
  test('is rejected if missing or not JSON', async (t) => {
    const path = scratchDirectory(t);
    await assert.rejects(
      readRunConfig(path),
      isError('resume-invalid', /holds a part of a run, but no config\.json/),
    );
    writeFileSync(join(path, 'config.json'), '{"a":');
    await assert.rejects(
      readRunConfig(path),
      isError('config-invalid', /config\.json is not valid JSON/),
    );
    truncateSync(join(path, 'config.json'), 2 ** 28 + 1);
    await assert.rejects(readRunConfig(path), isError('config-invalid', /268435457 bytes/));
  });
});

describe('resuming', () => {
  /** A run whose losses.jsonl holds this text. */
  async function runWith(
    t: Parameters<typeof scratchDirectory>[0],
    losses: string,
  ): Promise<string> {
    const path = scratchDirectory(t);
    await (await createRunDirectory(path, {})).close();
    writeFileSync(join(path, 'losses.jsonl'), losses);
    return path;
  }
  const lines = (...steps: number[]): string =>
    steps.map((step) => `{"step":${step},"images":${step * 128}}\n`).join('');

  test('keeps exactly the losses up to the checkpoint, and continues after them', async (t) => {
    for (const [losses, steps, kept] of [
      [lines(1, 2, 3, 4), 2, lines(1, 2)],
      [lines(1, 2), 2, lines(1, 2)],
      [lines(1, 2) + '{"step":3,"ima', 2, lines(1, 2)],
      [`${lines(1, 2)}${'\0'.repeat(100)}`, 2, lines(1, 2)],
      [lines(1, 2), 0, ''],
      ['{"step":1', 0, ''],
      // A file that begins later: earlier lines were lost before.
      [lines(2, 3, 4), 3, lines(2, 3)],
    ] as const) {
      const path = await runWith(t, losses);
      const run = await resume(path, steps, { warn: assert.fail });
      assert.equal(readFileSync(join(path, 'losses.jsonl'), 'utf8'), kept);
      assert.throws(() => run.appendLoss({ step: steps + 2, images: 1 }), /losses of step/);
      run.appendLoss({ step: steps + 1, images: (steps + 1) * 128 });
      await run.flush();
      assert.equal(readFileSync(join(path, 'losses.jsonl'), 'utf8'), kept + lines(steps + 1));
      await run.close();
    }
  });

  test('renames a loss file with a gap, warns, and starts a new one at the checkpoint', async (t) => {
    for (const [losses, sentence] of [
      [
        lines(1, 2),
        /losses\.jsonl ends with step 2, but the checkpoint is of step 3\. It begins again with step 4, and .*kept in/,
      ],
      [lines(1, 3, 4), /goes from step 1 to step 3/],
      [`${lines(1)}{"st\n${lines(3)}`, /is damaged in line 2/],
      [lines(4, 5), /begins with step 4/],
      [lines(1, 2) + lines(3).trimEnd(), /is damaged in line 3/],
      [`${lines(1)}${'\0'.repeat(2_000_000)}`, /is damaged after line 1/],
    ] as const) {
      const path = await runWith(t, losses);
      const aside = join(path, 'losses.before-step-000004.jsonl');
      for (const [round, kept] of [aside, aside.replace('.jsonl', '-2.jsonl')].entries()) {
        const logged: string[] = [];
        if (round > 0) writeFileSync(join(path, 'losses.jsonl'), losses);
        const run = await resume(path, 3, { warn: (text) => logged.push(text) });
        run.appendLoss({ step: 4, images: 4 * 128 });
        await run.close();
        assert.equal(logged.length, 1);
        assert.match(logged[0]!, sentence);
        assert.ok(logged[0]!.includes(kept), logged[0]);
        assert.equal(readFileSync(kept, 'utf8'), losses, 'nothing is lost');
        assert.equal(readFileSync(join(path, 'losses.jsonl'), 'utf8'), lines(4));
      }
    }
  });

  test('reports a missing loss file and keeps no losses', async (t) => {
    for (const losses of ['', undefined]) {
      const path = await runWith(t, '');
      if (losses === undefined) rmSync(join(path, 'losses.jsonl'));
      const logged: string[] = [];
      await (await resume(path, 3, { warn: (text) => logged.push(text) })).close();
      assert.match(
        logged.join(),
        /losses\.jsonl is missing or empty, but the checkpoint is of step 3\. It begins again with step 4; the weights are not affected\.$/,
      );
      assert.deepEqual(readdirSync(path), [
        'checkpoints',
        'config.json',
        'events.jsonl',
        'grids',
        'losses.jsonl',
        'model',
      ]);
    }
  });

  test('makes missing directories, and removes what a killed process left', async (t) => {
    const path = await runWith(t, '');
    writeFileSync(join(path, '.tmp-summary.json'), '{');
    writeFileSync(join(path, 'grids', '.tmp-step-000001.png'), '');
    mkdirSync(join(path, 'model', '.tmp-generator'));
    await (await resume(path, 0, { warn: assert.fail })).close();
    for (const gone of ['.tmp-summary.json', 'grids/.tmp-step-000001.png', 'model/.tmp-generator'])
      assert.equal(existsSync(join(path, gone)), false, gone);
  });
});

describe('coordinator terms', () => {
  test('start at 1 and rise with each start, even after a crash', async (t) => {
    const path = scratchDirectory(t);
    const events = join(path, 'events.jsonl');
    const first = await createRunDirectory(path, {}, { now });
    assert.equal(await first.recordStart({ host: 'h' }), 1);
    assert.deepEqual(linesIn(events), [
      { time: '2026-01-02T03:04:05.678Z', event: 'coordinator-started', term: 1, host: 'h' },
    ]);
    first.appendEvent({ event: 'worker-joined', worker: 'coordinator-started', term: 99 });
    await first.close();
    writeFileSync(
      events,
      `not JSON coordinator-started\n{"event":"coordinator-started","term":"7"}\n{"event":"coordinator-started","epo`,
      {
        flag: 'a',
      },
    );
    const second = await resume(path, 0, { warn: assert.fail });
    assert.equal(await second.recordStart({}), 2);
    assert.equal(await second.recordStart({}), 3);
    await second.close();
    assert.equal((await readHistory(path, 0, {})).events().term, 3);
  });
});

test('workers banned by an audit stay banned for later coordinators of the run', async (t) => {
  const path = scratchDirectory(t);
  const first = await createRunDirectory(path, {}, { now });
  assert.deepEqual(first.wrongWorkers, []);
  first.appendEvent({
    event: 'worker-wrong',
    worker: 'a',
    quarantined: true,
    reason: 'r',
    round: 1,
  });
  first.appendEvent({
    event: 'worker-wrong',
    worker: 'b',
    quarantined: false,
    reason: 'r',
    round: 1,
  });
  first.appendEvent({ event: 'worker-failed', worker: 'c', reason: 'worker-wrong' });
  await first.close();
  const second = await resume(path, 0, { warn: assert.fail });
  assert.deepEqual(second.wrongWorkers, ['a']);
  await second.close();
});

describe('an event line', () => {
  test('is truncated to a size limit, and marked as such', () => {
    const short = eventLine({ event: 'x', text: 'y'.repeat(1000) }, now());
    assert.equal((JSON.parse(short) as { text: string }).text.length, 1000);
    const long = eventLine(
      {
        event: 'x',
        reason: 'y'.repeat(100_000),
        shards: Array.from({ length: 4096 }, (_, index) => index),
      },
      now(),
    );
    assert.ok(long.length <= maximumEventLength);
    assert.deepEqual(JSON.parse(long), {
      time: '2026-01-02T03:04:05.678Z',
      event: 'x',
      reason: `${'y'.repeat(500)}…`,
      shards: Array.from({ length: 50 }, (_, index) => index),
      shortened: true,
    });
    const names = Array.from({ length: 5000 }, (_, index) => [`worker-${index}`, 1]);
    const ended = { event: 'x', step: 7, shardsCommitted: Object.fromEntries(names) };
    assert.match(eventLine(ended, now()), /"step":7,.*"worker-49":1},"shortened":true}$/);
    const wide = eventLine(
      {
        event: 'x',
        ...Object.fromEntries(Array.from({ length: 5000 }, (_, index) => [`field${index}`, 1])),
      },
      now(),
    );
    assert.deepEqual(JSON.parse(wide), {
      time: '2026-01-02T03:04:05.678Z',
      event: 'x',
      shortened: true,
    });
  });
});

test("a resume truncates evaluations.jsonl to its step and counts that step's evaluations", async (t) => {
  const path = scratchDirectory(t);
  const run = await createRunDirectory(path, {}, { evaluates: true });
  const line = (step: number, evaluation: string) => ({
    step,
    evaluation,
    split: 'test',
    samples: 2,
    metrics: { loss: step === 2 ? NaN : 1 },
  });
  for (const step of [1, 2, 3]) run.appendLoss({ step, images: step });
  for (const step of [1, 2, 3])
    for (const name of ['a', 'b']) run.appendEvaluation(line(step, name));
  await run.close();
  const file = join(path, 'evaluations.jsonl');
  const lines = readFileSync(file, 'utf8').split('\n');
  assert.equal(
    lines[2],
    '{"step":2,"evaluation":"a","split":"test","samples":2,"metrics":{"loss":null}}',
  );
  const resumed = await resume(path, 2, { warn: assert.fail });
  assert.equal(resumed.evaluated.length, 2);
  await resumed.close();
  assert.deepEqual(readFileSync(file, 'utf8').split('\n'), [...lines.slice(0, 4), '']);
  // A crash in the middle of a line.
  writeFileSync(file, `${lines.slice(0, 3).join('\n')}\n{"step":2,"eval`);
  const torn = await resume(path, 2, { warn: assert.fail, evaluates: true });
  assert.equal(torn.evaluated.length, 1);
  torn.appendEvaluation(line(2, 'b'));
  await torn.close();
  assert.deepEqual(readFileSync(file, 'utf8').split('\n'), [...lines.slice(0, 4), '']);
});

for (const [code, says] of [
  ['EACCES', /from being renamed.* use another disk/],
  ['ENOSYS', /cannot rename a folder .* --run-dir on another disk/],
] as const)
  test(`createRunDirectory refuses a disk that cannot rename folders (${code})`, async (t) => {
    const path = scratchDirectory(t);
    holdRenames(t, (from) => statSync(from).isDirectory(), code);
    await assert.rejects(createRunDirectory(path, {}), says);
    assert.deepEqual(readdirSync(join(path, 'checkpoints')), []);
  });
