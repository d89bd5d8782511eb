import assert from 'node:assert/strict';
import { chmod, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { LockstepError } from '../../program/errors.ts';
import { createKeyPair } from '../transport/curve.ts';
import {
  coordinatorKeyText,
  faultOf,
  readAuthorizedWorkers,
  readCoordinatorKey,
  readWorkerKey,
  workerKeyText,
} from './key-file.ts';

const directory = await mkdtemp(join(tmpdir(), 'lockstep-keys-'));
after(() => rm(directory, { recursive: true, force: true }));
const path = join(directory, 'a.key');

async function put(text: string, mode = 0o600): Promise<void> {
  // Only root may write to a read-only file.
  await rm(path, { force: true });
  await writeFile(path, text);
  await chmod(path, mode);
}

const refused = (pattern: RegExp) => (error: unknown) =>
  error instanceof LockstepError && error.code === 'config-invalid' && pattern.test(error.message);

describe('key files', () => {
  test('round-trip through writing and reading', async () => {
    const pair = createKeyPair();
    await put(coordinatorKeyText(pair));
    assert.deepEqual(await readCoordinatorKey(path), pair);
    const keys = { ...pair, serverKey: createKeyPair().publicKey };
    await put(workerKeyText(keys));
    assert.deepEqual(await readWorkerKey(path), keys);
    await put(`# people\n\nfirst ${pair.publicKey}\n  second   ${keys.serverKey}  \n`);
    assert.deepEqual(
      [...(await readAuthorizedWorkers(path))],
      [
        [pair.publicKey, 'first'],
        [keys.serverKey, 'second'],
      ],
    );
    await put('# nobody\n');
    assert.equal((await readAuthorizedWorkers(path)).size, 0);
  });

  test('a malformed file is rejected with advice, without revealing the secret', async () => {
    await assert.rejects(
      readWorkerKey(join(directory, 'none.key')),
      refused(/none\.key cannot be read: ENOENT.*Copy a worker key/),
    );
    await assert.rejects(readWorkerKey(directory), refused(/./));
    await put(coordinatorKeyText(createKeyPair()));
    await assert.rejects(readWorkerKey(path), refused(/has no valid line 'coordinator-key KEY'/));
    const { secretKey } = createKeyPair();
    for (const text of [
      '',
      'nonsense',
      `public-key ${secretKey}\nsecret-key ${'#'.repeat(40)}`,
      `secret-key ${secretKey.slice(1)}`,
      `a b c\n${secretKey}`,
      `secret-key ${secretKey}"`,
    ]) {
      await put(text);
      await assert.rejects(
        readCoordinatorKey(path),
        (error: Error) => refused(/a\.key/)(error) && !error.message.includes(secretKey),
      );
    }
    for (const text of [
      'name',
      `name ${secretKey} more`,
      `na/me ${secretKey}`,
      'name short',
      secretKey,
    ]) {
      await put(text);
      await assert.rejects(
        readAuthorizedWorkers(path),
        (error: Error) =>
          refused(/line that is not 'NAME KEY'/)(error) && !error.message.includes(secretKey),
      );
    }
  });

  test(
    'a world-readable secret or a world-writable allowlist is rejected',
    { skip: process.platform === 'win32' && 'needs file modes' },
    async () => {
      const text = workerKeyText({ ...createKeyPair(), serverKey: createKeyPair().publicKey });
      for (const mode of [0o644, 0o640, 0o604, 0o660]) {
        await put(text, mode);
        await assert.rejects(
          readWorkerKey(path),
          refused(new RegExp(`can be read by others \\(mode 0${mode.toString(8)}\\).*chmod 600`)),
        );
      }
      await put(text, 0o400);
      await readWorkerKey(path);
      await put('# nobody', 0o662);
      await assert.rejects(
        readAuthorizedWorkers(path),
        refused(/can be changed by others \(mode 0662\).*chmod go-w/),
      );
      await put('# nobody', 0o644);
      await readAuthorizedWorkers(path);
    },
  );

  test("a group-readable file of root is accepted, but not another user's file", () => {
    const root = 0;
    const user = 1000;
    const other = 1001;
    assert.equal(faultOf({ mode: 0o100440, uid: root }, 'secret', user), undefined);
    assert.equal(faultOf({ mode: 0o100640, uid: root }, 'secret', user), undefined);
    assert.match(faultOf({ mode: 0o100644, uid: root }, 'secret', user)!, /read by others/);
    assert.match(faultOf({ mode: 0o100660, uid: root }, 'secret', user)!, /read by others/);
    assert.match(faultOf({ mode: 0o100440, uid: user }, 'secret', user)!, /read by others/);
    assert.match(faultOf({ mode: 0o100440, uid: root }, 'secret', root)!, /read by others/);
    assert.match(faultOf({ mode: 0o100600, uid: other }, 'secret', user)!, /another user/);
    assert.match(faultOf({ mode: 0o100600, uid: other }, 'list', root)!, /another user/);
  });
});
