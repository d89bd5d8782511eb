/**
 * The transport over ZeroMQ, tcp:// and ipc://: a ROUTER socket in the coordinator, a DEALER in
 * each worker.
 *
 * A client says its name in every message (`routes.ts`) instead of giving it to ZeroMQ as its
 * routing id, which would be the same on each of its connections: docs/decisions/protocol.md.
 */
import { randomInt } from 'node:crypto';
import { constants, networkInterfaces } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { Dealer, Router, version } from 'zeromq';
import { msg, option } from '../../program/user-message.ts';
import { isReservedPort, reservedPort } from '../../program/http/listen.ts';
import { LockstepError } from '../../program/errors.ts';
import { system } from '../../program/system.ts';
import {
  type ClientKeys,
  type ClientPassword,
  clientOptions,
  createServerSecurity,
  curveOverheadBytes,
  type HandshakeRefusal,
  refusalOf,
  type ServerKeys,
  type ServerPassword,
  type ServerSecurity,
} from './curve.ts';
import { isSocketTaken, removeSocketFile } from './socket-file.ts';
import { watchConnection } from './watch-connection.ts';
import { longPieceBytes } from './pieces.ts';
import {
  createClientMessages,
  createServerMessages,
  disconnectMessage,
} from './socket-messages.ts';
import type { ClientEvents, ClientTransport, PeerId, ServerTransport } from './transport.ts';

/**
 * Number of the socket option ZMQ_DISCONNECT_MSG (libzmq 4.3.5, zmq_setsockopt): the ROUTER
 * receives this frame from a peer whose connection went away, after everything else that peer sent.
 * A draft option, present in every prebuilt zeromq.js; without it a killed worker could only be
 * found by time-out.
 */
const disconnectMessageOption = 111;

/**
 * Options of all sockets. By default ZeroMQ queues a thousand messages, waits for ever at exit and
 * never notices a silent peer.
 */
const commonOptions = {
  // For each worker, one WORK and its RESULT are under way, and a handful of small messages; in a
  // mesh also up to a hundred segments.
  sendHighWaterMark: 256,
  // No bound on messages that wait to be read: a connection that breaks while libzmq has stopped
  // reading it ends the process at its next heartbeat
  // (https://github.com/zeromq/libzmq/issues/4364), and 16 messages of any length are no bound on
  // memory. `backlog.ts` bounds them.
  receiveHighWaterMark: 0,
  // ZeroMQ applies this limit to each of its frames, which are our pieces.
  maxMessageSize: longPieceBytes + curveOverheadBytes,
  linger: 1000,
  // Answered by ZeroMQ's own thread, so a worker that computes stays connected, and a frozen or
  // unplugged one does not. Every frame that arrives counts as an answer: a slow link is not a dead
  // one.
  heartbeatInterval: 1000,
  heartbeatTimeout: 5000,
  heartbeatTimeToLive: 6000,
} as const;

/** Under a profiler, about one call in a thousand is interrupted. */
const mostAttempts = 10;
/**
 * How long to wait for an address that was just closed: if it is still in use then, another program
 * has it.
 */
const releaseTimeoutMs = 10_000;

export interface ListenOptions {
  /**
   * Which clients may connect: those with a known key, or with the password. Without it, everybody
   * may.
   */
  readonly keys?: ServerKeys | ServerPassword | undefined;
  /** Called with the reason of every handshake that failed. */
  readonly refused?: (why: HandshakeRefusal) => void;
  /**
   * For a socket that must not keep the process alive, which a pending `receive` would. When
   * messages or handshakes pause, it stops reading them until this promise resolves. `refused` is
   * not called.
   */
  readonly whenNeeded?: (() => Promise<void>) | undefined;
}

export interface ZmqServer extends ServerTransport {
  /**
   * Breaks every connection and reports every peer `down`: each has to show its key again. Rejects
   * if the address is taken meanwhile.
   */
  dropAll(): Promise<void>;
}

