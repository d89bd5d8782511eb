import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readdirSync } from 'node:fs';
import {
  cp,
  mkdir,
  readFile,
  rename,
  rm,
  stat,
  truncate,
  unlink,
  writeFile,
} from 'node:fs/promises';
import { basename, join } from 'node:path';
import { describe, test } from 'node:test';
import type { TestContext } from 'node:test';
import { setImmediate as turn, setTimeout as pause } from 'node:timers/promises';
import { LockstepError, silentLogger } from '@lockstep/shared';
import { bundledProgram } from '../../../../../test/support/bundled-program.ts';
import { longOnly } from '../../../../../test/support/form.ts';
import { scratchDirectory, smallDisk } from '../../../../shared/src/disk/testing.ts';
import { readChosenCheckpoint } from '../run/chosen-checkpoint.ts';
import { readCheckpoint } from './read.ts';
import { openCheckpointStore } from './store.ts';
import { exampleCheckpoint, latestCheckpoint } from './testing.ts';

const fileNames = readdirSync;
const filesOfOne = 7;

describe('checkpoint store', () => {
  test('reads back a checkpoint, named after its position', async (t) => {
    const store = await openCheckpointStore(join(scratchDirectory(t), 'checkpoints'));
    const written = await store.write(exampleCheckpoint(500, 1));
    assert.equal(basename(written.path), 'step-000500-round-1');
    assert.deepEqual(await readCheckpoint(written.path), exampleCheckpoint(500, 1));
    const sizes = await Promise.all(
      fileNames(written.path).map(async (name) => (await stat(join(written.path, name))).size),
    );
    assert.equal(
      written.bytes,
      sizes.reduce((sum, size) => sum + size, 0),
    );
    assert.deepEqual(fileNames(store.directory), ['step-000500-round-1']);
  });

  // Hashed before they are written, and afterwards.
  for (const length of [257, 1_500_000]) {
    test(`stops reading arrays of ${length} once released, and never publishes an aborted checkpoint`, async (t) => {
      const store = await openCheckpointStore(scratchDirectory(t));
      const expected = exampleCheckpoint(1, 0, length);
      const checkpoint = structuredClone(expected);
      const spoil = (): void =>
        checkpoint.networks.forEach(({ weights, optimizer }) =>
          [weights, optimizer.slots['m']!].map((flat) => flat.fill(7)),
        );
      await store.write(checkpoint, { taken: spoil, signal: new AbortController().signal });
      assert.deepEqual((await latestCheckpoint(store.directory)).latest?.checkpoint, expected);
      const controller = new AbortController();
      controller.abort(new LockstepError('disk', 'Too slow.'));
      const next = { ...expected, cursor: exampleCheckpoint(2).cursor };
      await assert.rejects(
        store.write(next, { taken: () => {}, signal: controller.signal }),
        /Too slow/,
      );
      assert.deepEqual(fileNames(store.directory), ['step-000001']);
    });
  }

  test('finds the newest by step and round, not by name or date', async (t) => {
    const store = await openCheckpointStore(scratchDirectory(t), 9);
    for (const [step, round] of [
      [1_000_000, 1],
      [999_999, 0],
      [1_000_000, 0],
      [2, 1],
      [2, 0],
    ] as const)
      await store.write(exampleCheckpoint(step, round));
    const { latest, skipped } = await latestCheckpoint(store.directory);
    assert.equal(basename(latest!.path), 'step-1000000-round-1');
    assert.deepEqual(latest!.checkpoint.cursor, exampleCheckpoint(1_000_000, 1).cursor);
    assert.deepEqual(skipped, []);
  });

  test('finds the checkpoint at the end of a step, not one within the next', async (t) => {
    const run = scratchDirectory(t);
    const store = await openCheckpointStore(join(run, 'checkpoints'), 9);
    for (const [step, round] of [
      [1, 0],
      [2, 0],
      [2, 1],
      [3, 0],
    ] as const)
      await store.write(exampleCheckpoint(step, round));
    const read = (step: number) =>
      readChosenCheckpoint(run, { step, flagsFor: String }, silentLogger);
    const { path, checkpoint } = (await read(2))!;
    assert.equal(basename(path), 'step-000002');
    assert.deepEqual(checkpoint.cursor, exampleCheckpoint(2).cursor);
    assert.equal(basename((await latestCheckpoint(store.directory)).latest!.path), 'step-000003');
    await assert.rejects(
      read(4),
      (error) =>
        error instanceof LockstepError &&
        /no checkpoint of step 4.*step-000001/.test(error.message),
    );
  });

  test('has no latest checkpoint if there is none', async (t) => {
    const directory = join(scratchDirectory(t), 'none');
    assert.deepEqual(await latestCheckpoint(directory), { latest: undefined, skipped: [] });
    const store = await openCheckpointStore(directory);
    assert.deepEqual(await latestCheckpoint(store.directory), { latest: undefined, skipped: [] });
  });

  test('keeps the newest few, and always the one just written', async (t) => {
    const store = await openCheckpointStore(scratchDirectory(t), 2);
    for (const step of [1, 2, 3, 4]) await store.write(exampleCheckpoint(step));
    assert.deepEqual(fileNames(store.directory), ['step-000003', 'step-000004']);
    await store.write(exampleCheckpoint(1));
    assert.deepEqual(fileNames(store.directory), ['step-000001', 'step-000003', 'step-000004']);
    await assert.rejects(openCheckpointStore(store.directory, 0), /keep is 0/);
  });

  test('keeps the best checkpoint, however old it is', async (t) => {
    const store = await openCheckpointStore(scratchDirectory(t), 2);
    const taking = { taken: () => {}, signal: new AbortController().signal };
    for (const step of [1, 2, 3, 4, 5])
      await store.write(exampleCheckpoint(step), { ...taking, spare: () => [step < 2 ? 1 : 2] });
    assert.deepEqual(fileNames(store.directory), ['step-000002', 'step-000004', 'step-000005']);
  });

  test('keeps a requested checkpoint, and prunes those that follow it', async (t) => {
    const store = await openCheckpointStore(scratchDirectory(t), 2);
    store.keepNext();
    for (const step of [1, 2, 3, 4, 5])
      assert.equal((await store.write(exampleCheckpoint(step))).isKept, step === 1);
    assert.deepEqual(fileNames(store.directory), ['step-000001', 'step-000004', 'step-000005']);
  });

  test('a request during a write keeps the next checkpoint', async (t) => {
    const store = await openCheckpointStore(scratchDirectory(t));
    const taking = { taken: () => store.keepNext(), signal: new AbortController().signal };
    assert.equal((await store.write(exampleCheckpoint(1), taking)).isKept, false);
    assert.equal((await store.write(exampleCheckpoint(2))).isKept, true);
  });

  test('does not count corrupt checkpoints towards retention, and prunes old ones', async (t) => {
    const store = await openCheckpointStore(scratchDirectory(t), 2);
    for (const step of [1, 2]) await store.write(exampleCheckpoint(step));
    const damaged = join(store.directory, 'step-000002', 'generator.weights.bin');
    const bytes = await readFile(damaged);
    bytes[7]! ^= 1;
    await writeFile(damaged, bytes);
    const again = await openCheckpointStore(store.directory, 2);
    await again.write(exampleCheckpoint(3));
    assert.deepEqual(fileNames(store.directory), ['step-000001', 'step-000002', 'step-000003']);
    await again.write(exampleCheckpoint(4));
    assert.deepEqual(fileNames(store.directory), ['step-000003', 'step-000004']);
  });

  test('runs writes one after another', async (t) => {
    const store = await openCheckpointStore(scratchDirectory(t), 3);
    await Promise.all([5, 6, 6, 7, 8].map((step) => store.write(exampleCheckpoint(step))));
    assert.deepEqual(fileNames(store.directory), ['step-000006', 'step-000007', 'step-000008']);
    for (const step of [6, 7, 8])
      assert.deepEqual(
        await readCheckpoint(join(store.directory, `step-00000${step}`)),
        exampleCheckpoint(step),
      );
  });
});

