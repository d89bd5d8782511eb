/**
 * Connections between the workers of a mesh.
 *
 * In a run with keys these are closed to strangers: each worker makes a key pair for its life,
 * tells the coordinator the public half in READY, over the connection that proved who it is, and
 * lets in those whom the coordinator names.
 */
import { createSocket } from 'node:dgram';
import { lookup } from 'node:dns/promises';
import {
  type ClientEvents,
  type ClientKeys,
  type ClientTransport,
  connect,
  connectWithKey,
  type Contact,
  createKeyPair,
  type Encryption,
  hostAndPort,
  listen,
  listenWithKeys,
  type PeerId,
  type ServerTransport,
} from '@lockstep/shared';

export interface MeshListener {
  /** Address at which other workers reach this one, and its public key if the run has keys. */
  readonly contact: Contact;
  readonly server: ServerTransport;
  /** Sets which workers may connect from now on, in a run with keys. */
  admit(contacts: readonly Contact[]): void;
  connect(contact: Contact, events: ClientEvents): ClientTransport;
}

/**
 * Opens the port at which other workers of the mesh connect. `coordinator`: its address. `key`:
 * this worker's key for the run, if it has keys. `encryption`: what that run encrypts.
 */
export async function openListener(
  coordinator: string,
  peer: PeerId,
  key: ClientKeys | undefined,
  encryption: Encryption = 'all',
): Promise<MeshListener> {
  const own = key === undefined ? undefined : createKeyPair();
  let admitted = new Set<string | undefined>();
  const address = `tcp://${hostAndPort(await addressTowards(coordinator), 0)}`;
  const keys = own && {
    secretKey: own.secretKey,
    allows: (publicKey: string) => admitted.has(publicKey),
  };
  const server = await (keys === undefined
    ? listen(address)
    : listenWithKeys(address, { keys, encryption }));
  return {
    contact: {
      address: server.endpoint,
      ...(own === undefined ? {} : { publicKey: own.publicKey }),
    },
    server,
    admit: (contacts) => void (admitted = new Set(contacts.map(({ publicKey }) => publicKey))),
    connect: ({ address, publicKey: serverKey }, events) =>
      own === undefined
        ? connect(address, peer, events)
        : connectWithKey(address, peer, events, { ...own, serverKey: serverKey! }),
  };
}

/**
 * Returns this host's address in the coordinator's network: that of a connected UDP socket, over
 * which nothing is sent.
 */
async function addressTowards(coordinator: string): Promise<string> {
  const [, host, port] = /^tcp:\/\/\[?([^\]]+)\]?:(\d+)$/.exec(coordinator) ?? [];
  if (host === undefined) return '127.0.0.1';
  const { address, family } = await lookup(host);
  const socket = createSocket(family === 6 ? 'udp6' : 'udp4');
  try {
    await new Promise<void>((resolve, reject) => {
      socket.once('error', reject);
      socket.connect(Number(port), address, resolve);
    });
    return socket.address().address;
  } finally {
    socket.close();
  }
}
