import assert from 'node:assert/strict';
import { readdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { silentLogger } from '@lockstep/shared';
import { PNG } from 'pngjs';
import { scratchDirectory } from '../../../shared/src/disk/testing.ts';
import { openNamedResults } from './named-results.ts';

test("named results refuse the user's files, and back up what an earlier release may have written", async (t) => {
  const folder = scratchDirectory(t);
  const plain = PNG.sync.write(new PNG({ width: 2, height: 2 }));
  const files = {
    'old.png': plain,
    'edited.png': Buffer.concat([plain, plain]),
    'photo.jpg': 'JFIF',
    'samples.csv': 'a,b',
  };
  for (const [name, content] of Object.entries(files)) await writeFile(join(folder, name), content);
  const results = openNamedResults('--to', join(folder, 'samples.csv'), silentLogger);
  for (const name of ['edited.png', 'photo.jpg', 'samples.csv'])
    await assert.rejects(results.write(join(folder, name), 'new'), /would overwrite/);
  for (const content of ['new', 'newer']) await results.write(join(folder, 'old.png'), content);
  assert.match((await readdir(join(folder, '.lockstep-replaced'))).join(), /^\w{8}-old\.png$/);
});
