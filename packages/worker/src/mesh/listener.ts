/**
 * Connections between the workers of a mesh. In a run with keys they are authenticated. Each worker
 * generates a key pair at its start, and sends the public key in READY, over its authenticated
 * connection to the coordinator. It then accepts only the keys that the coordinator lists.
 */
import { createSocket } from 'node:dgram';
import { lookup } from 'node:dns/promises';
import { isIPv6 } from 'node:net';
import {
  type ClientEvents,
  type ClientTransport,
  connect,
  connectWithKey,
  type Contact,
  createKeyPair,
  type Encryption,
  isLoopback,
  listen,
  listenWithKeys,
  LockstepError,
  msg,
  option,
  type PeerId,
  portRange,
  type ServerTransport,
  splitEndpoint,
  type Wildcard,
  wildcards,
} from '@lockstep/shared';

export interface MeshListener {
  /** Address at which other workers reach this one, and its public key if the run has keys. */
  readonly contact: Contact;
  readonly server: ServerTransport;
  /** Sets which workers may connect from now on, in a run with keys. */
  admit(contacts: readonly Contact[]): void;
  /** The address at which this worker connects to another. */
  addressOf(contact: Contact): string;
  connect(contact: Contact, events: ClientEvents): ClientTransport;
  /** Connects only for the handshake. The other worker hears nothing of that. */
  knock(contact: Contact, events: ClientEvents): ClientTransport;
  /** Whether this machine now has another address than the one in `contact`. */
  hasMoved(): Promise<boolean>;
}

export interface ListenerOptions {
  /** The address at which this worker has reached the coordinator, if its name has several. */
  readonly target?: (() => string) | undefined;
  /** The messages that the run encrypts, if it has keys. Default: all. */
  readonly encryption?: Encryption | undefined;
  /** The coordinator's wildcard address, if it listens on all interfaces. */
  readonly wildcard?: Wildcard | undefined;
  /** Values of `--mesh-port` and `--mesh-address`. */
  readonly ports?: string | undefined;
  readonly address?: string | undefined;
}

/**
 * Opens the port at which other workers of the mesh connect. `coordinator`: its address.
 * `hasKeys`: whether only admitted workers may connect, which is so unless the run is `--insecure`.
 */
export async function openListener(
  coordinator: string,
  peer: PeerId,
  hasKeys: boolean,
  {
    encryption = 'all',
    wildcard,
    ports,
    address,
    target = () => coordinator,
  }: ListenerOptions = {},
): Promise<MeshListener> {
  const own = hasKeys ? createKeyPair() : undefined;
  let admitted = new Set<string | undefined>();
  const keys = own && {
    secretKey: own.secretKey,
    allows: (publicKey: string) => admitted.has(publicKey),
  };
  const local = await addressTowards(target());
  const server = await listenAtFirstFree(hostToBind(local, wildcard, address), ports, (endpoint) =>
    keys === undefined ? listen(endpoint) : listenWithKeys(endpoint, { keys, encryption }),
  );
  const port = /:\d+$/.exec(server.endpoint)![0];
  const announced = address && `tcp://${address}${/:\d+$/.test(address) ? '' : port}`;
  const addressOf = (contact: Contact): string => withHostOf(coordinator, contact.address);
  const keysFor = ({ publicKey }: Contact) => own && { ...own, serverKey: publicKey! };
  return {
    contact: {
      address: announced ?? server.endpoint,
      ...(own === undefined ? {} : { publicKey: own.publicKey }),
    },
    server,
    admit: (contacts) => void (admitted = new Set(contacts.map(({ publicKey }) => publicKey))),
    addressOf,
    connect: (contact, events) =>
      own === undefined
        ? connect(addressOf(contact), peer, events)
        : connectWithKey(addressOf(contact), peer, events, keysFor(contact)!),
    knock: (contact, events) => connect(addressOf(contact), peer, events, keysFor(contact)),
    hasMoved: async () =>
      address === undefined && (await addressTowards(target()).catch(() => local)) !== local,
  };
}

/**
 * Where a worker listens. `local`: its address towards the coordinator. If that is loopback, the
 * worker is on the coordinator's host, and listens as the coordinator does.
 */
function hostToBind(
  local: string,
  wildcard: Wildcard | undefined,
  given: string | undefined,
): string {
  if (given !== undefined) return given.startsWith('[') || isIPv6(local) ? '[::]' : '0.0.0.0';
  if (wildcard !== undefined && isLoopback(local)) return wildcard;
  return isIPv6(local) ? `[${local}]` : local;
}

/** Replaces a wildcard in a worker's address by the coordinator's host, as this worker knows it. */
function withHostOf(coordinator: string, address: string): string {
  const wildcard = wildcards.find((each) => address.startsWith(`tcp://${each}:`));
  const host = /^tcp:\/\/(.+):\d+$/.exec(coordinator)?.[1] ?? '127.0.0.1';
  return wildcard === undefined ? address : address.replace(wildcard, host);
}

async function listenAtFirstFree(
  host: string,
  ports: string | undefined,
  open: (endpoint: string) => Promise<ServerTransport>,
): Promise<ServerTransport> {
  if (ports === undefined) return open(`tcp://${host}:0`);
  const [first, last] = portRange(ports);
  for (let port = first; port <= last; port += 1) {
    try {
      return await open(`tcp://${host}:${port}`);
    } catch (error) {
      if (!(error instanceof LockstepError)) throw error;
      if (error.code === 'address-in-use') continue;
      const problem = msg`This worker has no permission to listen at ${host}:${port}. Give another ${option('meshPort')}.`;
      throw new LockstepError(error.code, problem, { cause: error });
    }
  }
  throw new LockstepError(
    'address-in-use',
    msg`No port of ${option({ meshPort: ports })} is free at ${host}. Give a range FIRST-LAST with a port for each worker of this host, or two ports for each with ${option({ encrypt: 'control' })}.`,
  );
}

/**
 * Returns this host's address in the coordinator's network: that of a connected UDP socket, over
 * which nothing is sent.
 */
async function addressTowards(coordinator: string): Promise<string> {
  const { host, port } = splitEndpoint(coordinator) ?? {};
  if (host === undefined) return '127.0.0.1';
  // ZeroMQ calls a name at its first address of IPv4.
  const { address, family } = await lookup(host, 4).catch(() => lookup(host));
  const socket = createSocket(family === 6 ? 'udp6' : 'udp4');
  try {
    await new Promise<void>((resolve, reject) => {
      socket.once('error', reject);
      socket.connect(port!, address, resolve);
    });
    return socket.address().address;
  } finally {
    socket.close();
  }
}
