import assert from 'node:assert/strict';
import { resolve } from 'node:path';
import { test } from 'node:test';
import { copyOf } from './recipe-copy.ts';

test("a recipe's copy keeps the folders of its files, and lists the packages that they import", () => {
  const source = (name: string, imports: Record<string, string> = {}) => ({
    file: resolve('project', name),
    isOfPackage: name.startsWith('node_modules/'),
    bytes: Buffer.from(name),
    imports: new Map(Object.entries(imports).map(([key, file]) => [key, resolve('project', file)])),
  });
  const copy = copyOf([
    source('node_modules/blocks/index.js'),
    source('layers/index.js', { blocks: 'node_modules/blocks/index.js' }),
    source('recipe.mjs', { './layers/index.js': 'layers/index.js' }),
  ]);
  const texts = Object.fromEntries([...copy].map(([name, bytes]) => [name, String(bytes)]));
  const { '.packages/imports.json': table, ...files } = texts;
  assert.deepEqual(files, {
    '.packages/0-index.js': 'node_modules/blocks/index.js',
    'layers/index.js': 'layers/index.js',
    'recipe.mjs': 'recipe.mjs',
  });
  assert.deepEqual(JSON.parse(table!), { 'layers/index.js': { blocks: '.packages/0-index.js' } });
});
