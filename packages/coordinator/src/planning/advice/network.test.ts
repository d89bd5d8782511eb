import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Plan } from '../../training/core/plan.ts';
import { advise, withoutPlanner } from './advise.ts';
import { findSlowNetwork, type Traffic } from './network.ts';

const star = { run: {} as Plan['run'], auditRate: 0, isMesh: false };
const best = { ...star, run: { ...star.run, wire: 'fp8-int8' as const }, isMesh: true };
const hosts = ['a', 'b', 'c', 'd'];
const slow = { rounds: 10, seconds: 20, networkSeconds: 16, sentBytes: 1e8, receivedBytes: 1e8 };

function adviceFor(setting: typeof star, ofHosts: string[], traffic: Traffic): string | undefined {
  const finding = findSlowNetwork({ ...setting, hosts: ofHosts }, traffic);
  return finding && advise(finding, withoutPlanner).print();
}

describe('findSlowNetwork', () => {
  test('predicts the gains of a mesh and bfloat16 on slow links', () => {
    assert.match(
      adviceFor(star, hosts, slow)!,
      /^Training waits 80 % .* 2\.2 times with --topology mesh [^;]*; 1\.7 times with --wire bf16-both [^;]*; 3\.1 times with these together/,
    );
  });

  test('names only the options that help', () => {
    assert.doesNotMatch(adviceFor(star, ['a'], slow)!, /mesh|--processes|--data|together/);
    assert.match(
      adviceFor(best, ['a', 'a', 'b', 'b'], slow)!,
      /speed: 1\.7 times with one worker per host[^;]*$/,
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

  test('advises no mesh if its latency outweighs the saved bytes', () => {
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
});
