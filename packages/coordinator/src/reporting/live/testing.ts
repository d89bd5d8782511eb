/** Run directories for tests, written by hand. */
import { appendFile, mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'node:test';

export async function writtenRun(t: TestContext) {
  const path = await mkdtemp(join(tmpdir(), 'lockstep-live-'));
  t.after(() => rm(path, { recursive: true, force: true }));
  await mkdir(join(path, 'grids'));
  await writeFile(
    join(path, 'config.json'),
    JSON.stringify({ recipe: 'gan', seed: 7, steps: 100 }),
  );
  const append = (name: string, value: object) =>
    appendFile(join(path, name), `${JSON.stringify(value)}\n`);
  return {
    path,
    async losses(from: number, to: number): Promise<void> {
      for (let step = from; step <= to; step += 1)
        await append('losses.jsonl', {
          step,
          loss: { generator: step / 10 },
          metrics: { realScore: 0.5 },
        });
    },
    evaluation: (step: number, evaluation: string, metrics: object) =>
      append('evaluations.jsonl', { step, evaluation, split: 'test', samples: 10, metrics }),
    event: (event: string, fields: object = {}) =>
      append('events.jsonl', { time: '2026-01-01T00:00:00.000Z', event, ...fields }),
    async text(step: number, text: string): Promise<void> {
      await mkdir(join(path, 'texts'), { recursive: true });
      await writeFile(join(path, 'texts', `step-${String(step).padStart(6, '0')}.txt`), text);
    },
    grid: (step: number, bytes = `grid ${step}`) =>
      writeFile(join(path, 'grids', `step-${String(step).padStart(6, '0')}.png`), bytes),
  };
}
