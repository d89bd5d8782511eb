import assert from 'node:assert/strict';
import { EventEmitter, once } from 'node:events';
import { closeSync, openSync, readFileSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import type { Frames } from '../transport/transport.ts';
import { openMailbox } from './mailbox.ts';

const offerOf = (doorbell: number) => ({ pid: process.pid, descriptor: 0, token: '', doorbell });

function openBoth(t: TestContext) {
  const memory = new Float32Array(64);
  const heard = new EventEmitter();
  const [coordinator, worker] = (['coordinator', 'worker'] as const).map((side) =>
    openMailbox(memory, side, (frames) => heard.emit(side, frames)),
  );
  // A doorbell does not keep a process alive.
  const alive = setInterval(() => {}, 1000);
  t.after(() => (clearInterval(alive), coordinator!.close(), worker!.close()));
  const next = async (side: string) =>
    ((await once(heard, side))[0] as Frames).map((frame) => [...frame]);
  return { memory, coordinator: coordinator!, worker: worker!, next };
}

describe('shared-memory mailbox', { skip: process.platform !== 'linux' && 'needs Linux' }, () => {
  test('carries messages in both directions, frame by frame', async (t) => {
    const { coordinator, worker, next } = openBoth(t);
    assert.ok(coordinator.connect(offerOf(worker.doorbell)));
    assert.ok(worker.connect(offerOf(coordinator.doorbell)));
    for (let round = 0; round < 3; round += 1) {
      assert.ok(coordinator.post([Uint8Array.of(round, 2), Uint8Array.of(), Uint8Array.of(3)]));
      assert.ok(worker.post([Uint8Array.of(9, round)]));
      assert.deepEqual(await Promise.all([next('worker'), next('coordinator')]), [
        [[round, 2], [], [3]],
        [[9, round]],
      ]);
    }
  });

  test('refuses a message that is too long or has no receiver', (t) => {
    const { coordinator, worker } = openBoth(t);
    assert.equal(coordinator.post([Uint8Array.of(1)]), false);
    coordinator.connect(offerOf(worker.doorbell));
    assert.equal(coordinator.post([new Uint8Array(97)]), false);
    assert.equal(coordinator.post(Array.from({ length: 8 }, () => Uint8Array.of(1))), false);
    assert.equal(coordinator.post([new Uint8Array(96)]), true);
  });

  test('never reads past its half, whatever lengths the peer wrote', async (t) => {
    const { memory, coordinator, worker, next } = openBoth(t);
    worker.connect(offerOf(coordinator.doorbell));
    worker.post([Uint8Array.of(1)]);
    new Uint8Array(memory.buffer).fill(255);
    assert.equal((await next('coordinator')).flat().length, 96);
  });

  test('accepts only a pipe for wake-ups', async (t) => {
    const directory = await mkdtemp(join(tmpdir(), 'lockstep-mailbox-'));
    const file = openSync(join(directory, 'file'), 'w');
    t.after(() => (closeSync(file), rm(directory, { recursive: true })));
    const { coordinator } = openBoth(t);
    assert.equal(coordinator.connect(offerOf(file)), false);
    assert.equal(coordinator.post([Uint8Array.of(1)]), false);
    assert.equal(readFileSync(join(directory, 'file')).length, 0);
  });
});
