import assert from 'node:assert/strict';
import { join, resolve, sep } from 'node:path';
import { describe, test } from 'node:test';
import { shortPath } from './short-path.ts';

const home = resolve('/home/user');

describe('shortPath', () => {
  test('makes paths below the working directory relative', () => {
    for (const path of [join('runs', 'a'), '..hidden'])
      assert.equal(shortPath(join(home, path), home), path);
    assert.equal(shortPath(join(home, '-run'), home), `.${sep}-run`);
  });

  test('keeps other paths and addresses', () => {
    for (const path of [home, resolve('/home'), `${home}2`, 'runs/a', 's3://bucket/run'])
      assert.equal(shortPath(path, home), path);
  });
});
