/**
 * The recipe `gpt`, small enough for many runs of real processes: a copy of it, as people make
 * them, with other settings.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after } from 'node:test';
import { copyOf } from '@lockstep/models';

/** Path of the small recipe's file, which exists until the tests of the calling file have ended. */
export function smallGpt(): string {
  return changedCopy('gpt', [
    [/"layers": \d+/, '"layers": 2'],
    [/"heads": \d+/, '"heads": 2'],
    [/"width": \d+/, '"width": 16'],
    [/"context": \d+/, '"context": 16'],
  ]);
}

/**
 * Writes a copy of a built-in recipe in which each text that is found is replaced. Returns the
 * file's path.
 */
export function changedCopy(
  name: string,
  changes: readonly (readonly [find: RegExp, replace: string])[],
): string {
  const directory = mkdtempSync(join(tmpdir(), `lockstep-${name}-`));
  after(() => rmSync(directory, { recursive: true, force: true }));
  const path = join(directory, `${name}.ts`);
  let text = copyOf(name);
  for (const [find, replace] of changes) {
    assert.match(text, find, `the recipe ${name}`);
    text = text.replace(find, replace);
  }
  writeFileSync(path, text);
  return path;
}
