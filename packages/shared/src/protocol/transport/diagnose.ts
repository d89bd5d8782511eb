/**
 * Finds out why a coordinator cannot be reached. ZeroMQ retries in silence, so this asks the system
 * itself, with plain sockets. It contacts only the addresses of the endpoint that it is given.
 */
import type { LookupAddress } from 'node:dns';
import { lookup } from 'node:dns/promises';
import { connect } from 'node:net';
import { networkInterfaces } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { hostAndPort, isLoopback } from '../../program/http/listen.ts';
import { socketPathOf, trySocket } from './socket-file.ts';

/** What can stand between a worker and its coordinator, from the nearest to the farthest. */
const obstacles = [
  'no-socket',
  'unknown-name',
  'no-name-server',
  'own-machine',
  'no-route',
  'no-answer',
  'refused',
  'closed',
  'silent',
  'other-program',
  'large-packets',
  'other-keys',
] as const;
export type Obstacle = (typeof obstacles)[number];

export interface Diagnosis {
  /** The endpoint with an IP address for its host: the one that got farthest, if the name has any. */
  readonly endpoint: string;
  /** Undefined if a ZeroMQ server answers there. */
  readonly obstacle: Obstacle | undefined;
}

/** Linux takes three seconds to find that no machine in its own network has an address. */
const connectTimeoutMs = 3500;
const answerTimeoutMs = 2500;

/** More than one packet of any network holds, also with jumbo frames. */
export const largeMessageBytes = 10_000;

/**
 * The beginning of ZeroMQ's greeting (RFC 23): a signature and the major version. A server sends its
 * signature unasked, and the rest of its greeting once it has read this much of the client's.
 */
const signatureBytes = 10;
const greetingStart = Buffer.from([0xff, 0, 0, 0, 0, 0, 0, 0, 0, 0x7f, 3]);
const greetingBytes = 64;

/** Splits tcp://HOST:PORT. Undefined for other endpoints. */
export function splitEndpoint(endpoint: string): { host: string; port: number } | undefined {
  const [, host, port] = /^tcp:\/\/\[?([^\]]+)\]?:(\d+)$/.exec(endpoint) ?? [];
  return host === undefined ? undefined : { host, port: Number(port) };
}

/**
 * Tries the file of an ipc:// endpoint, or every address of a tcp:// endpoint. Each step has a
 * deadline of a few seconds.
 */
export async function diagnose(endpoint: string): Promise<Diagnosis> {
  const path = socketPathOf(endpoint);
  if (path !== undefined)
    return { endpoint, obstacle: (await trySocket(path)) === undefined ? undefined : 'no-socket' };
  const { host, port } = splitEndpoint(endpoint)!;
  const found = await findAddresses(host);
  if (typeof found === 'string') return { endpoint, obstacle: found };
  const trials = found.map(async ({ address }) => ({
    endpoint: `tcp://${hostAndPort(address, port)}`,
    obstacle: await findObstacle(address, port),
  }));
  const reached = trials.map(async (trial) => ((await trial).obstacle ? Promise.reject() : trial));
  const progress = ({ obstacle }: Diagnosis): number => obstacles.indexOf(obstacle!);
  return Promise.any(reached).catch(
    async () => (await Promise.all(trials)).toSorted((a, b) => progress(b) - progress(a))[0]!,
  );
}

function findAddresses(host: string): Promise<LookupAddress[] | Obstacle> {
  const late = sleep(connectTimeoutMs, 'no-name-server' as const, { ref: false });
  // A system without a name server reports a name that /etc/hosts lacks as a temporary failure.
  return Promise.race([lookup(host, { all: true }).catch(() => 'unknown-name' as const), late]);
}

async function findObstacle(address: string, port: number): Promise<Obstacle | undefined> {
  const greeting = await exchange(address, port, greetingStart);
  if (greeting === 'refused' && isOwnAddress(address)) return 'own-machine';
  if (typeof greeting === 'string') return greeting;
  if (greeting.length === 0) return 'silent';
  if (greeting.length < greetingBytes || greeting[0] !== 0xff) return 'other-program';
  // The server's own greeting has the mechanism that it expects. A command follows that never
  // ends, so that the server reads on, and sees no more than a broken handshake.
  const longCommand = Buffer.from([6, 0, 0, 0, 0, 0, 1, 0, 0]);
  const large = Buffer.concat(
    [greeting.subarray(0, greetingBytes), longCommand],
    largeMessageBytes,
  );
  const answer = await exchange(address, port, large);
  if (typeof answer === 'string') return answer;
  return answer.length > signatureBytes ? undefined : 'large-packets';
}

/** Sends bytes over a new connection, and returns the answer, up to the length of a greeting. */
function exchange(host: string, port: number, bytes: Buffer): Promise<Buffer | Obstacle> {
  return new Promise((resolve) => {
    let answer = Buffer.alloc(0);
    let isConnected = false;
    const socket = connect({ host, port }).unref();
    const end = (result: Buffer | Obstacle): void => {
      clearTimeout(timer);
      socket.destroy();
      resolve(result);
    };
    // If this process was busy, an event may be waiting. It is handled before the immediate.
    const limit = (ms: number, onLate: () => void): NodeJS.Timeout =>
      setTimeout(() => setImmediate(onLate), ms).unref();
    let timer = limit(connectTimeoutMs, () => void (isConnected || end('no-answer')));
    socket.on('connect', () => {
      isConnected = true;
      clearTimeout(timer);
      timer = limit(answerTimeoutMs, () => end(answer));
      socket.write(bytes);
    });
    socket.on('data', (data: Buffer) => {
      answer = Buffer.concat([answer, data]);
      if (answer.length >= greetingBytes) end(answer);
    });
    socket.on('error', ({ code }: NodeJS.ErrnoException) => {
      if (!isConnected) end(code === 'ECONNREFUSED' ? 'refused' : 'no-route');
    });
    socket.on('close', () => end(answer.length === 0 ? 'closed' : answer));
  });
}

function isOwnAddress(address: string): boolean {
  const own = Object.values(networkInterfaces()).flat();
  return isLoopback(address) || own.some((each) => each?.address === address);
}
