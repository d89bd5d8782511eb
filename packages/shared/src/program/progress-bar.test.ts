import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { plainLogger } from './logger.ts';
import { createProgressBar } from './progress-bar.ts';

describe('progress bar', () => {
  test('fits a terminal, and logs a line every five seconds elsewhere', (t) => {
    let nowMs = 0;
    t.mock.method(performance, 'now', () => nowMs);
    process.env['TERM'] = 'xterm';
    const shown = (isTTY: boolean, columns: number): string[] => {
      const lines: string[] = [];
      const write = (text: string): void => void lines.push(text.replace('\r\u001b[K', '<'));
      nowMs = 0;
      const progress = createProgressBar('model.safetensors', plainLogger(write), true, {
        isTTY,
        columns,
        write,
      } as unknown as NodeJS.WriteStream);
      // A resumed download: what was there before does not count as speed.
      for (nowMs of [0, 100, 5000]) progress.update(1e9 + nowMs * 1e5, 3e9);
      progress.clear();
      return lines;
    };
    assert.deepEqual(shown(false, 80), [
      'Fetching model.safetensors: 1.5 GB of 3.0 GB, 100 MB/s, 15 s left',
    ]);
    assert.deepEqual(shown(true, 80), [
      '<[############............] 1.5 GB of 3.0 GB, 100 MB/s, 15 s left',
      '<',
    ]);
    assert.equal(shown(true, 20)[0]!.length, 20);
  });
});
