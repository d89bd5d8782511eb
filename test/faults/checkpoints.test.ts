/**
 * Checkpoints, with a process that does nothing but write them: killed, on a disk that fails,
 * damaged afterwards. Whatever happens, a run resumes from a whole one.
 *
 * `npm run test:all` runs a few of each, `npm run test:faults` 500 kills.
 */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { buildSync } from 'esbuild';
import {
  checkpointNames,
  readCheckpoint,
} from '../../packages/coordinator/src/storage/checkpoint/read.ts';
import { openCheckpointStore } from '../../packages/coordinator/src/storage/checkpoint/store.ts';
import {
  exampleCheckpoint,
  latestCheckpoint,
} from '../../packages/coordinator/src/storage/checkpoint/testing.ts';
import { root, temporaryDirectory } from '../support/harness.ts';
import { until } from '../support/processes.ts';
import { createRandom } from '../simulation/random.ts';
import { mountSmallDisk } from '../support/small-disk.ts';
import { failing, needsFiu } from './tools.ts';
import { isLong } from '../support/form.ts';

const length = 5000;
/**
 * Number of directories into which one process writes checkpoints at once: each kill hits as many
 * under way.
 */
const stores = 5;
/** The simulator tries the moments between two writes. */
const kills = 4;
const cuts = isLong ? 100 : 10;
const writes = isLong ? 200 : 40;
const EIO = 5;

/**
 * A program that writes checkpoints in each directory, whatever fails, until it is killed. Prints a
 * dot for each, and an x for each that failed.
 */
const source = `
  import { latestCheckpoint } from './testing.ts';
  import { openCheckpointStore } from './store.ts';
  import { exampleCheckpoint } from './testing.ts';
  await Promise.all(process.argv.slice(1).map(async (directory) => {
    const store = await openCheckpointStore(directory, 2);
    const { latest } = await latestCheckpoint(directory);
    for (let step = (latest?.checkpoint.cursor.step ?? 0) + 1; ; step += 1) {
      const failure = await store.write(exampleCheckpoint(step, 0, ${length})).then(() => {}, (error) => error);
      if (failure !== undefined && failure.code !== 'disk') throw failure;
      process.stdout.write(failure === undefined ? '.' : 'x');
    }
  }));
`;
const stdin = {
  contents: source,
  resolveDir: join(root, 'packages/coordinator/src/storage/checkpoint'),
};
const { outputFiles } = buildSync({
  stdin,
  bundle: true,
  format: 'esm',
  platform: 'node',
  packages: 'external',
  write: false,
});
const program = outputFiles[0]!.text;

function startWriter(
  t: TestContext,
  directories: readonly string[],
  environment: NodeJS.ProcessEnv = {},
): ChildProcess {
  const writer = spawn(
    process.execPath,
    ['--input-type=module', '--eval', program, ...directories],
    {
      cwd: root,
      env: { ...process.env, ...environment },
      stdio: ['ignore', 'pipe', 'inherit'],
    },
  );
  t.after(() => writer.kill('SIGKILL'));
  // Or it would wait for a reader once the pipe is full.
  writer.stdout.resume();
  return writer;
}

/**
 * Step of the newest checkpoint, after checking that every one in the directory is whole; 0 if
 * there is none.
 */
async function newestOf(directory: string): Promise<number> {
  for (const name of await checkpointNames(directory)) {
    const { cursor, ...rest } = await readCheckpoint(join(directory, name));
    assert.deepEqual({ cursor, ...rest }, exampleCheckpoint(cursor.step, 0, length), name);
  }
  const { latest, skipped } = await latestCheckpoint(directory);
  assert.deepEqual(skipped, []);
  return latest?.checkpoint.cursor.step ?? 0;
}

