import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { NewSample, NewSamples } from '@lockstep/data/core';
import { silentLogger } from '@lockstep/shared';
import { csvLine } from '../common/csv-lines.ts';
import { predictAsCsv } from './predict-as-csv.ts';
import type { Task } from './predictor.ts';

test('predictAsCsv writes each row as csvLine does, however its file has it', async () => {
  const rows = [
    ['1,dark blue', ['1', 'dark blue']],
    ['1,"red"', ['1', 'red']],
    ['1, red', ['1', 'red']],
    ['1,red,,', ['1', 'red']],
    ['1,"a,b"', ['1', 'a,b']],
    ['-1,=2', ['-1', '=2']],
    [undefined, ['1', 'red']],
  ] as const;
  async function* samples(): AsyncGenerator<NewSample> {
    yield {
      count: rows.length,
      cellsAt: (row) => rows[row]![1],
      textAt: (row) => rows[row]![0],
      sample: { values: [], unread: [] },
    };
  }
  const table = { names: ['a', 'b'], separator: ',', samples: samples() } as unknown as NewSamples;
  const task = { name: 'y', target: {}, batchSize: 8, run: { recipe: {} } } as Task;
  const model = { answer: async () => Float32Array.from(rows.keys()), dispose() {} };
  let text = '';
  for await (const piece of predictAsCsv(task, model, table, silentLogger)) text += piece;
  const lines = rows.map(([, cells], row) => csvLine([...cells, String(row)], ','));
  assert.equal(text, `a,b,predicted_y\n${lines.join('')}`);
});
