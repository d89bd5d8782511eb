import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { helpText, type ProgramUsage } from './help.ts';
import { choice, truth, whole } from './option-table.ts';

const table = {
  batchSize: { default: 8, describe: 'Samples of a step', check: whole(1, 9) },
  backend: { describe: 'What computes', check: choice(['tensorflow', 'webgpu', 'wasm']) },
  trace: { describe: 'Write a timeline '.repeat(12).trim(), check: truth },
  former: { isHidden: true, describe: 'A former name', check: truth },
} as const;
const usage: ProgramUsage = {
  name: 'program',
  purpose: 'Trains.',
  commands: { plan: 'Estimate' },
  groups: [
    { title: 'Model', common: ['batchSize', 'backend'] },
    { title: 'Progress', common: [], others: ['trace'] },
  ],
  examples: [['program --batch-size 4 --backend tensorflow --trace', 'train']],
};

describe('help text', () => {
  test('shows commands, aligned flag groups with defaults, and examples', async () => {
    const expected = `Usage: program [OPTIONS]

Trains.

Commands:
  plan  Estimate

Model:
  --batch-size N  Samples of a step (default: 8)
  --backend       tensorflow|webgpu|wasm
                  What computes

Help:
  --help          Show this text; --help all shows all 3 options
  --version       Show the version

Examples:
  # train
  program --batch-size 4 --backend tensorflow --trace`;
    assert.equal(await helpText(table, usage, { showsAll: false, columns: undefined }), expected);
  });

  test('help is as wide as the terminal, from 80 to 120 columns', async () => {
    for (const [columns, width] of [
      [undefined, 80],
      [40, 80],
      [100, 100],
      [300, 120],
    ] as const) {
      const lines = (await helpText(table, usage, { showsAll: true, columns })).split('\n');
      const longest = Math.max(...lines.map((line) => line.length));
      assert.ok(
        longest <= width && longest > width - 10,
        `${longest} characters in ${columns} columns`,
      );
    }
  });

  test('does not wrap a long path', async () => {
    const path = '/folder'.repeat(20);
    const text = await helpText(
      table,
      { ...usage, purpose: `Installs into ${path} once.` },
      { showsAll: false, columns: 80 },
    );
    assert.ok(text.includes(path), text);
  });
});
