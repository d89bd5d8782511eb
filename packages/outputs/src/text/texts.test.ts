import assert from 'node:assert/strict';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { byteTokenizer } from '@lockstep/shared';
import { joinTexts, readRunTokenizer } from './texts.ts';

describe('text output', () => {
  test('separates texts with a line', () => {
    assert.equal(joinTexts(['ab', 'cd']), 'ab\n\n----------\n\ncd\n');
  });

  test('tokens are bytes, unless the run has a tokenizer', async (t) => {
    const directory = await mkdtemp(join(tmpdir(), 'lockstep-texts-'));
    t.after(() => rm(directory, { recursive: true }));
    assert.equal(await readRunTokenizer(directory), byteTokenizer);
    await writeFile(join(directory, 'tokenizer.json'), '{}');
    await assert.rejects(
      readRunTokenizer(directory),
      /tokenizer\.json: this is not a readable tokenizer/,
    );
  });
});
