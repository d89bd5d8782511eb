/** What is copied when. The store itself: test/lifecycle/mirror.test.ts. */
import assert from 'node:assert/strict';
import { mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { test } from 'node:test';
import { type Logger, printed } from '@lockstep/shared';
import type { CheckpointStore } from '../checkpoint/store.ts';
import { scratchDirectory } from '../../../../shared/src/disk/testing.ts';
import { withOwnCopies } from '../../setup/initial-weights/bases.ts';
import type { Bucket } from './bucket.ts';
import { createCopy } from './copy.ts';
import { createMirror } from './mirror.ts';
import { restoreRun } from './restore.ts';

function memoryBucket(): Bucket & {
  readonly objects: Map<string, string>;
  readonly requests: string[];
} {
  const objects = new Map<string, string>();
  const requests = [] as string[];
  return {
    url: 's3://memory',
    objects,
    requests,
    list: async () => [...objects.keys()],
    async put(name, path, start, end) {
      objects.set(name, (await readFile(path, 'latin1')).slice(start, end));
      requests.push(`put ${name}`);
    },
    get: async (name) => Readable.from([Buffer.from(objects.get(name)!, 'latin1')]),
    async remove(name) {
      objects.delete(name);
      requests.push(`remove ${name}`);
    },
  };
}

const silent = { info() {}, warn() {} } as unknown as Logger;

test('the newest checkpoint is there before an older one is removed, and what has not changed is not copied again', async (t) => {
  const directory = scratchDirectory(t);
  const checkpoint = async (step: string): Promise<void> => {
    await mkdir(join(directory, 'checkpoints', step), { recursive: true });
    await writeFile(join(directory, 'checkpoints', step, 'checkpoint.json'), step);
  };
  await writeFile(join(directory, 'config.json'), '{}');
  await writeFile(join(directory, 'lease.json'), 'of this process');
  await mkdir(join(directory, '.tmp-unfinished'));
  await writeFile(join(directory, '.tmp-unfinished', 'half'), '');
  await checkpoint('one');
  const bucket = memoryBucket();
  const mirror = createMirror(directory, bucket, silent);
  await mirror.finish();
  bucket.objects.set('another/config.json', '{}');
  await checkpoint('two');
  await rm(join(directory, 'checkpoints', 'one'), { recursive: true });
  await mirror.finish();
  assert.deepEqual(bucket.requests, [
    'put config.json',
    'put checkpoints/one/checkpoint.json',
    'put checkpoints/two/checkpoint.json',
    'remove checkpoints/one/checkpoint.json',
  ]);
  assert.ok(bucket.objects.has('another/config.json'), 'another run, below this one');
});

test('a file that grows is sent about once, in few objects, and comes back whole; one that was written anew is sent anew', async (t) => {
  const directory = scratchDirectory(t);
  const other = join(scratchDirectory(t), 'run');
  const bucket = memoryBucket();
  let sent = 0;
  const copy = createCopy(directory, {
    ...bucket,
    put: (...args) => ((sent += args[3] - args[2]), bucket.put(...args)),
  });
  const path = join(directory, 'losses.jsonl');
  const copied = async (): Promise<string> => {
    await rm(other, { recursive: true, force: true });
    await restoreRun(other, bucket);
    return readFile(join(other, 'losses.jsonl'), 'latin1');
  };
  let text = '';
  for (let step = 0; step < 300; step += 1) {
    text += `${JSON.stringify({ step, loss: step / 7 })}\n`.repeat(10);
    await writeFile(path, text);
    await copy({ whole: false });
    if (step % 50 === 49) assert.ok((await copied()) === text, `after step ${step}`);
    assert.ok(bucket.objects.size <= 31, `${bucket.objects.size} objects`);
  }
  assert.ok(sent < 3 * text.length, `${sent} of ${text.length} bytes`);
  const another = `another${text}`;
  await writeFile(path, another);
  await copy({ whole: false });
  assert.ok((await copied()) === another);
  // As long as before, and with the same end.
  await writeFile(path, `A${another.slice(1)}`);
  await copy({ whole: false });
  assert.ok((await copied()).startsWith('Another'));
  await writeFile(path, another);
  await copy({ whole: false });
  await writeFile(path, `${another}more`);
  await copy({ whole: false });
  assert.ok((await copied()) === `${another}more`);
  assert.equal(bucket.objects.size, 2);
  await copy({ whole: true });
  assert.deepEqual([...bucket.objects], [['losses.jsonl', `${another}more`]]);
});

test('a store that fails does not fail a checkpoint, and gets the next one', async (t) => {
  const directory = scratchDirectory(t);
  const bucket = memoryBucket();
  const { put } = bucket;
  let failures = 1;
  const failing = {
    ...bucket,
    put: (...args: Parameters<Bucket['put']>) =>
      failures-- > 0 ? Promise.reject(new Error('No.')) : put(...args),
  };
  const warnings: string[] = [];
  const mirror = createMirror(directory, failing, {
    ...silent,
    warn: (sentence) => void warnings.push(printed(sentence)),
  });
  const written = { path: '', bytes: 0 };
  const store = mirror.follow({ write: async () => written } as unknown as CheckpointStore);
  await writeFile(join(directory, 'losses.jsonl'), 'one\n');
  assert.equal(await store.write({} as never), written);
  await store.write({} as never);
  await mirror.finish();
  assert.match(
    warnings.join(),
    /^The copy of this run is not up to date: No\. Training goes on; the next checkpoint tries again\.$/,
  );
  assert.deepEqual([...bucket.objects], [['losses.jsonl', 'one\n']]);
});

test('a run comes back whole, and nowhere else than into its directory', async (t) => {
  const directory = join(scratchDirectory(t), 'new', 'run');
  const bucket = memoryBucket();
  assert.equal(await restoreRun(directory, bucket), false);
  bucket.objects
    .set('config.json', '{}')
    .set('checkpoints/one/checkpoint.json', 'one')
    .set('../outside', '');
  assert.equal(await restoreRun(directory, bucket), true);
  assert.deepEqual((await readdir(directory, { recursive: true })).toSorted(), [
    'checkpoints',
    join('checkpoints', 'one'),
    join('checkpoints', 'one', 'checkpoint.json'),
    'config.json',
    'outside',
  ]);
  assert.deepEqual(await readdir(join(directory, '..')), ['run']);
});

test('a store that is slower than checkpoints are removed keeps its last whole one', async (t) => {
  const directory = scratchDirectory(t);
  const bucket = memoryBucket();
  bucket.objects.set('checkpoints/old/checkpoint.json', 'old');
  await mkdir(join(directory, 'checkpoints', 'new'), { recursive: true });
  for (const name of ['a.bin', 'checkpoint.json'])
    await writeFile(join(directory, 'checkpoints', 'new', name), name);
  const put: Bucket['put'] = async (...args) => {
    await bucket.put(...args);
    await rm(join(directory, 'checkpoints', 'new', 'checkpoint.json'));
  };
  await assert.rejects(
    createCopy(directory, { ...bucket, put })({ whole: false }),
    /removed faster .* --keep/,
  );
  assert.ok(bucket.objects.has('checkpoints/old/checkpoint.json'));
});

test('a base that is not from the hub is copied once, before the first checkpoint, and a restored run uses that copy', async (t) => {
  const directory = scratchDirectory(t);
  const elsewhere = scratchDirectory(t);
  const restored = join(scratchDirectory(t), 'run');
  await mkdir(join(directory, 'checkpoints', 'one'), { recursive: true });
  await writeFile(join(directory, 'checkpoints', 'one', 'checkpoint.json'), '');
  await writeFile(join(directory, 'config.json'), '{}');
  const file = {
    name: 'model.safetensors',
    bytes: 7,
    sha256: 'abc',
    path: join(elsewhere, 'model.safetensors'),
  };
  await writeFile(file.path, 'weights');
  const bases = {
    own: { sha256: 'abc', files: [file] },
    published: { sha256: 'def', source: 'hf:a/b', files: [{ ...file, sha256: 'def' }] },
  };
  const bucket = memoryBucket();
  await createMirror(directory, bucket, silent, bases).finish();
  assert.deepEqual(bucket.requests, [
    'put config.json',
    'put bases/abc.safetensors',
    'put checkpoints/one/checkpoint.json',
  ]);
  await rm(file.path);
  await restoreRun(restored, bucket);
  const found = await withOwnCopies(bases, restored);
  assert.equal(await readFile(found['own']!.files[0]!.path, 'utf8'), 'weights');
  await createMirror(restored, bucket, silent, found).finish();
  assert.equal(bucket.requests.filter((request) => request.includes('bases/')).length, 1);
});

test('a file comes back up to its first missing piece, and without pieces that were joined', async (t) => {
  const bucket = memoryBucket();
  const pieces = { '': 'abcd', '.from-2': 'cd', '.from-4': 'ef', '.from-8': 'ij' };
  for (const [ending, text] of Object.entries(pieces))
    bucket.objects.set(`losses.jsonl${ending}`, text);
  const directory = join(scratchDirectory(t), 'run');
  await restoreRun(directory, bucket);
  assert.equal(await readFile(join(directory, 'losses.jsonl'), 'utf8'), 'abcdef');
});

test('an old best checkpoint does not replace a newer one in the bucket', async (t) => {
  const directory = scratchDirectory(t);
  const bucket = memoryBucket();
  bucket.objects.set('checkpoints/step-000600/checkpoint.json', '600');
  for (const name of ['step-000100', 'step-000700']) {
    await mkdir(join(directory, 'checkpoints', name), { recursive: true });
    await writeFile(join(directory, 'checkpoints', name, 'checkpoint.json'), name);
  }
  const put: Bucket['put'] = async (...args) => {
    await bucket.put(...args);
    await rm(join(directory, 'checkpoints', 'step-000700'), { recursive: true, force: true });
  };
  await assert.rejects(createCopy(directory, { ...bucket, put })({ whole: false }));
  assert.ok(bucket.objects.has('checkpoints/step-000600/checkpoint.json'));
});
