import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { coordinatorAddress } from './coordinator-address.ts';

const everywhere = 'tcp://0.0.0.0:24567';
const failing = (message: string) => (): Promise<never> => Promise.reject(new Error(message));
const container = { showNode: failing('spawn scontrol ENOENT'), lookup: async () => {} };
const withoutNames = { ...container, lookup: failing('ENOTFOUND') };

describe("the address of a Slurm job's coordinator", () => {
  test("is the first node's NodeAddr, where scontrol answers", async () => {
    for (const [bind, address, expected] of [
      [everywhere, '10.0.0.2', 'tcp://10.0.0.2:24567'],
      ['tcp://*:6000', 'n2-ib', 'tcp://n2-ib:6000'],
      ['tcp://[::]:6000', 'fe80::1', 'tcp://[fe80::1]:6000'],
    ] as const) {
      const showNode = async (node: string): Promise<string> =>
        node === 'n2' ? `NodeName=n2 Arch=x86_64\n   NodeAddr=${address} NodeHostName=two\n` : '';
      assert.equal(
        await coordinatorAddress(bind, 'n[2-3]', { ...withoutNames, showNode }),
        expected,
      );
    }
  });

  test('is the first name of the host list, without scontrol', async () => {
    for (const [nodes, first] of Object.entries({
      'gpu-a.example': 'gpu-a.example',
      'b7,a[1-2]': 'b7',
      'nid[000998-001002]': 'nid000998',
      'n[7,1-3],m[1-2]': 'n7',
      'rack[1-2]-n[08-11,15],login': 'rack1-n08',
      'n[3-4]-ib': 'n3-ib',
    }))
      assert.equal(await coordinatorAddress(everywhere, nodes, container), `tcp://${first}:24567`);
  });

  test('is that of --bind, if it names a host', async () => {
    assert.equal(await coordinatorAddress('tcp://ib0:6000', 'n1', withoutNames), 'tcp://ib0:6000');
  });

  test('needs a fixed TCP port', async () => {
    for (const bind of ['tcp://0.0.0.0:0', 'tcp://0.0.0.0:*', 'ipc:///tmp/x'])
      await assert.rejects(coordinatorAddress(bind, 'n1', container), {
        code: 'usage',
        message: /workers take the port from this flag/,
      });
  });

  test('is asked of the user if neither scontrol nor the name gives one', async () => {
    for (const [showNode, message] of [
      [container.showNode, /n1 does not resolve.* \(spawn scontrol ENOENT\)\. Give .* --bind/],
      [failing('Command failed\nno munge\n'), /failed \(no munge\)/],
      [async () => 'NodeName=n1', /prints no NodeAddr/],
    ] as const)
      await assert.rejects(
        coordinatorAddress(everywhere, 'n[1-2]', { ...withoutNames, showNode }),
        {
          code: 'address-invalid',
          message,
        },
      );
  });
});
