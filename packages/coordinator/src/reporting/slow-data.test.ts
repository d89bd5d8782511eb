import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { RunEvent } from './run-events.ts';
import { warnOfSlowData } from './slow-data.ts';

test('warnOfSlowData warns once, and only if most of the time is waiting', () => {
  const warningsFor = (waitMs: number): string[] => {
    const lines: string[] = [];
    const emit = warnOfSlowData({ warn: (line) => void lines.push(line as string) }).onEvent!;
    for (let atMs = 0; atMs < 60_000; atMs += 1000) {
      emit({ do: 'await-samples', atMs });
      emit({ do: 'receive-samples', atMs: atMs + waitMs });
      emit({ do: 'report-step' } as RunEvent);
    }
    return lines;
  };
  assert.deepEqual(warningsFor(300), []);
  assert.match(warningsFor(900).join('\n'), /^The run waits for its samples 91 % of the time.*$/);
});
