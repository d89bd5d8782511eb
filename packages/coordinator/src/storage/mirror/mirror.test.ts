/** What is copied when. The store itself: bucket.test.ts, and test/lifecycle/mirror.test.ts. */
import assert from 'node:assert/strict';
import { cp, mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { scaleRuns } from '../../../../../test/support/form.ts';
import { scratchDirectory } from '../../../../shared/src/disk/testing.ts';
import { withOwnCopies } from '../../planning/initial-weights/bases.ts';
import { latestCheckpoint } from '../checkpoint/testing.ts';
import { filesBelow } from '../disk/disk-space.ts';
import { trackContents } from './contents.ts';
import { createCopy } from './copy.ts';
import { readMirrorState } from './mirror-state.ts';
import { restoreRun } from './restore.ts';
import {
  memoryBucket,
  type MemoryBucket,
  openMirroredRun,
  refusalOf,
  refuseDeletions,
  stepsIn,
} from './testing.ts';

/** Holds back the requests that match, until they are released. */
function stall(bucket: MemoryBucket, pattern: RegExp) {
  let release!: () => void;
  let reach!: () => void;
  const released = new Promise<void>((resolve) => (release = resolve));
  const reached = new Promise<void>((resolve) => (reach = resolve));
  bucket.network = async (request, arrive) => {
    if (pattern.test(request)) await (reach(), released);
    arrive();
  };
  return { reached, release };
}

function archive(bucket: MemoryBucket, pattern: RegExp): void {
  const { get } = bucket;
  bucket.get = (name) =>
    pattern.test(name)
      ? Promise.reject(refusalOf(`download ${name}`, 'InvalidObjectState'))
      : get(name);
}

const localCheckpoints = (path: string) => readdir(join(path, 'checkpoints'));

describe('mirror', () => {
  test('uploads the newest checkpoint before any history, its header last', async (t) => {
    const [path, bucket] = [scratchDirectory(t), memoryBucket()];
    const run = await openMirroredRun(path, bucket);
    await writeFile(join(path, 'lease.json'), 'of this process');
    await mkdir(join(path, '.tmp-unfinished'));
    await writeFile(join(path, '.tmp-unfinished', 'half'), '');
    await run.train(10);
    await run.mirror.settled();
    const header = bucket.requests.indexOf('put checkpoints/step-000010/checkpoint.json');
    assert.deepEqual(bucket.requests.slice(0, 2), ['create .claims/1', 'put config.json']);
    assert.deepEqual(bucket.requests.slice(header + 1).toSorted(), [
      'put coordinator.log',
      'put events.jsonl',
      'put grids/step-000010.png',
      'put losses.jsonl',
    ]);
    assert.equal(run.mirror.mirrored()!.step, 10);
    await run.kill();
  });

  test('pins a checkpoint during its upload, and prunes it afterwards', async (t) => {
    const [path, bucket] = [scratchDirectory(t), memoryBucket()];
    const run = await openMirroredRun(path, bucket, { spared: 10 });
    await run.train(10);
    await run.mirror.settled();
    const slow = stall(bucket, /step-000020/);
    await run.train(10);
    await slow.reached;
    for (let more = 0; more < 3; more += 1) await run.train(10);
    assert.deepEqual(await localCheckpoints(path), ['step-000010', 'step-000020', 'step-000050']);
    slow.release();
    await run.mirror.finish(false);
    assert.deepEqual(stepsIn(bucket), [10, 50]);
    assert.deepEqual(await localCheckpoints(path), ['step-000010', 'step-000050']);
    await run.kill();
  });

  test('uploads a checkpoint from within the step after the one that it has', async (t) => {
    const bucket = memoryBucket();
    const run = await openMirroredRun(scratchDirectory(t), bucket);
    await run.train(10).then(run.mirror.settled);
    await run.train(0, 1);
    await run.mirror.finish(false).then(run.kill);
    assert.ok(bucket.objects.has('checkpoints/step-000010-round-1/checkpoint.json'));
  });

  test('uploads checkpoints while previews are stuck', async (t) => {
    const bucket = memoryBucket();
    const run = await openMirroredRun(scratchDirectory(t), bucket);
    const slow = stall(bucket, /grids/);
    await run.train(10);
    await slow.reached;
    await run.train(10);
    while (!stepsIn(bucket).includes(20)) await nextTurn();
    slow.release();
    await run.kill();
    assert.equal(stepsIn(bucket).at(-1), 20);
  });

  test('a resume uploads nothing that the bucket has', async (t) => {
    const [path, restored, bucket] = [scratchDirectory(t), scratchDirectory(t), memoryBucket()];
    const first = await openMirroredRun(path, bucket, { keep: 2 });
    for (let count = 0; count < 3; count += 1) await first.train(100).then(first.mirror.settled);
    await first.kill();
    await restoreRun(restored, bucket);
    for (const directory of [restored, restored]) {
      bucket.requests.length = 0;
      const run = await openMirroredRun(directory, bucket, { keep: 2 });
      await run.mirror.finish(false);
      await run.kill();
      assert.match(
        bucket.requests.join(),
        /^create \.claims.\d,remove \.claims.\d,put events\.jsonl\.from-\d+$/,
      );
    }
  });

  test('removes later checkpoints and previews only after a rollback', async (t) => {
    const [path, stale, bucket] = [scratchDirectory(t), scratchDirectory(t), memoryBucket()];
    const first = await openMirroredRun(path, bucket, { keep: 9 });
    await first.train(10);
    await cp(path, stale, { recursive: true });
    await first.train(90);
    await first.mirror.finish(false).then(first.kill);

    await assert.rejects(openMirroredRun(stale, bucket), /has a later checkpoint .*, step-000100/);
    assert.deepEqual(stepsIn(bucket), [10, 100]);

    const back = await openMirroredRun(path, bucket, { keep: 9, backTo: 10 });
    await back.train(5);
    await back.mirror.finish(false).then(back.kill);
    assert.deepEqual(stepsIn(bucket), [10, 15]);
    assert.ok(!bucket.objects.has('grids/step-000100.png'));
    const [saved, removed] = ['put set-aside/1-step-000100/', 'remove '].map((start) =>
      bucket.requests.indexOf(`${start}checkpoints/step-000100/checkpoint.json`),
    );
    assert.ok(
      saved! >= 0 && saved! < removed!,
      'what is given up is set aside in the bucket first',
    );
    await assert.rejects(openMirroredRun(stale, bucket), /has gone back/);
  });

  test('sets samples and scores aside with their steps, and never prunes them', async (t) => {
    const [path, bucket] = [scratchDirectory(t), memoryBucket()];
    const [kept, ...later] = [
      'samples/step-000010-seed-0/0.png',
      'evaluation/step-000020-seed-0-test/report.html',
      'samples/step-000020-seed-1/0.png',
    ];
    const foreign = 'checkpoints/step-000020/notes.txt';
    for (const attempt of [0, 1, 2]) {
      const run = await openMirroredRun(path, bucket, {
        spared: 10,
        attempt,
        backTo: attempt === 0 ? undefined : 10,
      });
      // Nothing that was set aside is pruned before the mirror has the rollback.
      await run.mirror.settled();
      if (attempt === 0) await run.train(10);
      await run.train(10);
      for (const file of attempt === 0 ? [kept, ...later, foreign] : []) {
        await mkdir(join(path, file, '..'), { recursive: true });
        await writeFile(join(path, file), file);
      }
      await run.mirror.finish(false).then(run.kill);
    }
    const aside = 'set-aside/1-step-000020/';
    const wanted = [kept, ...later.map((file) => aside + file)];
    const isWatched = (file: string): boolean => /seed|1-step/.test(file);
    assert.deepEqual(
      (await filesBelow(path)).filter(isWatched),
      [...wanted, `${aside}checkpoints/step-000020-files/notes.txt`].toSorted(),
    );
    assert.deepEqual(
      [...bucket.objects.keys()].filter((name) => name.includes('seed')).toSorted(),
      wanted,
    );
  });

  test('keeps what a full disk gives up, and a rollback fetches it', async (t) => {
    const [path, bucket] = [scratchDirectory(t), memoryBucket()];
    let free = 1e9;
    const options = { keepOlder: 0.001, freeBytes: async () => free };
    const run = await openMirroredRun(path, bucket, options);
    for (free of [1e9, 1e9, 1e9, 0]) await run.train(10).then(run.mirror.settled);
    assert.deepEqual(await localCheckpoints(path), ['step-000040']);
    assert.deepEqual(stepsIn(bucket), [10, 20, 30, 40]);
    assert.match(run.warnings.join(), /deletes step-000020, step-000010\..* The mirror keeps/);
    free = 1e9;
    await run.train(10).then(run.mirror.settled).then(run.kill);
    assert.deepEqual(await localCheckpoints(path), ['step-000040', 'step-000050']);

    const back = await openMirroredRun(path, bucket, { ...options, backTo: 10 });
    await back.mirror.finish(false).then(back.kill);
    assert.deepEqual([await localCheckpoints(path), stepsIn(bucket)], [['step-000010'], [10]]);
  });

  test('pruning spares a later checkpoint that is still being uploaded from memory', async (t) => {
    const bucket = memoryBucket();
    const run = await openMirroredRun(scratchDirectory(t), bucket);
    const losses = stall(bucket, /losses/);
    await run.train(10);
    await losses.reached;
    const secondFile = stall(bucket, /^put .*moments/);
    const files = ['weights.bin', 'moments.bin', 'checkpoint.json'];
    const rescue = run.mirror.rescue(
      'step-000020',
      new Map(files.map((file) => [file, Buffer.from('{}')])),
    );
    await secondFile.reached;
    // The bucket is pruned once it has the losses.
    losses.release();
    await run.mirror.settled();
    secondFile.release();
    await rescue.then(run.kill);
    for (const file of files)
      assert.ok(bucket.objects.has(`checkpoints/step-000020/${file}`), file);
  });

  test('a rollback sets aside a newest checkpoint that only the bucket has', async (t) => {
    const [path, bucket] = [scratchDirectory(t), memoryBucket()];
    const run = await openMirroredRun(path, bucket, { keep: 2 });
    for (const steps of [10, 10]) await run.train(steps);
    await run.mirror.finish(false).then(run.kill);
    bucket.objects.set('checkpoints/step-000020/rescued', Buffer.alloc(0));
    await rm(join(path, 'checkpoints/step-000020'), { recursive: true });
    await (await openMirroredRun(path, bucket, { backTo: 10 })).kill();
    assert.deepEqual(await localCheckpoints(join(path, 'set-aside/1-step-000020')), [
      'step-000020',
    ]);
  });

  test('prunes earlier rollbacks beyond the budget, but no foreign file and no requested checkpoint', async (t) => {
    const [path, bucket] = [scratchDirectory(t), memoryBucket()];
    for (const attempt of [0, 1, 2, 3]) {
      const run = await openMirroredRun(path, bucket, {
        spared: 10,
        attempt,
        backTo: attempt === 0 ? undefined : 10,
      });
      if (attempt === 0) await run.train(10).then(run.mirror.store.keepNext);
      if (attempt === 2) await writeFile(join(path, 'set-aside/2-step-000030/notes.txt'), 'mine');
      for (const steps of [10, 10]) await run.train(steps).then(run.mirror.settled);
      await run.kill();
    }
    const aside = (name: string) => join(path, 'set-aside', `${name}-step-000030`);
    assert.deepEqual(
      [
        await localCheckpoints(aside('1')),
        await readdir(aside('2')),
        await localCheckpoints(aside('3')),
      ],
      [['step-000020', 'step-000030'], ['notes.txt'], ['step-000030']],
    );
    assert.deepEqual(
      [...bucket.objects.keys()].filter((name) => name.startsWith('set-aside/2')),
      ['set-aside/2-step-000030/notes.txt'],
    );
  });

  test('of two coordinators that start together, only one writes', async (t) => {
    const bucket = memoryBucket();
    const slow = stall(bucket, /^create/);
    const runs = [
      await openMirroredRun(scratchDirectory(t), bucket),
      await openMirroredRun(scratchDirectory(t), bucket),
    ];
    while (bucket.requests.length < 2) await nextTurn();
    slow.release();
    for (const [index, run] of runs.entries())
      await run
        .train(10 + index)
        .then(run.mirror.settled)
        .then(run.kill);
    assert.deepEqual([stepsIn(bucket), runs[0]!.warnings], [[10], []]);
    assert.match(runs[1]!.warnings.join('\n'), /^Another coordinator .* over.*$/);
  });

  test('removes a checkpoint that the former coordinator uploaded during the takeover', async (t) => {
    const [restored, bucket] = [scratchDirectory(t), memoryBucket()];
    const first = await openMirroredRun(scratchDirectory(t), bucket);
    await first.train(10).then(first.mirror.settled);
    await restoreRun(restored, bucket);
    const slow = stall(bucket, /^create/);
    const second = await openMirroredRun(restored, bucket);
    await first.train(90).then(first.mirror.settled).then(first.kill);
    assert.deepEqual(stepsIn(bucket), [100]);
    slow.release();
    await second.mirror.settled().then(second.kill);
    assert.deepEqual(stepsIn(bucket), [10]);
  });

  test('stops writing to a prefix that was emptied and given to another run', async (t) => {
    const [path, bucket] = [scratchDirectory(t), memoryBucket()];
    bucket.objects.set('.claims/7', Buffer.alloc(0));
    const first = await openMirroredRun(path, bucket);
    await first.mirror.settled();
    bucket.objects.clear();
    const second = await openMirroredRun(scratchDirectory(t), bucket);
    await second.mirror.settled().then(second.kill);
    await first.train(10).then(first.mirror.settled).then(first.kill);
    assert.deepEqual([...bucket.objects.keys()], ['.claims/1']);
    assert.match((await readMirrorState(path, bucket.url))!.error!.message, /^Another coordinator/);
  });

  test('works, with one warning, if the claims may not be listed', async (t) => {
    const bucket = memoryBucket();
    const { list } = bucket;
    bucket.list = (folder) => (folder ? Promise.reject(refusalOf(`list ${folder}`)) : list());
    const run = await openMirroredRun(scratchDirectory(t), bucket);
    await run.train(10).then(run.mirror.settled).then(run.kill);
    assert.deepEqual(stepsIn(bucket), [10]);
    assert.match(run.warnings.join('\n'), /^Cannot list .claims.*would not notice a second one\.$/);
  });

  test('warns of a failing store, and catches up at the next checkpoint', async (t) => {
    const bucket = memoryBucket();
    const run = await openMirroredRun(scratchDirectory(t), bucket);
    const { network } = bucket;
    bucket.network = () => Promise.reject(new Error('No.'));
    await run.train(10).then(run.mirror.settled);
    assert.deepEqual(run.warnings, [
      'The --mirror-to copy of this run is not up to date: No. Training goes on; the next checkpoint tries again.',
    ]);
    bucket.network = network;
    await run.train(10).then(run.mirror.finishAfterFailure).then(run.kill);
    assert.deepEqual(stepsIn(bucket), [20]);
  });

  test('goes back without the right to delete, and restores no abandoned file', async (t) => {
    const [path, restored, bucket] = [scratchDirectory(t), scratchDirectory(t), memoryBucket()];
    refuseDeletions(bucket);
    const first = await openMirroredRun(path, bucket, { spared: 10 });
    for (let count = 0; count < 3; count += 1) await first.train(10).then(first.mirror.settled);
    await writeFile(join(path, 'summary.json'), '{"steps":30}');
    await first.mirror.finish(true).then(first.kill);
    assert.match(first.warnings.join('\n'), /^Cannot delete checkpoints.step-000020.*$/);

    const back = await openMirroredRun(path, bucket, { spared: 10, backTo: 10 });
    await back.train(10);
    await back.mirror.finish(false).then(back.kill);
    await restoreRun(restored, bucket);
    assert.deepEqual(await localCheckpoints(restored), ['step-000010', 'step-000020']);
    assert.deepEqual((await latestCheckpoint(join(restored, 'checkpoints'))).skipped, []);
    assert.doesNotMatch((await readdir(restored)).join(), /summary|deleted/);
    assert.equal(String(bucket.objects.get('summary.json')), '{"steps":30}');
  });

  test('uploads an older checkpoint again whose header is archived', async (t) => {
    const [path, bucket] = [scratchDirectory(t), memoryBucket()];
    for (let count = 0; count < 2; count += 1) {
      const run = await openMirroredRun(path, bucket, { keep: 9 });
      for (const steps of [10, 10]) await run.train(steps).then(run.mirror.settled);
      await run.kill();
      assert.deepEqual(run.warnings, []);
      archive(bucket, /step-000010/);
    }
    assert.deepEqual(stepsIn(bucket), [10, 20, 30, 40]);
  });

  test('records its step and its error, across coordinators, until it has caught up', async (t) => {
    const [path, bucket] = [scratchDirectory(t), memoryBucket()];
    const { network } = bucket;
    let run = await openMirroredRun(path, bucket);
    const recorded = async (): Promise<unknown[]> => {
      await run.mirror.settled();
      const { checkpoint, error, isComplete } = (await readMirrorState(path, bucket.url))!;
      return [checkpoint?.step, error?.message, isComplete];
    };
    assert.deepEqual(await recorded(), [undefined, undefined, false]);
    assert.deepEqual(await run.train(10).then(recorded), [10, undefined, false]);
    bucket.network = () => Promise.reject(refusalOf('upload'));
    assert.deepEqual(await run.train(10).then(recorded), [10, 'Cannot upload.', false]);
    await run.kill();
    run = await openMirroredRun(path, bucket);
    assert.deepEqual(await recorded(), [10, 'Cannot upload.', false]);
    bucket.network = network;
    assert.deepEqual(await run.train(10).then(recorded), [30, undefined, false]);
    assert.deepEqual(await run.mirror.finish(false).then(recorded), [30, undefined, true]);
    assert.equal(await readMirrorState(path, 's3://another'), undefined);
    await run.kill();
  });

  test('gives up its last upload at a deadline', async (t) => {
    const bucket = memoryBucket();
    const clock = {
      nowMs: () => 0,
      after: (_: number, due: () => void) => (queueMicrotask(due), { cancel() {} }),
    };
    const run = await openMirroredRun(scratchDirectory(t), bucket, { clock });
    const slow = stall(bucket, /checkpoints/);
    await run.train(10);
    await assert.rejects(run.mirror.finish(false), {
      code: 'disk',
      message: /within 300 s.*--resume/,
    });
    slow.release();
    await run.kill();
  });

  test('copies a local base once, before the first checkpoint', async (t) => {
    const [path, restored, bucket] = [scratchDirectory(t), scratchDirectory(t), memoryBucket()];
    const name = 'model.safetensors';
    const file = { name, bytes: 7, sha256: 'abc', path: join(scratchDirectory(t), name) };
    await writeFile(file.path, 'weights');
    const bases = {
      own: { sha256: 'abc', files: [file] },
      published: { sha256: 'def', source: 'hf:a/b', files: [{ ...file, sha256: 'def' }] },
    };
    const first = await openMirroredRun(path, bucket, { bases });
    await first
      .train(1)
      .then(() => first.mirror.finish(false))
      .then(first.kill);
    assert.deepEqual(bucket.requests.slice(1, 3), ['put config.json', 'put bases/abc.safetensors']);
    await rm(file.path);
    await restoreRun(restored, bucket);
    const found = await withOwnCopies(bases, restored);
    assert.equal(await readFile(found['own']!.files[0]!.path, 'utf8'), 'weights');
    const second = await openMirroredRun(restored, bucket, { bases: found });
    await second.mirror.finish(false).then(second.kill);
    assert.equal(bucket.requests.filter((request) => request.includes('bases/')).length, 1);
  });
});

describe('createCopy', () => {
  test('uploads a growing file in few pieces, and a rewritten one from scratch', async (t) => {
    const [directory, other, bucket] = [scratchDirectory(t), scratchDirectory(t), memoryBucket()];
    bucket.objects.set('another/losses.jsonl.from-5', Buffer.from('of a run below this one'));
    const copy = createCopy(directory, trackContents(bucket, await bucket.list()));
    const write = async (text: string): Promise<void> => {
      await writeFile(join(directory, 'losses.jsonl'), text);
      await copy(['losses.jsonl']);
    };
    const copied = async (): Promise<string> => {
      await rm(other, { recursive: true, force: true });
      await restoreRun(other, bucket);
      return readFile(join(other, 'losses.jsonl'), 'latin1');
    };
    let text = '';
    for (let step = 0; step < scaleRuns(300); step += 1) {
      await write((text += `${JSON.stringify({ step, loss: step / 7 })}\n`.repeat(10)));
      if (step % 50 === 49) assert.ok((await copied()) === text, `after step ${step}`);
      assert.ok(bucket.objects.size <= 32, `${bucket.objects.size} objects`);
    }
    assert.ok(bucket.sentBytes < 3 * text.length, `${bucket.sentBytes} of ${text.length} bytes`);
    const another = `another${text}`;
    // The second is as long as the first, and has the same end.
    for (const each of [another, `A${another.slice(1)}`, another, `${another}more`]) {
      await write(each);
      assert.ok((await copied()) === each);
    }
    assert.equal(bucket.objects.size, 3);
    await copy(['losses.jsonl'], { whole: true });
    assert.deepEqual([...bucket.objects.keys()], ['another/losses.jsonl.from-5', 'losses.jsonl']);
  });
});

describe('restoreRun', () => {
  const bucketWith = (objects: Record<string, string>): MemoryBucket => {
    const bucket = memoryBucket();
    for (const [name, text] of Object.entries(objects)) bucket.objects.set(name, Buffer.from(text));
    return bucket;
  };

  test('writes only into its directory, and skips an unfinished checkpoint', async (t) => {
    const directory = join(scratchDirectory(t), 'new', 'run');
    assert.equal(await restoreRun(directory, bucketWith({})), false);
    const bucket = bucketWith({
      'config.json': '{}',
      'checkpoints/step-000001/checkpoint.json': 'one',
      'checkpoints/step-000002/net.weights.bin': 'two',
      '../outside': '',
    });
    assert.equal(await restoreRun(directory, bucket), true);
    assert.deepEqual((await readdir(directory, { recursive: true })).toSorted(), [
      'checkpoints',
      join('checkpoints', 'step-000001'),
      join('checkpoints', 'step-000001', 'checkpoint.json'),
      'config.json',
      'mirrored-from.json',
      'outside',
    ]);
    assert.deepEqual(await readdir(join(directory, '..')), ['run']);
  });

  test('replaces no file that is in the directory already', async (t) => {
    const directory = scratchDirectory(t);
    for (const name of ['README.md', 'tokenizer.json'])
      await writeFile(join(directory, name), 'mine');
    const warnings: string[] = [];
    await restoreRun(
      directory,
      bucketWith({ 'README.md': 'old', 'tokenizer.json': 'old' }),
      (each) => warnings.push(each),
    );
    const kept = warnings.map((each) => /kept as (.*)\.$/.exec(each)![1]!);
    const paths = [join(directory, 'README.md'), join(directory, 'tokenizer.json'), ...kept];
    assert.deepEqual(await Promise.all(paths.map((path) => readFile(path, 'utf8'))), [
      'mine',
      'old',
      'old',
      'mine',
    ]);
  });

  test('leaves out archived previews with one warning, but nothing that training needs', async (t) => {
    const bucket = bucketWith({
      'config.json': '{}',
      'grids/step-000001.png': '',
      'grids/step-000002.png': '',
      'bases/a.safetensors': '',
    });
    const warnings: string[] = [];
    archive(bucket, /grids/);
    assert.ok(await restoreRun(scratchDirectory(t), bucket, (each) => warnings.push(each)));
    assert.match(warnings.join('\n'), /^Cannot download grids.* and 1 more.*$/);
    archive(bucket, /bases/);
    await assert.rejects(restoreRun(scratchDirectory(t), bucket), /Cannot download bases/);
  });

  test('finds no run in a bucket that has only the test of permissions', async (t) => {
    assert.equal(await restoreRun(scratchDirectory(t), bucketWith({ '.write-test': '' })), false);
  });

  test('joins pieces up to the first gap, ignoring superseded ones', async (t) => {
    const directory = join(scratchDirectory(t), 'run');
    const pieces = { log: 'abcd', 'log.from-2': 'cd', 'log.from-4': 'ef', 'log.from-8': 'ij' };
    await restoreRun(directory, bucketWith(pieces));
    assert.equal(await readFile(join(directory, 'log'), 'utf8'), 'abcdef');
  });
});
