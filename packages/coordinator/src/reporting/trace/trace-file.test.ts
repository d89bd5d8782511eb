import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { type Clock, type Logger, printed, systemClock } from '@lockstep/shared';
import { scratchDirectory } from '../../../../shared/src/disk/testing.ts';
import { createTraceFile } from './trace-file.ts';

describe('trace file', () => {
  test('stops at its size limit, and notes that once in the log and the file', async (t) => {
    const path = join(scratchDirectory(t), 'trace.json');
    const logged: string[] = [];
    const log: Logger = {
      debug: assert.fail,
      info: assert.fail,
      error: assert.fail,
      warn: (sentence) => logged.push(printed(sentence)),
    };
    const file = createTraceFile(path, { clock: systemClock, log, maximumEvents: 20 });
    for (let ms = 0; ms < 100; ms += 1)
      file.span({ process: 1, thread: 1 }, `span ${ms}`, ms, ms + 1, { ms });
    await file.close();
    const content = readFileSync(path, 'utf8');
    const names = (JSON.parse(content) as { name: string }[]).map(({ name }) => name);
    assert.deepEqual(names, [
      'trace-started',
      ...Array.from({ length: 20 }, (_, index) => `span ${index}`),
      'trace-full',
    ]);
    assert.equal(logged.length, 1);
    assert.match(logged[0]!, /full \(20 events\)/);
  });

  test('is written in batches while the run goes on', async (t) => {
    const path = join(scratchDirectory(t), 'trace.json');
    const log: Logger = {
      debug: assert.fail,
      info: assert.fail,
      error: assert.fail,
      warn: assert.fail,
    };
    const due = new Set<() => void>();
    const clock: Clock = {
      nowMs: () => 0,
      after(_, act) {
        // A function may be due twice.
        const once = (): void => act();
        due.add(once);
        return { cancel: () => void due.delete(once) };
      },
    };
    const file = createTraceFile(path, { clock, log, maximumEvents: 100_000 });
    const written = (): number =>
      existsSync(path) ? readFileSync(path, 'utf8').split('"span"').length - 1 : 0;
    const settle = async (count: number): Promise<void> => {
      while (written() < count) {
        for (const act of due) {
          due.delete(act);
          act();
        }
        await new Promise(setImmediate);
      }
    };
    file.span({ process: 1, thread: 1 }, 'span', 0, 1);
    await settle(1);
    for (let index = 0; index < 5000; index += 1)
      file.span({ process: 1, thread: 1 }, 'span', index, index + 1);
    await settle(5001);
    await file.close();
    assert.equal((JSON.parse(readFileSync(path, 'utf8')) as object[]).length, 5002);
    assert.equal(due.size, 0);
  });
});