export async function listen(
  endpoint: string,
  { keys, refused = () => {}, whenNeeded }: ListenOptions = {},
): Promise<ZmqServer> {
  requireVersion();
  if (await isSocketTaken(endpoint)) throw inUse(endpoint);
  const security = keys === undefined ? undefined : await createServerSecurity(keys, whenNeeded);
  const open = (at: string): Promise<Router> =>
    openRouter(at, security, whenNeeded === undefined ? refused : undefined);
  /** Closes the ZAP handler, which would keep the process alive. */
  const giveUp = (error: unknown): never => {
    security?.close();
    throw error;
  };
  let router = await open(endpoint).catch(giveUp);
  const bound = router.lastEndpoint ?? endpoint;
  let dropping = Promise.resolve();
  let isClosing = false;
  const dropAll = (): Promise<void> => (dropping = dropping.then(reopen));
  // Only closing the socket empties its queue at once. If it cannot be opened again, the server's
  // own time-outs say that nobody connects.
  const messages = createServerMessages(
    router,
    () => void (isClosing || dropAll().catch(() => {})),
    whenNeeded,
  );
  const shut = (): Promise<void> => {
    router.linger = 0;
    router.close();
    return messages.received();
  };
  const reopen = async (): Promise<void> => {
    await shut();
    router = await openOnceFree(() => open(bound)).catch(giveUp);
    messages.moveTo(router);
  };
  return {
    endpoint: bound,
    serve: messages.serve,
    send: messages.send,
    dropAll,
    close: async (lingerMs) => {
      isClosing = true;
      await dropping.catch(() => {});
      await messages.finish();
      // Wait for the peers, which disconnect once they have read the last message. ZeroMQ's own
      // linger is unsafe: if a peer still sends and its connection then breaks, the next heartbeat
      // aborts the process with `Assertion failed: !_io_error`.
      const deadlineMs = performance.now() + lingerMs;
      while (messages.peers().length > 0 && performance.now() < deadlineMs) await sleep(5);
      if (router.closed) return;
      await shut();
      security?.close();
      await removeSocketFile(bound);
    },
  };
}

/**
 * Rebinds the address of a closed socket, with retries: ZeroMQ releases it in its own thread, some
 * time after `close`. `unbind` could be awaited instead, but it makes a concurrent `receive` fail.
 */
async function openOnceFree(open: () => Promise<Router>): Promise<Router> {
  const deadline = performance.now() + releaseTimeoutMs;
  for (;;) {
    try {
      return await open();
    } catch (error) {
      if ((error as LockstepError).code !== 'address-in-use' || performance.now() > deadline)
        throw error;
      await sleep(10);
    }
  }
}

/** Without `refused`, nothing waits for the socket's events. */
async function openRouter(
  endpoint: string,
  security: ServerSecurity | undefined,
  refused: ListenOptions['refused'],
): Promise<Router> {
  requireInterfaces(endpoint);
  const own = { ipv6: isIPv6(endpoint), mandatory: true, sendTimeout: 0 };
  const router = new Router({ ...commonOptions, ...own, ...security?.options });
  setDisconnectMessage(router);
  let bindFailure: Error | undefined;
  const watching = (async () => {
    if (refused === undefined) return;
    for await (const event of retryInterrupted(() => router.events)) {
      if (event.type === 'bind:error') bindFailure = event.error;
      const why = refusalOf(event);
      if (why !== undefined) refused(why);
    }
  })();
  try {
    // Bind `*` in place of `[::]`. Both cover IPv6 and IPv4, but `*` falls back to IPv4 on a
    // machine without IPv6.
    await router.bind(endpoint.replace(/^tcp:\/\/\[::\](?=:)/, 'tcp://*').replace(/:0$/, ':*'));
    return router;
  } catch (error) {
    router.close();
    // Take the cause from the event. On a busy machine `bind` itself reports EAGAIN, since libzmq
    // sends the event before it returns, which may change errno.
    await watching;
    throw bindError(endpoint, bindFailure ?? error);
  }
}

/**
 * Connects to a server over ZeroMQ. `keys`: for a server that lets in only those whose keys it
 * knows.
 */
export function connect(
  endpoint: string,
  identity: PeerId,
  events: ClientEvents,
  keys?: ClientKeys | ClientPassword,
): ClientTransport {
  requireVersion();
  const dealer = new Dealer({
    ...commonOptions,
    ipv6: isIPv6(endpoint),
    reconnectInterval: spread(100),
    reconnectMaxInterval: spread(500),
    handshakeInterval: 5000,
    // The system would call an address that does not answer for two minutes.
    connectTimeout: 5000,
    sendTimeout: 0,
    ...(keys === undefined ? {} : clientOptions(keys)),
  });
  const watch = watchConnection(endpoint, events, (from, to) => {
    retryInterrupted(() => dealer.disconnect(from));
    dealer.ipv6 = isIPv6(to);
    retryInterrupted(() => dealer.connect(to));
  });
  const messages = createClientMessages(dealer, identity, {
    ...events,
    message(pieces) {
      watch.received(pieces);
      events.message(pieces);
    },
  });
  const watching = (async () => {
    for await (const event of retryInterrupted(() => dealer.events)) {
      if (event.type === 'handshake') {
        watch.connected();
        messages.connected();
      }
      if (event.type === 'disconnect') {
        watch.lost();
        events.down();
      }
      const refusal = refusalOf(event);
      if (refusal === 'broken-off') watch.brokenOff();
      if (refusal === 'unknown-key' || refusal === 'other-mechanism')
        events.refused?.(reasonFor(refusal, keys), refusal);
    }
  })();
  try {
    retryInterrupted(() => dealer.connect(endpoint));
  } catch (error) {
    watch.close();
    dealer.close();
    throw new LockstepError(
      'address-invalid',
      `Cannot connect to '${endpoint}': ${reasonOf(error)}. Give --connect tcp://HOST:PORT or ipc://PATH.`,
    );
  }
  const receiving = messages.receive();
  return {
    send: messages.send,
    target: watch.target,
    close: async (lingerMs) => {
      if (dealer.closed) return;
      watch.close();
      dealer.linger = lingerMs;
      await messages.drain();
      dealer.close();
      await Promise.all([receiving, watching]);
    },
  };
}

