import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Logger } from '@lockstep/shared';
import type { Plan } from '../training/core/plan.ts';
import type { StartedRun } from './callback.ts';
import type { RunEvent } from './run-events.ts';
import { adviceFor, createNetworkAdvice } from './network-advice.ts';

const star = { run: {} as Plan['run'], auditRate: 0, isMesh: false };
const best = { ...star, run: { ...star.run, wire: 'fp8-int8' as const }, isMesh: true };
const hosts = ['a', 'b', 'c', 'd'];
const slow = { rounds: 10, seconds: 20, networkSeconds: 16, sentBytes: 1e8, receivedBytes: 1e8 };

describe('network advice', () => {
  test('estimates the gain of all-reduce and bfloat16 on slow links', () => {
    assert.match(
      adviceFor(star, hosts, slow)!,
      /^Training waits 80 % .* 2\.2 times with --topology mesh [^;]*; 1\.7 times with --wire bf16-both [^;]*; 3\.1 times with these together/,
    );
  });

  test('suggests only options that would help', () => {
    assert.doesNotMatch(adviceFor(star, ['a'], slow)!, /mesh|--processes|--data|together/);
    assert.match(
      adviceFor(best, ['a', 'a', 'b', 'b'], slow)!,
      /speed: 1\.7 times with one worker a host[^;]*$/,
    );
    assert.match(
      adviceFor(best, hosts, { ...slow, receivedBytes: 1e6 })!,
      /speed: 4\.\d times with a copy of the data[^;]*$/,
    );
    assert.doesNotMatch(
      adviceFor({ ...star, auditRate: 1 }, hosts, slow)!,
      /mesh/,
      'audits need a star',
    );
    assert.equal(adviceFor(best, hosts, slow), undefined, 'nothing is left to choose');
    assert.equal(
      adviceFor(star, hosts, { ...slow, networkSeconds: 4 }),
      undefined,
      'it mostly computes',
    );
    assert.equal(
      adviceFor(star, hosts, { ...slow, sentBytes: 1e5, receivedBytes: 1e5 }),
      undefined,
      'latency, not bytes',
    );
  });

  test('does not suggest all-reduce if latency cancels the saved bytes', () => {
    // Two workers at 1 Gbit/s with fp8-int8, where a star is faster.
    const quick = {
      rounds: 720,
      seconds: 20,
      networkSeconds: 15,
      sentBytes: 8.5e8,
      receivedBytes: 8.5e8,
    };
    assert.equal(adviceFor({ ...best, isMesh: false }, ['a', 'b'], quick), undefined);
  });

  test('is logged once, and not for workers on the same host', () => {
    const linesWith = (host: string): string[] => {
      const lines: string[] = [];
      const callback = createNetworkAdvice('own', {
        info: (line: string) => void lines.push(line),
      } as Logger);
      callback.onStart!({ plan: star } as unknown as StartedRun);
      callback.onEvent!({
        do: 'record',
        entry: { event: 'worker-joined', worker: 'w', host },
      } as RunEvent);
      for (let step = 0; step < 100; step += 1) {
        for (const direction of ['sent', 'received'] as const)
          callback.onEvent!({ do: 'move-bytes', carrier: 'inline', direction, bytes: 1e6 });
        callback.onEvent!({
          do: 'time-round',
          seconds: { idle: 5, compute: 0.5, wait: 0.5 },
        } as RunEvent);
        callback.onEvent!({ do: 'report-step' } as RunEvent);
      }
      return lines;
    };
    assert.deepEqual(linesWith('own'), []);
    const [line, ...others] = linesWith('other');
    assert.match(line!, /^Training waits 50 %/);
    assert.deepEqual(others, []);
  });
});
