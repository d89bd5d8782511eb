import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { type Contestant, skipNotes, takeTurns } from './turns.ts';

const silent = (): void => undefined;

function contestant(name: string, log: string[], reason?: string): Contestant<string> {
  return {
    name,
    workers: 1,
    burnIn: async () => (log.push(`burn ${name}`), reason),
    measure: async () => (log.push(name), `${name}${log.length}`),
    end: async () => void log.push(`end ${name}`),
  };
}

describe('interleaved benchmark runs', () => {
  test('warms up all contestants, rotates their order and stops them all', async () => {
    const log: string[] = [];
    const { measured, skipped } = await takeTurns(
      [contestant('a', log), contestant('b', log), contestant('c', log, 'no c')],
      3,
      silent,
    );
    assert.deepEqual(log, [
      'burn a',
      'burn b',
      'burn c',
      'a',
      'b',
      'b',
      'a',
      'a',
      'b',
      'end a',
      'end b',
      'end c',
    ]);
    assert.deepEqual(
      measured.map(({ name, samples }) => [name, samples]),
      [
        ['a', ['a4', 'a7', 'a8']],
        ['b', ['b5', 'b6', 'b9']],
      ],
    );
    assert.deepEqual(skipped, [{ name: 'c', workers: 1, reason: 'no c' }]);
  });

  test('prints partial results and stops all contestants when one fails', async () => {
    const log: string[] = [];
    const logged: string[] = [];
    const broken = { ...contestant('b', log), measure: () => Promise.reject(new Error('broke')) };
    await assert.rejects(
      takeTurns([contestant('a', log), broken], 1, (line) => logged.push(line)),
      /broke/,
    );
    assert.ok(logged.includes('  "a3"'), logged.join('\n'));
    assert.deepEqual(log.slice(-2), ['end a', 'end b']);
  });

  test('skips with the same reason become one note', () => {
    const skips = [1, 2].flatMap((workers) =>
      ['x', 'y'].map((name) => ({ name, workers, reason: 'Install it.' })),
    );
    assert.deepEqual(skipNotes(skips), ['Skipped: x, y. Install it.']);
  });
});
