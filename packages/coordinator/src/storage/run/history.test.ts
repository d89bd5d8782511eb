import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { appendFile, mkdir, readFile, truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import fc from 'fast-check';
import { scratchDirectory } from '../../../../shared/src/disk/testing.ts';
import { openRunFiles } from '../../reporting/live/run-files.ts';
import { courseOf } from '../../session/callbacks/overfitting.ts';
import { stepName } from '../checkpoint/name.ts';
import { findBestCheckpoints } from './best-checkpoints.ts';
import { createBest } from './best.ts';
import { condenseEvaluations } from './condense.ts';
import { readSavedHistory } from './history-file.ts';
import { readHistory } from './history.ts';
import { readLastLoss, readLosses } from './line-files.ts';
import { reviewRun } from './review-run.ts';
import { resumeRunDirectory } from './run-directory.ts';

const options = { totalSteps: 1e6 };
const asLines = (count: number, lineOf: (index: number) => object): string =>
  Array.from({ length: count }, (_, index) => `${JSON.stringify(lineOf(index + 1))}\n`).join('');
const scores = (step: number) => ({
  step,
  evaluation: 'quality',
  split: 'train',
  samples: 64,
  metrics: { fid: 3 + Math.sin(step), coverage: 0.9 },
});

/** The files of a run of an earlier release, with a checkpoint's folder for the last step. */
async function storedRun(t: TestContext, steps: number): Promise<string> {
  const path = scratchDirectory(t);
  await mkdir(join(path, 'checkpoints', stepName(steps)), { recursive: true });
  const time = '2026-01-01T00:00:00.000Z';
  const files = {
    'config.json': JSON.stringify({ steps: options.totalSteps, qualityImages: 64 }),
    'losses.jsonl': asLines(steps, (step) => ({
      step,
      loss: { net: 1 / step },
      padding: 'x'.repeat(300),
    })),
    'evaluations.jsonl': asLines(steps / 10, (index) => scores(10 * index)),
    'events.jsonl':
      asLines(1, () => ({ time, event: 'coordinator-started', term: 4, runId: 'mine' })) +
      asLines(steps / 10, (index) => ({ time, event: 'checkpoint', path: stepName(10 * index) })),
  };
  for (const [name, text] of Object.entries(files)) await writeFile(join(path, name), text);
  return path;
}

async function saveHistory(path: string, step: number): Promise<void> {
  await mkdir(join(path, 'checkpoints', stepName(step)), { recursive: true });
  const history = await readHistory(path, step, options);
  await writeFile(join(path, 'checkpoints', stepName(step), 'history.json'), history.encode());
}

const bytesRead = (): number =>
  Number(/rchar: (\d+)/.exec(readFileSync('/proc/self/io', 'utf8'))![1]);

describe('run history', () => {
  test(
    'a long run is indexed by its resume alone, and then read in a few kilobytes',
    { skip: !existsSync('/proc/self/io') && 'needs Linux' },
    async (t) => {
      const steps = 30_000;
      const path = await storedRun(t, steps);
      const said: string[] = [];
      await reviewRun(path, steps, (sentence) => said.push(sentence));
      assert.match(said.join(), /^Indexing losses\.jsonl: \d+ % of 11 MB\.$/);
      assert.equal(await readSavedHistory(path), undefined);
      await (await resumeRunDirectory(path, steps, options)).close();
      const readers = {
        resume: async () => {
          const run = await resumeRunDirectory(path, steps, { ...options, warn: assert.fail });
          await run.rewind();
          assert.deepEqual([run.term(), run.evaluated.length], [4, 1]);
          await run.close();
        },
        sample: () => reviewRun(path, steps, assert.fail),
        page: async () => {
          const files = await openRunFiles(path);
          const { head } = (await files.refresh())!;
          assert.deepEqual([head.step, head.runId], [steps, 'mine']);
          assert.deepEqual(
            [files.curves.all().steps[0], files.curves.all().steps.at(-1)],
            [32, steps],
          );
        },
      };
      for (const [name, read] of Object.entries(readers)) {
        const before = bytesRead();
        await read();
        assert.ok(bytesRead() - before < 400_000, `${name} has read ${bytesRead() - before} bytes`);
      }
    },
  );

  test('is the same when read from a checkpoint as from the beginning', async (t) => {
    const path = await storedRun(t, 3000);
    await mkdir(join(path, 'checkpoints', stepName(1230)));
    const read = async () => {
      const history = await readHistory(path, 3000, options);
      return JSON.stringify([history.past(), history.events(), history.lossBytes()]);
    };
    const whole: unknown = JSON.parse(await read());
    await saveHistory(path, 1230);
    const [past, events, bytes] = JSON.parse(await read()) as [object, object, number];
    assert.deepEqual(
      [past, { ...events, bookmark: 0 }, bytes],
      (whole as object[]).map((each, at) => (at === 1 ? { ...each, bookmark: 0 } : each)),
    );
  });

  test('ignores a damaged history.json, and lines that were replaced', async (t) => {
    const path = await storedRun(t, 100);
    await saveHistory(path, 100);
    const firstLoss = async () =>
      (await readHistory(path, 100, options)).past().lossState.firstLosses[0]![1];
    await writeFile(
      join(path, 'losses.jsonl'),
      asLines(2000, (step) => ({ step, loss: { net: 7 } })),
    );
    assert.equal(await firstLoss(), 7);
    await saveHistory(path, 100);
    const file = join(path, 'checkpoints/step-000100/history.json');
    await writeFile(file, (await readFile(file, 'utf8')).replace('["net",7]', '["net",8]'));
    assert.equal(await firstLoss(), 7);
  });

  test('keeps scores and coordinator term when the log files lose their tails', async (t) => {
    const path = await storedRun(t, 100);
    await saveHistory(path, 100);
    const { evaluations } = (await readHistory(path, 100, options)).past();
    for (const name of ['losses', 'evaluations', 'events'])
      await truncate(join(path, `${name}.jsonl`));
    const warnings: string[] = [];
    const run = await resumeRunDirectory(path, 100, {
      ...options,
      warn: (each) => warnings.push(each),
    });
    await run.rewind();
    assert.deepEqual(
      [run.history.past().evaluations, run.term(), warnings.length],
      [evaluations, 4, 1],
    );
    run.appendLoss({ step: 101, images: 0 });
    await run.close();
    await run.history.follow(101);
    assert.equal(run.history.lossBytes(), '{"step":101,"images":0}\n'.length);
  });

  test('finds any step in losses.jsonl, and the last complete one', async (t) => {
    const path = await storedRun(t, 3000);
    await appendFile(join(path, 'losses.jsonl'), '{"step":3001,"lo');
    for (const first of [1, 1499, 2999]) {
      const steps: number[] = [];
      for await (const { step } of readLosses(path, first, first + 1)) steps.push(step);
      assert.deepEqual(steps, [first, first + 1]);
    }
    assert.equal((await readLastLoss(path))!.step, 3000);
  });
});

describe('condenseEvaluations', () => {
  test('keeps the best checkpoints, early stopping and the overfitting verdict', () => {
    const value = fc.oneof(
      { weight: 9, arbitrary: fc.integer({ min: 0, max: 20 }) },
      fc.constant(NaN),
    );
    const evaluation = fc.tuple(
      value,
      fc.constantFrom(8, 8, 8, 16),
      fc.integer({ min: 0, max: 5 }),
    );
    const property = fc.property(
      fc.array(evaluation, { minLength: 1, maxLength: 60, size: 'max' }),
      fc.integer({ min: 1, max: 20 }),
      (drawn, patience) => {
        const lines = drawn.map(([loss, samples], step) => ({
          step,
          evaluation: 'test',
          split: 'test' as const,
          samples,
          metrics: { loss },
        }));
        const last = lines.length - 1;
        const names = lines
          .filter(({ step }) => drawn[step]![2] === 0 || step === last)
          .map(({ step }) => stepName(step));
        const half = lines.length >> 1;
        const condensed = condenseEvaluations(
          [...condenseEvaluations(lines.slice(0, half), names), ...lines.slice(half)],
          names,
        );
        const verdicts = (list: typeof condensed) => {
          const log = { info() {}, warn() {} };
          const best = createBest(
            {
              metric: 'loss:min',
              patience,
              totalSteps: 99,
              lastEvaluation: 'test',
              log,
            },
            list,
          );
          return [
            best.found(),
            best.endedWith(last),
            findBestCheckpoints({ best }, names),
            courseOf(list),
          ];
        };
        assert.deepEqual(verdicts(condensed), verdicts(lines));
      },
    );
    fc.assert(property, { seed: Number(process.env['LOCKSTEP_FUZZ_SEED'] ?? 1), numRuns: 200 });
  });
});
