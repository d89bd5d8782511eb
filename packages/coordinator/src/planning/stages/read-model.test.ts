import assert from 'node:assert/strict';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { loadRecipe } from '@lockstep/models';
import { readModel } from './read-model.ts';

test('a resume rejects a recipe file with new settings before calling it', async (t) => {
  const directory = await mkdtemp(join(tmpdir(), 'lockstep-test-'));
  t.after(() => rm(directory, { recursive: true }));
  const recipe = join(directory, 'other.mjs');
  await writeFile(
    recipe,
    "export default Object.assign(() => { throw new Error('made'); }, { settings: { towers: 2 } });",
  );
  const { given } = await loadRecipe('conv-gan');
  const flags = {
    recipe,
    set: undefined,
    pictureSize: undefined,
    target: undefined,
    columns: undefined,
  };
  await assert.rejects(readModel(flags, { given: given! }), {
    code: 'resume-invalid',
    message: /is not the one that the run began with, which had no setting 'towers'/,
  });
});