test('the checkpoint store never exposes a partial checkpoint during writes and removals', async (t) => {
  const store = await openCheckpointStore(scratchDirectory(t), 1);
  const stopped = new AbortController();
  let looks = 0;
  const look = async (): Promise<void> => {
    while (!stopped.signal.aborted) {
      for (const name of fileNames(store.directory).filter((each) => each.startsWith('step-'))) {
        assert.ok([undefined, filesOfOne].includes(countFiles(join(store.directory, name))), name);
      }
      looks += 1;
      await turn();
    }
  };
  const write = async (): Promise<void> => {
    for (let step = 1; step <= 20; step += 1) await store.write(exampleCheckpoint(step % 4));
  };
  await Promise.all([look(), write().finally(() => stopped.abort())]);
  assert.ok(looks > 20, `only ${looks} looks`);
});

/** Undefined if the directory disappears meanwhile. */
function countFiles(directory: string): number | undefined {
  try {
    return fileNames(directory).length;
  } catch {
    return undefined;
  }
}

describe('overwriting a checkpoint', () => {
  test('replaces a corrupt or different checkpoint', async (t) => {
    const store = await openCheckpointStore(scratchDirectory(t));
    const { path } = await store.write(exampleCheckpoint(7));
    await truncate(join(path, 'generator.adam-m.bin'), 4);
    await store.write(exampleCheckpoint(7));
    assert.deepEqual(await readCheckpoint(path), exampleCheckpoint(7));
    const other = { ...exampleCheckpoint(7), lockstepVersion: 'another' };
    await store.write(other);
    assert.deepEqual(await readCheckpoint(path), other);
    assert.deepEqual(fileNames(store.directory), ['step-000007']);
  });
});

