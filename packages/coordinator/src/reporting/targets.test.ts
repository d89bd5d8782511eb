/** What Prometheus is told to scrape, by the address that it asked. */
import assert from 'node:assert/strict';
import { hostname } from 'node:os';
import { describe, test } from 'node:test';
import { create, hello, ready } from '../training/core/testing.ts';
import { step } from '../training/core/step.ts';
import { targetsOf } from './targets.ts';

const workers = { near: `${hostname()}:7001`, far: 'node7:7002', bound: '10.0.0.7:7003' };

function listed(host: string, asked?: string): readonly string[] {
  const state = create();
  for (const [name, metricsAddress] of Object.entries(workers)) {
    step(state, { ...hello(name), metricsAddress } as never, 0);
    step(state, ready(state, name), 0);
  }
  return targetsOf({ runId: 'r' }, { host, port: 9464 }, state, (name) => name, asked).flatMap(
    ({ targets }) => targets,
  );
}

describe('Prometheus service discovery', () => {
  test('lists a wildcard-bound coordinator and its local workers under the requested host', () => {
    const others = ['node7:7002', '10.0.0.7:7003'];
    assert.deepEqual(listed('0.0.0.0', 'host.docker.internal:9464'), [
      'host.docker.internal:9464',
      'host.docker.internal:7001',
      ...others,
    ]);
    // Its port is published under another number.
    assert.deepEqual(listed('::', '[fd00::1]:80').slice(0, 2), ['[fd00::1]:80', '[fd00::1]:7001']);
    assert.deepEqual(listed('0.0.0.0'), [`${hostname()}:9464`, workers.near, ...others]);
  });

  test('lists a coordinator bound to one address under that address', () => {
    assert.equal(listed('10.77.0.1', 'host.docker.internal:9464')[0], '10.77.0.1:9464');
  });
});
