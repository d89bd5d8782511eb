import assert from 'node:assert/strict';
import { closeSync, openSync } from 'node:fs';
import { devNull } from 'node:os';
import { describe, test } from 'node:test';
import { atOnce, createCarriers } from '@lockstep/shared';
import { createSharing } from './sharing.ts';

const skip = process.platform === 'darwin' && 'macOS shares no memory';

describe("a worker's shared memory", () => {
  test('a gradient is read in place until its buffer is reused', { skip }, (t) => {
    const sharing = createSharing();
    const coordinator = createCarriers('auto');
    t.after(() => [sharing, coordinator].forEach((each) => each.close()));
    assert.equal(sharing.memoryFor('0', 3, 5), undefined);
    sharing.open(coordinator.greet('worker', sharing.offer));
    coordinator.settle('worker', 'shm');
    let before;
    // Phases differ in length.
    for (const [version, length] of [3, 5, 3].entries()) {
      const live = sharing.memoryFor('0', length, 5)!.fill(version + 1);
      if (before !== undefined)
        assert.equal(atOnce(coordinator.of('worker').unpack(before, [])), undefined);
      const { payload } = atOnce(sharing.carrier().pack([{ key: '0', version, room: 5, live }]));
      const [read] = atOnce(coordinator.of('worker').unpack(payload, [])) as Float32Array[];
      assert.deepEqual([...read!], Array(length).fill(version + 1));
      live[0] = 9;
      assert.equal(read![0], 9);
      before = payload;
    }
  });

  test(
    "a worker that sends HELLO twice can still use the first WELCOME's mailbox",
    { skip: process.platform !== 'linux' && 'needs Linux' },
    async (t) => {
      const sharing = createSharing();
      const coordinator = createCarriers('auto');
      // A doorbell does not keep a process alive.
      const alive = setInterval(() => {}, 1000);
      t.after(() => (clearInterval(alive), sharing.close(), coordinator.close()));
      sharing.listen(() => {});
      // Descriptors that become free between the two would be taken by a second mailbox.
      const earlier = [0, 1, 2, 3].map(() => openSync(devNull, 'r'));
      const first = coordinator.greet('worker', sharing.offer);
      earlier.forEach((descriptor) => closeSync(descriptor));
      coordinator.greet('worker', sharing.offer);
      sharing.open(first);
      assert.ok(sharing.hasMailbox());
      const received = new Promise((resolve) => coordinator.listen(resolve));
      assert.ok(sharing.post([Uint8Array.of(1)]));
      assert.equal(await received, 'worker');
    },
  );
});
