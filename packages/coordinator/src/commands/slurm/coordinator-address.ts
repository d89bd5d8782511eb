/** Finds the address at which the workers of a Slurm job reach its coordinator. */
import { execFile } from 'node:child_process';
import { lookup } from 'node:dns/promises';
import { promisify } from 'node:util';
import { LockstepError } from '@lockstep/shared';

const scontrolTimeoutMs = 60_000;

const thisMachine = {
  showNode: async (node: string): Promise<string> =>
    (await promisify(execFile)('scontrol', ['show', 'node', node], { timeout: scontrolTimeoutMs }))
      .stdout,
  lookup: (name: string): Promise<unknown> => lookup(name),
};

/**
 * Returns `bind` if that names a host, and else its port on the first of `nodes`. Throws `usage` for
 * an endpoint that other nodes cannot know, and `address-invalid` if that node has no address.
 */
export async function coordinatorAddress(
  bind: string,
  nodes: string,
  machine = thisMachine,
): Promise<string> {
  const [, host, port] = /^tcp:\/\/(.*):([1-9]\d*)$/.exec(bind) ?? [];
  if (host === undefined)
    throw new LockstepError(
      'usage',
      `--bind ${bind}: with Slurm the address must be tcp://HOST:PORT with a fixed port, since workers take the port from this flag.`,
    );
  if (!['*', '0.0.0.0', '[::]'].includes(host)) return bind;
  const address = await addressOf(firstNode(nodes), machine);
  return `tcp://${address.includes(':') ? `[${address}]` : address}:${port}`;
}

/** The first name in a host list of Slurm: `rack1-n08` in `rack[1-2]-n[08-11,15],login`. */
function firstNode(nodes: string): string {
  return nodes.replaceAll(/\[(\d+)[^\]]*\]/g, '$1').split(',')[0]!;
}

/**
 * Slurm's own address of a node, since its name need not resolve. In a container, scontrol is
 * usually missing or cannot reach Slurm, and the name has to do.
 */
async function addressOf(node: string, machine: typeof thisMachine): Promise<string> {
  let problem = 'prints no NodeAddr';
  try {
    const address = /\bNodeAddr=(\S+)/.exec(await machine.showNode(node))?.[1];
    if (address !== undefined) return address;
  } catch (error) {
    problem = `failed (${(error as Error).message.trim().split('\n').at(-1)})`;
  }
  await machine.lookup(node).catch((cause: unknown) => {
    throw new LockstepError(
      'address-invalid',
      `Workers cannot find the coordinator's node: the name ${node} does not resolve, and 'scontrol show node ${node}' ${problem}. Give that node's address with --bind tcp://HOST:PORT.`,
      { cause },
    );
  });
  return node;
}