describe('a damaged checkpoint', () => {
  /**
   * Two checkpoints, the newer one damaged. The older must be found, the newer be named with its
   * fault.
   */
  async function damage(
    t: TestContext,
    act: (newest: string) => Promise<void>,
    sentence: RegExp,
  ): Promise<void> {
    const store = await openCheckpointStore(scratchDirectory(t));
    await store.write(exampleCheckpoint(1));
    const { path } = await store.write(exampleCheckpoint(2));
    await act(path);
    const { latest, skipped } = await latestCheckpoint(store.directory);
    assert.deepEqual(latest?.checkpoint, exampleCheckpoint(1));
    assert.equal(skipped.length, 1);
    assert.match(skipped[0]!, sentence);
    assert.ok(skipped[0]!.includes(path), skipped[0]);
  }

  test('is skipped if any file is truncated at any length', async (t) => {
    const directory = scratchDirectory(t);
    const store = await openCheckpointStore(directory);
    await store.write(exampleCheckpoint(1));
    const { path } = await store.write(exampleCheckpoint(2));
    for (const name of fileNames(path)) {
      const file = join(path, name);
      const whole = await readFile(file);
      for (const fraction of [0, 0.01, 0.99]) {
        await writeFile(file, whole.subarray(0, Math.floor(whole.length * fraction)));
        const { latest, skipped } = await latestCheckpoint(store.directory);
        assert.equal(basename(latest!.path), 'step-000001', `${name} cut at ${fraction}`);
        assert.ok(skipped[0]!.includes(file), skipped[0]);
      }
      await writeFile(file, whole.subarray(0, -1));
      assert.equal(
        basename((await latestCheckpoint(store.directory)).latest!.path),
        'step-000001',
        name,
      );
      await writeFile(file, whole);
      assert.equal(
        basename((await latestCheckpoint(store.directory)).latest!.path),
        'step-000002',
        name,
      );
    }
  });

  test('is skipped if any file has a flipped bit', async (t) => {
    const store = await openCheckpointStore(scratchDirectory(t));
    await store.write(exampleCheckpoint(1));
    const { path } = await store.write(exampleCheckpoint(2));
    for (const name of fileNames(path)) {
      const whole = await readFile(join(path, name));
      for (const at of [0, Math.floor(whole.length / 2), whole.length - 1]) {
        const flipped = Buffer.from(whole);
        flipped[at]! ^= 0x10;
        await writeFile(join(path, name), flipped);
        assert.equal(
          basename((await latestCheckpoint(store.directory)).latest!.path),
          'step-000001',
          `${name} at ${at}`,
        );
      }
      await writeFile(join(path, name), whole);
    }
  });

  test('is skipped if a file is missing', (t) =>
    damage(
      t,
      (path) => unlink(join(path, 'generator.adam-v.bin')),
      /generator\.adam-v\.bin is missing/,
    ));
  test('is skipped if checkpoint.json is missing', (t) =>
    damage(t, (path) => unlink(join(path, 'checkpoint.json')), /checkpoint\.json is missing/));
  test('is skipped if it is empty', (t) =>
    damage(
      t,
      (path) => rm(path, { recursive: true }).then(() => mkdir(path)),
      /checkpoint\.json is missing/,
    ));
  test('is skipped if it is a file instead of a directory', (t) =>
    damage(
      t,
      (path) => rm(path, { recursive: true }).then(() => writeFile(path, 'x')),
      /checkpoint\.json is missing/,
    ));
  test(
    'is skipped if a file is a pipe',
    { skip: process.platform === 'win32' && 'needs mkfifo' },
    (t) =>
      damage(
        t,
        async (path) => {
          await unlink(join(path, 'generator.weights.bin'));
          execFileSync('mkfifo', [join(path, 'generator.weights.bin')]);
        },
        /generator\.weights\.bin is not a regular file/,
      ),
  );
  test('is skipped if it has another format version', (t) =>
    damage(
      t,
      async (path) => {
        const file = join(path, 'checkpoint.json');
        await writeFile(
          file,
          (await readFile(file, 'utf8')).replace('"formatVersion": 3', '"formatVersion": 9'),
        );
      },
      /format version 9.* reads versions 1 to 3/,
    ));
  test('is skipped if its name does not match its contents', (t) =>
    damage(
      t,
      async (path) => {
        await rm(path, { recursive: true });
        await cp(join(path, '..', 'step-000001'), path, { recursive: true });
      },
      /holds the checkpoint step-000001/,
    ));
});

