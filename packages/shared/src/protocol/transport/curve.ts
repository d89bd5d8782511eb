/**
 * Who may connect: CURVE (ZeroMQ RFC 26), which encrypts and proves keys, with an allow-list of
 * workers' keys (ZAP, ZeroMQ RFC 27). Without the list CURVE lets in anyone who knows the
 * coordinator's public key. So the list is compulsory: a socket without a handler for ZAP refuses
 * everybody (`zapEnforceDomain`).
 */
import { Context, curveKeyPair, type Event, Reply } from 'zeromq';
import { withPauses } from './socket-messages.ts';

/**
 * A public key and its secret one, in Z85 (ZeroMQ RFC 32): 40 printable characters for 32 bytes.
 */
export interface KeyPair {
  readonly publicKey: string;
  readonly secretKey: string;
}

export const createKeyPair = (): KeyPair => curveKeyPair();

/** Key of a server, the side that binds. */
export interface ServerKeys {
  readonly secretKey: string;
  /** Whether the owner of this public key may connect. Asked at every handshake. */
  readonly allows: (publicKey: string) => boolean;
}

/**
 * Keys of a client, the side that connects: its own, and the public key of the one server that it
 * trusts.
 */
export interface ClientKeys extends KeyPair {
  readonly serverKey: string;
}

/**
 * Passwords in place of keys (PLAIN, ZeroMQ RFC 24). They travel in clear text, so they do not keep
 * out an eavesdropper.
 */
export interface ServerPassword {
  readonly accepts: (password: string) => boolean;
}
export interface ClientPassword {
  readonly password: string;
}

/** Why a client's handshake failed, as the server sees it. */
export const handshakeRefusals = [
  'unknown-key',
  'other-mechanism',
  'wrong-coordinator-key',
  'malformed',
  'broken-off',
] as const;
export type HandshakeRefusal = (typeof handshakeRefusals)[number];

/** Why a handshake failed; undefined for other events of a ZeroMQ socket. */
export function refusalOf(event: Event): HandshakeRefusal | undefined {
  switch (event.type) {
    case 'handshake:error:auth':
      return 'unknown-key';
    case 'handshake:error:other':
      return 'broken-off';
    case 'handshake:error:protocol':
      if (event.error.code === 'ERR_ZMTP_MECHANISM_MISMATCH') return 'other-mechanism';
      return event.error.code === 'ERR_ZMTP_CRYPTOGRAPHIC' ? 'wrong-coordinator-key' : 'malformed';
    default:
      return undefined;
  }
}

/**
 * Bytes that encryption adds to a frame: a command's name, a nonce, a flag and an authenticator
 * (RFC 26, "CurveZMQ").
 */
export const curveOverheadBytes = 64;

const domain = 'lockstep';
const handlerAddress = 'inproc://zeromq.zap.01';
const zapVersion = '1.0';

export type ServerSecurity = Awaited<ReturnType<typeof createServerSecurity>>;

/**
 * Creates the ZAP handler, which tells ZeroMQ whether a client may connect. It gets its own
 * context, since a context has only one handler, and a process may listen at several addresses.
 * For `whenNeeded`, see `ListenOptions`.
 */
export async function createServerSecurity(
  who: ServerKeys | ServerPassword,
  whenNeeded?: () => Promise<void>,
) {
  const context = new Context();
  const handler = new Reply({ context, linger: 0 });
  await handler.bind(handlerAddress);
  void answer(handler, whenNeeded === undefined ? handler : withPauses(handler, whenNeeded), who);
  const mechanism =
    'accepts' in who ? { plainServer: true } : { curveServer: true, curveSecretKey: who.secretKey };
  const options = { context, ...mechanism, zapDomain: domain, zapEnforceDomain: true };
  return { options, close: () => handler.close() };
}

async function answer(
  handler: Reply,
  requests: AsyncIterable<Buffer[]>,
  who: ServerKeys | ServerPassword,
): Promise<void> {
  for await (const [, request, , , , mechanism, ...credentials] of requests) {
    if (handler.closed) return;
    const isAllowed = isKnown(String(mechanism), credentials, who);
    await handler.send([
      zapVersion,
      request!,
      ...(isAllowed ? ['200', 'OK'] : ['400', 'unknown key']),
      '',
      '',
    ]);
  }
}

function isKnown(
  mechanism: string,
  [first, second]: readonly Buffer[],
  who: ServerKeys | ServerPassword,
): boolean {
  if ('accepts' in who)
    return mechanism === 'PLAIN' && second !== undefined && who.accepts(second.toString());
  return mechanism === 'CURVE' && first?.length === 32 && who.allows(z85(first));
}

export function clientOptions(own: ClientKeys | ClientPassword): object {
  if ('password' in own) return { plainUsername: domain, plainPassword: own.password };
  const { publicKey, secretKey, serverKey } = own;
  return { curvePublicKey: publicKey, curveSecretKey: secretKey, curveServerKey: serverKey };
}

const digits =
  '0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ.-:+=^!/*?&<>()[]{}@%$#';

/** Encodes bytes in Z85: four bytes, big-endian, in five digits of base 85 each. */
export function z85(bytes: Uint8Array): string {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  let text = '';
  for (let offset = 0; offset < bytes.length; offset += 4) {
    const value = view.getUint32(offset);
    for (let power = 85 ** 4; power >= 1; power /= 85)
      text += digits[Math.floor(value / power) % 85];
  }
  return text;
}
