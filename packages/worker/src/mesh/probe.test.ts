import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Clock, Probed } from '@lockstep/shared';
import { startProbe } from './probe.ts';

test('a probe names the worker that it cannot reach, and reports again once the port is open', () => {
  const due: (() => void)[] = [];
  const clock: Clock = {
    nowMs: () => 0,
    after: (_delayMs, callback) => (due.push(callback), { cancel() {} }),
  };
  const open = new Map<string, () => void>();
  const listener = {
    addressOf: (contact: string) => contact,
    knock: (contact: string, { up }: { up: () => void }) => {
      open.set(contact, up);
      return { close: async () => {} };
    },
  };
  const members = ['a', 'b', 'c'].map((peer) => ({ peer, contact: `${peer}:7000` }));
  const reports: Probed[] = [];
  const order = { type: 'probe', members, targets: ['b', 'c'] };
  void startProbe(order as never, listener as never, clock, (probed) => reports.push(probed));
  const look = (times: number): void => {
    for (let count = 0; count < times; count += 1) due.shift()?.();
  };

  look(1);
  open.get('b:7000')!();
  look(1000);
  open.get('c:7000')!();
  look(1);
  assert.deepEqual(
    reports.map(({ reached, unreachable }) => [reached, unreachable]),
    [
      [['b'], { peer: 'c', address: 'c:7000' }],
      [['b', 'c'], undefined],
    ],
  );
  assert.deepEqual(due, []);
});
