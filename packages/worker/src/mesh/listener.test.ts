import assert from 'node:assert/strict';
import { describe, test, type TestContext } from 'node:test';
import { type ListenerOptions, type MeshListener, openListener } from './listener.ts';

async function open(
  t: TestContext,
  coordinator: string,
  options: ListenerOptions = {},
): Promise<MeshListener> {
  const listener = await openListener(coordinator, 'worker', false, options);
  t.after(() => listener.server.close(0));
  return listener;
}

const portOf = ({ server }: MeshListener): number => Number(/\d+$/.exec(server.endpoint)![0]);
const local = 'tcp://127.0.0.1:5555';

describe('mesh listener', () => {
  test("a worker on a public coordinator's machine is reached at the coordinator's host", async (t) => {
    const closed = await open(t, local);
    const beside = await open(t, local, { wildcard: '0.0.0.0' });
    assert.equal(closed.contact.address, `tcp://127.0.0.1:${portOf(closed)}`);
    const other = await open(t, 'tcp://localhost:5555');
    assert.equal(other.addressOf(beside.contact), `tcp://localhost:${portOf(beside)}`);
    assert.equal(other.addressOf(closed.contact), closed.contact.address);
  });

  test('--mesh-port takes the first free port, or fails with advice', async (t) => {
    const taken = portOf(await open(t, local));
    await assert.rejects(open(t, local, { ports: String(taken) }), {
      code: 'address-in-use',
      message: /^No port of --mesh-port \d+ is free at 127.0.0.1. Give a range/,
    });
    const last = Math.min(65_535, taken + 50);
    const next = portOf(await open(t, local, { ports: `${taken}-${last}` }));
    assert.ok(taken < next && next <= last, `${next} after ${taken}`);
  });

  test('announces --mesh-address, adding the actual port if it has none', async (t) => {
    const named = await open(t, local, { address: 'gpu-7.example' });
    assert.equal(named.contact.address, `tcp://gpu-7.example:${portOf(named)}`);
    assert.match(named.server.endpoint, /^tcp:\/\/0\.0\.0\.0:/);
    assert.equal(
      (await open(t, local, { address: 'nat:31000' })).contact.address,
      'tcp://nat:31000',
    );
  });
});
