/** A kill is a copy of the directory before one of the renames by which its files change. */
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { scratchDirectory } from '../../../../shared/src/disk/testing.ts';
import { filesBelow } from '../disk/disk-space.ts';
import { completeRestore, isBeingRestored, restoreRun } from '../mirror/restore.ts';
import { memoryBucket, openMirroredRun } from '../mirror/testing.ts';

async function killedCopies(t: TestContext, path: string, work: () => Promise<unknown>) {
  const copies: string[] = [];
  const { rename } = fs.promises;
  const { mock } = t.mock.method(fs.promises, 'rename', (from: string, to: string) => {
    if (fs.existsSync(from))
      fs.cpSync(path, copies[copies.push(scratchDirectory(t)) - 1]!, { recursive: true });
    return rename(from, to);
  });
  syncBuiltinESMExports();
  await work().finally(() => mock.restore());
  syncBuiltinESMExports();
  assert.ok(copies.length > 8);
  return copies;
}

async function contentsOf(path: string) {
  const files = await filesBelow(path, (name) =>
    /^(events|mirrored-from|mirror-state)\.|\.log$/.test(name),
  );
  return files.map((file) => [file, fs.readFileSync(join(path, file), 'latin1')]);
}

async function finishedRun(t: TestContext) {
  const [path, bucket] = [scratchDirectory(t), memoryBucket()];
  const run = await openMirroredRun(path, bucket, { keep: 2 });
  for (const steps of [10, 10]) await run.train(steps);
  fs.mkdirSync(join(path, 'model/net'));
  for (const name of ['summary.json', 'model/net/weights.bin', 'model/notes.txt'])
    fs.writeFileSync(join(path, name), '{"steps":20}');
  await run.mirror.finish(true).then(run.kill);
  return { path, bucket };
}

const goBack = async (path: string) =>
  (await openMirroredRun(path, memoryBucket(), { backTo: 10 })).kill();

describe('a kill at any point', { concurrency: false }, () => {
  test('of a rollback is completed by the same command', async (t) => {
    const { path } = await finishedRun(t);
    const copies = await killedCopies(t, path, () => goBack(path));
    assert.deepEqual(
      await filesBelow(path, (name) => name === 'checkpoints' || /\.jsonl|\.log/.test(name)),
      [
        'config.json',
        'grids/step-000010.png',
        'mirror-state.json',
        'model/notes.txt',
        ...['config.json', 'grids/step-000020.png', 'model/net/weights.bin', 'summary.json'].map(
          (name) => `set-aside/1-step-000020/${name}`,
        ),
      ],
    );
    for (const copy of copies)
      assert.deepEqual(await goBack(copy).then(() => contentsOf(copy)), await contentsOf(path));
  });

  test('of a restore is completed by the next one', async (t) => {
    const { path, bucket } = await finishedRun(t);
    const restored = scratchDirectory(t);
    const copies = await killedCopies(t, restored, () => restoreRun(restored, bucket));
    for (const copy of [copies[0]!, copies[5]!, copies.at(-1)!]) {
      await ((await isBeingRestored(copy))
        ? completeRestore(copy, assert.fail)
        : restoreRun(copy, bucket));
      assert.deepEqual(await contentsOf(copy), await contentsOf(path));
    }
  });
});
