import assert from 'node:assert/strict';
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { createExpendableFile } from './expendable-file.ts';
import { scratchDirectory, smallDisk } from '../../../../shared/src/disk/testing.ts';

const nothing = (): Uint8Array => new Uint8Array(0);
const noLoss = (reason: string): void => assert.fail(reason);

describe('best-effort file', () => {
  test('writes bytes in order, creates directories and flushes on close', async (t) => {
    const path = join(scratchDirectory(t), 'a/b/file');
    const file = createExpendableFile(path, { beginning: nothing, lost: noLoss });
    const parts = Array.from({ length: 2000 }, (_, index) => `${index},`.repeat(100));
    for (const [index, part] of parts.entries()) {
      file.append(Buffer.from(part));
      if (index % 500 === 0) await new Promise(setImmediate);
    }
    await file.close();
    file.append(Buffer.from('too late'));
    await file.close();
    assert.equal(readFileSync(path, 'utf8'), parts.join(''));
  });

  test('flushes appended data without a close', async (t) => {
    const path = join(scratchDirectory(t), 'file');
    const file = createExpendableFile(path, {
      beginning: () => Buffer.from('begin '),
      lost: noLoss,
    });
    file.append(Buffer.from('one '));
    file.append(Buffer.from('two'));
    while (!existsSync(path) || readFileSync(path, 'utf8') !== 'begin one two')
      await new Promise(setImmediate);
    await file.close();
  });

  test('drops bytes on a full disk with one warning, then recovers', async (t) => {
    const disk = smallDisk(t, 64);
    if (disk === undefined) return;
    const ballast = join(disk, 'ballast');
    writeFileSync(ballast, Buffer.alloc(48 * 1024));
    const logged: string[] = [];
    const file = createExpendableFile(join(disk, 'file'), {
      beginning: () => Buffer.from('begin '),
      lost: (reason) => logged.push(reason),
    });
    // More than there is room for.
    file.append(Buffer.alloc(256 * 1024, 'x'));
    while (logged.length === 0) await new Promise(setImmediate);
    rmSync(ballast);
    file.append(Buffer.from('whole'));
    await file.close();
    assert.equal(logged.length, 1);
    assert.match(logged[0]!, /ENOSPC/);
    assert.equal(readFileSync(join(disk, 'file'), 'utf8'), 'begin whole');
  });

  test('bounds its memory use while the disk hangs', async (t) => {
    const logged: string[] = [];
    const path = join(scratchDirectory(t), 'file');
    const file = createExpendableFile(path, {
      beginning: nothing,
      lost: (reason) => logged.push(reason),
      maximumWaitingBytes: 1000,
    });
    for (let index = 0; index < 100; index += 1) file.append(Buffer.alloc(100, 'x'));
    await file.close();
    assert.equal(readFileSync(path).length, 1000);
    assert.deepEqual(logged, ['the disk is too slow']);
  });
});
