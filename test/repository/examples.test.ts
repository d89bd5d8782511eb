/**
 * The commands of the manual read only data that a reader has: files of the repository, and those
 * that `examples/data.mjs` makes.
 */
import assert from 'node:assert/strict';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { root } from '../support/harness.ts';

const read = (path: string): string => readFileSync(join(root, path), 'utf8');

test('--data in documented commands names an existing path or a placeholder', () => {
  const made = [...read('examples/data.mjs').matchAll(/ path: '(.+?)',\s+make: /g)].map(
    (match) => match[1]!,
  );
  const pages = ['start', 'guides', 'reference'].flatMap((part) =>
    readdirSync(join(root, 'docs', part)).map((name) => `docs/${part}/${name}`),
  );
  const named = pages.flatMap((page) =>
    [...read(page).matchAll(/^ {4}.* --data (\S+)/gm)].map((match) => ({ page, path: match[1]! })),
  );
  const isThere = (path: string): boolean =>
    path.startsWith('data/')
      ? made.includes(path.split('/')[1]!)
      : /^[A-Z]+\b/.test(path) || existsSync(join(root, path));
  assert.ok(named.length > 20);
  assert.deepEqual(
    named.filter(({ path }) => !isThere(path)),
    [],
  );
});