describe('opening the checkpoint store', () => {
  test('removes only the leftovers of a killed process', async (t) => {
    const directory = scratchDirectory(t);
    const store = await openCheckpointStore(directory);
    await store.write(exampleCheckpoint(1));
    for (const leftover of ['.tmp-step-000002', '.tmp-removed-step-000000']) {
      mkdirSync(join(directory, leftover));
      await writeFile(join(directory, leftover, 'generator.weights.bin'), 'half');
    }
    await writeFile(join(directory, 'notes.txt'), 'of the user');
    await openCheckpointStore(directory);
    assert.deepEqual(fileNames(directory), ['notes.txt', 'step-000001']);
  });

  test('restores a checkpoint whose replacement was never completed', async (t) => {
    const store = await openCheckpointStore(scratchDirectory(t));
    const { path } = await store.write(exampleCheckpoint(1));
    await rename(path, join(store.directory, '.tmp-replaced-step-000001'));
    await openCheckpointStore(store.directory);
    const { latest } = await latestCheckpoint(store.directory);
    assert.deepEqual(latest?.checkpoint, exampleCheckpoint(1));
    await cp(path, join(store.directory, '.tmp-replaced-step-000001'), { recursive: true });
    await openCheckpointStore(store.directory);
    assert.deepEqual(fileNames(store.directory), ['step-000001']);
  });
});