/**
 * Repeats a call that a signal has interrupted, such as a profiler's or that of a resized terminal.
 * zeromq.js does so itself for all calls but `connect`, `disconnect` and `events`.
 */
function retryInterrupted<T>(call: () => T): T {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return call();
    } catch (error) {
      if ((error as { code?: string }).code !== 'EINTR' || attempt === mostAttempts) throw error;
    }
  }
}

/**
 * Why the server refuses this client, in words that end the sentence "The coordinator refused this
 * worker: ...".
 */
function reasonFor(
  refusal: 'unknown-key' | 'other-mechanism',
  keys: ClientKeys | ClientPassword | undefined,
): string {
  if (refusal === 'unknown-key')
    return 'its key is not on the list of authorized workers: it was revoked, or never added.';
  if (keys !== undefined)
    return 'it uses no keys. Drop --key, or start the coordinator without --insecure.';
  return 'it accepts only workers that have a key. Give --key FILE: your own copy (chmod 600) of ~/.config/lockstep/keys/worker.key of the user who started the run. If the coordinator has --keys, or prints another folder, copy worker.key from there.';
}

/**
 * A random time, half to one and a half of `intervalMs`, so that workers which lost a coordinator
 * together come back one by one.
 */
function spread(intervalMs: number): number {
  return randomInt(intervalMs / 2, intervalMs * 1.5);
}

/**
 * Whether an address is written as IPv6. Only then does its socket use IPv6: one for both versions
 * would resolve names to IPv6 first, and call 127.0.0.1 by another name.
 */
function isIPv6(endpoint: string): boolean {
  return endpoint.startsWith('tcp://[');
}

function setDisconnectMessage(router: Router): void {
  // zeromq.js types only released options; `setStringOption` is how it sets every other one.
  const socket = router as unknown as { setStringOption(option: number, value: string): void };
  try {
    socket.setStringOption(disconnectMessageOption, disconnectMessage);
  } catch (error) {
    throw new Error(
      `This build of zeromq lacks ZMQ_DISCONNECT_MSG; install the prebuilt zeromq of package-lock.json.`,
      { cause: error },
    );
  }
}

function requireVersion(): void {
  const [major = 0, minor = 0, patch = 0] = version.split('.').map(Number);
  if (major * 10000 + minor * 100 + patch < 40305) {
    throw new LockstepError(
      'backend-unavailable',
      `libzmq ${version} is too old: 4.3.5 or later is needed. Install zeromq with its prebuilt addon.`,
    );
  }
}

/** libzmq looks for an address among the network interfaces, and aborts if it may not list them. */
function requireInterfaces(endpoint: string): void {
  if (!system.isLinux || !/^tcp:\/\/(?!(\*|\[::\]):)/.test(endpoint)) return;
  try {
    networkInterfaces();
  } catch (error) {
    // It does without them after these errors, as under WSL 1.
    const { EINVAL, EOPNOTSUPP } = constants.errno;
    if ([EINVAL, EOPNOTSUPP].includes(Math.abs((error as { errno: number }).errno))) return;
    throw new LockstepError(
      'address-invalid',
      `Cannot bind '${endpoint}', since this process may not list the network interfaces: allow it netlink sockets (in systemd, add AF_NETLINK to RestrictAddressFamilies).`,
      { cause: error },
    );
  }
}

function inUse(endpoint: string): LockstepError {
  return new LockstepError(
    'address-in-use',
    msg`'${endpoint}' is in use by another process. Stop it, or choose another address with ${option('bind')}.`,
  );
}

function bindError(endpoint: string, error: unknown): LockstepError {
  const { code } = error as { code?: string };
  if (code === 'EADDRINUSE') return inUse(endpoint);
  if (isReservedPort(code, Number(/^tcp:.*:(\d+)$/.exec(endpoint)?.[1])))
    return new LockstepError(
      'address-in-use',
      msg`Cannot bind '${endpoint}': ${reservedPort}. Choose another address with ${option('bind')}.`,
    );
  return new LockstepError(
    'address-invalid',
    msg`Cannot bind '${endpoint}': ${reasonOf(error)}. Give ${option('bind')} tcp://ADDRESS:PORT or ipc://PATH.`,
  );
}

function reasonOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
