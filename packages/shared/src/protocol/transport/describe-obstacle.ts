import { type Diagnosis, type Obstacle, splitEndpoint } from './diagnose.ts';

/** A diagnosis that has found something in the way. */
export interface Blockage extends Diagnosis {
  readonly obstacle: Obstacle;
}

/** Says what keeps a worker from its coordinator, and what to do about it. */
export function describeObstacle({ endpoint, obstacle }: Blockage): string {
  const { host, port } = splitEndpoint(endpoint) ?? { host: endpoint, port: 0 };
  const printed = 'Give --connect the address that the coordinator prints at its start.';
  const sentences: Readonly<Record<Obstacle, string>> = {
    'no-socket': `Nothing listens at ${endpoint}, or this user may not open that socket. Start a coordinator with this --bind, or check the path: a relative one depends on the current directory.`,
    'unknown-name': `This machine does not know the name '${host}'. Check its spelling, or give --connect the coordinator's IP address.`,
    'no-name-server': `No name server answers for the name '${host}'. Give --connect the coordinator's IP address.`,
    'own-machine': `${host} is this machine, and nothing listens at its port ${port}. Start a coordinator here, or give --connect the address of the machine that has one.`,
    'no-route': `There is no route to ${host}: no machine has that address, it is in another network, or a firewall rejects the connection. ${printed} If it is that one, open its port ${port}.`,
    'no-answer': `${host} does not answer at port ${port}: a firewall drops the packets, or the machine is off. Open that port on the coordinator's machine, and in its cloud's security group.`,
    refused: `${host} refuses connections to port ${port}: no coordinator runs there, or it listens only for its own machine, or at another port. Check the port, or start it with --bind tcp://${host.includes(':') ? '[::]' : '0.0.0.0'}:${port} and --keys.`,
    closed: `${endpoint} ends every connection at once, as a tunnel or proxy does that has no coordinator behind it. Start the coordinator, or check where the tunnel leads.`,
    silent: `${endpoint} accepts connections, and then says nothing: another program listens there, or the coordinator is suspended. ${printed}`,
    'other-program': `Another program listens at ${endpoint}, such as the web server of the live page. ${printed}`,
    'large-packets': `Small packets reach ${host}, but large ones vanish: a tunnel or VPN on the way has a smaller MTU. Lower that of this machine or container, for example with 'ip link set eth0 mtu 1280'.`,
    'other-keys': `The coordinator at ${endpoint} breaks off every handshake: it uses other keys. Give --key a copy of a worker key from the coordinator's --keys folder.`,
  };
  return sentences[obstacle];
}