describe('checkpoints on a failing disk', () => {
  const isDiskError = (sentence: RegExp) => (error: unknown) =>
    error instanceof LockstepError && error.code === 'disk' && sentence.test(error.message);

  test('a file in place of the directory is named in the error', async (t) => {
    const file = join(scratchDirectory(t), 'checkpoints');
    await writeFile(file, '');
    await assert.rejects(
      openCheckpointStore(file),
      isDiskError(/checkpoints: there is a file where a directory is needed/),
    );
  });

  test('full or read-only: older checkpoints stay, and nothing unfinished is left', async (t) => {
    const mounted = smallDisk(t, 256);
    if (mounted === undefined) return;
    const store = await openCheckpointStore(join(mounted, 'checkpoints'));
    await store.write(exampleCheckpoint(1));
    await assert.rejects(
      store.write(exampleCheckpoint(2, 0, 40_000)),
      isDiskError(/step-000002: the disk is full \(ENOSPC\)\. Free space/),
    );
    assert.deepEqual(fileNames(store.directory), ['step-000001']);
    assert.deepEqual(
      (await latestCheckpoint(store.directory)).latest?.checkpoint,
      exampleCheckpoint(1),
    );
    await store.write(exampleCheckpoint(3));
    execFileSync('mount', ['-o', 'remount,ro', mounted]);
    await assert.rejects(
      store.write(exampleCheckpoint(4)),
      isDiskError(/step-000004: its file system is read-only \(EROFS\)/),
    );
    assert.deepEqual(
      (await latestCheckpoint(store.directory)).latest?.checkpoint,
      exampleCheckpoint(3),
    );
  });
});

// The simulator tries these moments too, and test/faults/checkpoints.test.ts kills a real coordinator.
describe('kill -9 while writing checkpoints', { skip: longOnly }, () => {
  const here = (name: string): string => JSON.stringify(new URL(name, import.meta.url).href);
  // Five stores at once in one process: each kill hits five of them, at five different points.
  const program = `
    import { latestCheckpoint } from ${here('./read.ts')};
    import { openCheckpointStore } from ${here('./store.ts')};
    import { exampleCheckpoint } from ${here('./testing.ts')};
    for (const directory of process.argv.slice(1)) write(directory);
    async function write(directory) {
      const store = await openCheckpointStore(directory, 2);
      const { latest } = await latestCheckpoint(store.directory);
      for (let step = (latest?.checkpoint.cursor.step ?? 0) + 1; ; step += 1) await store.write(exampleCheckpoint(step, 0, 5000));
    }
  `;

  const whole = (directory: string): string[] =>
    fileNames(directory).filter((name) => name.startsWith('step-'));
  const unfinished = (directory: string): string[] =>
    fileNames(directory).filter((name) => name.startsWith('.tmp-'));

  function unfinishedFiles(directory: string): number {
    return unfinished(directory).reduce(
      (sum, name) => sum + (countFiles(join(directory, name)) ?? 0),
      0,
    );
  }

  /**
   * Kills a writing child as soon as it has finished a checkpoint in each directory and `files`
   * files of another in the first.
   */
  async function killAmid(directories: readonly string[], files: number): Promise<void> {
    const before = directories.map((directory) => whole(directory).join());
    const child = spawn(process.execPath, [...(await bundledProgram(program)), ...directories], {
      stdio: ['ignore', 'ignore', 'inherit'],
    });
    const exit = once(child, 'exit');
    const ready = (): boolean =>
      directories.every((directory, index) => whole(directory).join() !== before[index]);
    while (child.exitCode === null && !(ready() && unfinishedFiles(directories[0]!) >= files))
      await pause(1);
    child.kill('SIGKILL');
    assert.deepEqual(await exit, [null, 'SIGKILL']);
  }

  test('leaves only whole checkpoints, at 20 different moments', async (t) => {
    const directories = Array.from({ length: 5 }, () => scratchDirectory(t));
    const reached = directories.map(() => 0);
    let amid = 0;
    for (const files of [0, 2, 4, 6]) {
      await killAmid(directories, files);
      for (const [index, directory] of directories.entries()) {
        amid += unfinished(directory).length;
        const { latest, skipped } = await latestCheckpoint(directory);
        assert.deepEqual(skipped, []);
        const { step } = latest!.checkpoint.cursor;
        assert.ok(step > reached[index]!, `went on from ${reached[index]} to ${step}`);
        assert.deepEqual(latest!.checkpoint, exampleCheckpoint(step, 0, 5000));
        for (const name of whole(directory)) await readCheckpoint(join(directory, name));
        reached[index] = step;
      }
    }
    assert.ok(amid > 0, 'no kill hit an unfinished checkpoint');
    for (const directory of directories) {
      await openCheckpointStore(directory, 2);
      assert.deepEqual(fileNames(directory), whole(directory));
    }
  });
});
