import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { measureTraffic } from './network-traffic.ts';
import type { RunEvent } from './run-events.ts';

/** Plays 100 steps with a worker on `host`, and returns what was measured. */
function measure(host: string): unknown[] {
  const measured: unknown[] = [];
  const emit = measureTraffic('own', (...values) => measured.push(...values) > 0).onEvent!;
  emit({ do: 'record', entry: { event: 'worker-joined', worker: 'w', host } } as RunEvent);
  for (let step = 0; step < 100; step += 1) {
    for (const direction of ['sent', 'received'] as const)
      emit({ do: 'move-bytes', carrier: 'inline', direction, bytes: 1e6 });
    emit({ do: 'time-round', seconds: { idle: 5, compute: 0.5, wait: 0.5 } } as RunEvent);
    emit({ do: 'report-step' } as RunEvent);
  }
  return measured;
}

describe('measureTraffic', () => {
  test('reports 20 seconds of traffic once, without idle time', () => {
    assert.deepEqual(measure('other'), [
      { isMesh: false, hosts: ['other'] },
      { rounds: 20, seconds: 20, networkSeconds: 10, sentBytes: 2e7, receivedBytes: 2e7 },
    ]);
  });

  test("ignores workers on the coordinator's host", () => {
    assert.deepEqual(measure('own'), []);
  });
});
