import assert from 'node:assert/strict';
import { test } from 'node:test';
import { gatherRows } from './sample-table.ts';

test('gatherRows copies the same bytes for rows of any length and alignment', () => {
  const ids = Uint32Array.of(4, 0, 4, 2);
  for (const rowBytes of [1, 3, 4, 40, 64, 68])
    for (const offset of [0, 1, 4]) {
      const memory = Uint8Array.from({ length: offset + 5 * rowBytes }, (_, at) => 7 * at);
      const rows = memory.subarray(offset);
      const wanted = [...ids].flatMap((id) => [
        ...rows.subarray(id * rowBytes, (id + 1) * rowBytes),
      ]);
      const into = new Uint8Array(offset + wanted.length).subarray(offset);
      assert.deepEqual([...gatherRows({ rows, ids }, rowBytes)], wanted);
      assert.deepEqual([...gatherRows({ rows, ids }, rowBytes, into)], wanted);
    }
});