describe('checkpoints', { concurrency: 1 }, () => {
  test(`survive ${kills * stores} kill -9 at random times during writes`, async (t) => {
    const scratch = await temporaryDirectory(t);
    const directories = Array.from({ length: stores }, (_, index) => join(scratch, String(index)));
    const random = createRandom(1);
    for (let kill = 0; kill < kills; kill += 1) {
      const before = await Promise.all(directories.map((directory) => newestOf(directory)));
      const writer = startWriter(t, directories);
      const exited = once(writer, 'exit');
      const hasWritten = async (): Promise<boolean> =>
        (await checkpointNames(directories[0]!)).length > 0 && (await newestName()) > before[0]!;
      const newestName = async (): Promise<number> =>
        Number(/\d+/.exec((await checkpointNames(directories[0]!))[0] ?? '0')![0]);
      while (writer.exitCode === null && !(await hasWritten())) await pause(2);
      await pause(random.below(100));
      writer.kill('SIGKILL');
      assert.deepEqual(await exited, [null, 'SIGKILL']);
      const after = await Promise.all(directories.map((directory) => newestOf(directory)));
      assert.ok(
        after.every((step, index) => step >= before[index]!),
        `from ${String(before)} to ${String(after)}`,
      );
    }
    t.diagnostic(
      `newest steps: ${String(await Promise.all(directories.map((directory) => newestOf(directory))))}`,
    );
  });

  test('a truncated or bit-flipped checkpoint falls back to the previous one', async (t) => {
    const directory = await temporaryDirectory(t);
    const store = await openCheckpointStore(directory, 2);
    await store.write(exampleCheckpoint(1));
    const { path } = await store.write(exampleCheckpoint(2));
    const random = createRandom(1);
    const { networks } = exampleCheckpoint(2);
    const files = [
      'checkpoint.json',
      ...networks.flatMap(({ name }) =>
        ['weights', 'adam-m', 'adam-v'].map((part) => `${name}.${part}.bin`),
      ),
    ];
    for (const name of files) {
      const file = join(path, name);
      const whole = await readFile(file);
      const damaged = Array.from({ length: cuts }, (_, cut) =>
        whole.subarray(0, Math.floor((whole.length * cut) / cuts)),
      );
      for (let flip = 0; flip < cuts / 5; flip += 1) {
        const bytes = Buffer.from(whole);
        bytes[random.below(bytes.length)]! ^= 1 << random.below(8);
        damaged.push(bytes);
      }
      for (const bytes of damaged) {
        await writeFile(file, bytes);
        const { latest, skipped } = await latestCheckpoint(directory);
        assert.equal(latest?.checkpoint.cursor.step, 1, name);
        assert.match(skipped[0]!, /step-000002/);
      }
      await writeFile(file, whole);
    }
    assert.equal((await latestCheckpoint(directory)).latest?.checkpoint.cursor.step, 2);
  });

  test('survive a disk that is full at random times', async (t) => {
    const disk = await mountSmallDisk(t, 1);
    if (disk === undefined) return t.skip('needs to mount a tmpfs (root)');
    const directory = join(disk, 'checkpoints');
    const writer = startWriter(t, [directory]);
    const random = createRandom(1);
    const over = new AbortController();
    const filling = (async () => {
      while (!over.signal.aborted) {
        await writeFile(join(disk, 'filler'), Buffer.alloc(2 ** 20)).catch(() => {});
        await pause(random.below(50));
        await rm(join(disk, 'filler'), { force: true });
        await pause(random.below(100));
      }
    })();
    await failsSometimes(t, writer).finally(() => over.abort());
    await filling;
    assert.ok((await newestOf(directory)) > 0);
  });

  for (const [what, calls, probability] of [
    ['when it syncs', 'posix/io/sync/fsync', 0.02],
    ['when it renames', 'posix/io/dir/rename', 0.1],
  ] as const) {
    test(`survive a disk that fails at random, ${what}`, { skip: needsFiu }, async (t) => {
      const directory = join(await temporaryDirectory(t), 'checkpoints');
      await failsSometimes(t, startWriter(t, [directory], failing(calls, EIO, probability)));
      assert.ok((await newestOf(directory)) > 0);
    });
  }
});

/** Waits until the writer has gone on after writes that failed. */
async function failsSometimes(t: TestContext, writer: ChildProcess): Promise<void> {
  let outcomes = '';
  writer.stdout!.setEncoding('utf8').on('data', (text: string) => (outcomes += text));
  await until('checkpoints, some of which fail', async () => {
    assert.equal(writer.exitCode, null, 'the writer has ended');
    return outcomes.length >= writes && outcomes.includes('x.');
  });
  const exited = once(writer, 'exit');
  writer.kill('SIGKILL');
  await exited;
  t.diagnostic(`${outcomes.replaceAll('.', '').length} of ${outcomes.length} writes failed`);
}
