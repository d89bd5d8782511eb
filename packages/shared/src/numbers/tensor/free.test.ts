import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { Dealer, Router } from 'zeromq';
import { createArenaFor } from '../kernels/workspace.ts';
import { collectGarbage, free } from './free.ts';

describe('freeing memory', () => {
  test('releases an array within a few event loop turns, without garbage collection', async () => {
    const bytes = 64 * 2 ** 20;
    const flat = new Float32Array(bytes / 4).fill(1);
    const before = process.memoryUsage().arrayBuffers;
    free(flat);
    assert.equal(flat.length, 0);
    for (let turn = 0; turn < 100 && process.memoryUsage().arrayBuffers > before - bytes; turn += 1)
      await setImmediate();
    assert.ok(process.memoryUsage().arrayBuffers <= before - bytes);
  });

  test('releases an unused arena by a garbage collection', async () => {
    const arena = new WeakRef(createArenaFor([8])(8).buffer);
    // A weak reference holds its target until the event loop's next turn.
    await setImmediate();
    collectGarbage();
    assert.equal(arena.deref(), undefined);
  });

  test('releases the memory of ZeroMQ frames', async (t) => {
    const router = new Router();
    const dealer = new Dealer();
    t.after(() => [router, dealer].forEach((socket) => socket.close()));
    await router.bind('tcp://127.0.0.1:*');
    dealer.connect(router.lastEndpoint!);
    const bytes = 64 * 2 ** 20;
    await dealer.send(Buffer.alloc(bytes));
    const [, frame] = await router.receive();
    const before = process.memoryUsage().external;
    free(frame!);
    assert.equal(frame!.length, 0);
    for (let turn = 0; turn < 100 && process.memoryUsage().external > before - bytes; turn += 1)
      await setImmediate();
    assert.ok(process.memoryUsage().external <= before - bytes);
  });

  test('does not free a view into a larger buffer', () => {
    const whole = Float32Array.of(1, 2, 3);
    free(whole.subarray(1));
    assert.deepEqual([...whole], [1, 2, 3]);
  });
});
