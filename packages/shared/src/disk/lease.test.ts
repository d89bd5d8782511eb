import assert from 'node:assert/strict';
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Clock, systemClock } from '../program/clock.ts';
import { scopeOfLocks } from './kernel-lock.ts';
import { type Lease, tryLeaseWithLock } from './lease.ts';
import { scratchDirectory } from './testing.ts';

/** Its holder never renews a lease, as if it were suspended. */
const stoppedClock: Clock = { nowMs: () => 0, after: () => ({ cancel() {} }) };
/** A thousand times as fast. */
const fastClock: Clock = {
  nowMs: () => systemClock.nowMs() * 1000,
  after: (delayMs, callback) => systemClock.after(Math.max(1, delayMs / 1000), callback),
};

async function take(path: string, clock: Clock): Promise<Lease & { hasWaited: boolean }> {
  let hasWaited = false;
  const lease = await tryLeaseWithLock(path, { clock, onWatch: () => (hasWaited = true) });
  assert.ok('release' in lease);
  return { ...lease, hasWaited };
}

describe('a lease with a lock', () => {
  test('is taken at once from a killed holder whose process id is in use again', async (t) => {
    const path = join(scratchDirectory(t), 'lock');
    const first = await take(path, stoppedClock);
    const left = readFileSync(path);
    await first.release();
    writeFileSync(path, left);
    const second = await take(path, fastClock);
    await second.release();
    assert.equal(second.hasWaited, (await scopeOfLocks()) === undefined);
  });

  test('is taken from a suspended holder once it has expired', async (t) => {
    const directory = scratchDirectory(t);
    const first = await take(join(directory, 'lock'), stoppedClock);
    const second = await take(join(directory, 'lock'), fastClock);
    assert.deepEqual([second.hasWaited, await first.isHeld()], [true, false]);
    await first.release();
    assert.deepEqual(readdirSync(directory), ['lock']);
    await second.release();
    assert.deepEqual(readdirSync(directory), []);
  });

  test('does not count as held after it was gone for a while', async (t) => {
    const path = join(scratchDirectory(t), 'lock');
    const lease = await take(path, fastClock);
    rmSync(path);
    while (!existsSync(path)) await sleep(1);
    assert.equal(await lease.isHeld(), false);
    await lease.release();
    assert.ok(!existsSync(path));
  });
});
