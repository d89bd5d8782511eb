/**
 * Connections with keys. Either everything is encrypted (`curve.ts`), or messages with tensors take
 * a second channel, which can be read on the way but not changed (`seals.ts`): authenticating a
 * byte takes a tenth of the time of encrypting it.
 *
 * These messages of the encrypted channel arrange the second one. The header of any other message
 * never begins with a letter.
 *
 * | message | from | meaning |
 * |---|---|---|
 * | `channel?` | client | Is there a second channel? |
 * | `channel PORT PASSWORD NAME KEY` | server | Connect there. The password keeps strangers from filling the memory behind that port. |
 * | `tensors` | both | The next message took the second channel. So no message overtakes another (`turns.ts`). |
 *
 * Until the second channel is connected, tensors are encrypted too. If either channel is lost, so
 * is the connection: messages may be missing.
 */
import { randomBytes } from 'node:crypto';
import type { ClientKeys, ServerKeys } from './curve.ts';
import { byteLengthOf } from './pieces.ts';
import { createSeals, sealKeyBytes } from './seals.ts';
import type {
  ClientEvents,
  ClientTransport,
  Frames,
  PeerId,
  Pieces,
  ServerEvents,
} from './transport.ts';
import { createTurns } from './turns.ts';
import { longestTextBytes } from './watch-connection.ts';
import { connect, listen, type ListenOptions, type ZmqServer } from './zmq.ts';

/** Values of the option `--encrypt`: everything, or all but the messages with tensors. */
export const encryptionChoices = ['all', 'control'] as const;
export type Encryption = (typeof encryptionChoices)[number];

const question = 'channel?';
const turn = 'tensors';
/**
 * The server's offer of a channel for tensors. `name`: the client's name there. `key`: of
 * authentication codes, in hexadecimal.
 */
type Offer = Readonly<Record<'port' | 'password' | 'name' | 'key', string>>;
const offerRule =
  /^channel (?<port>\d{1,5}) (?<password>[0-9a-f]{32}) (?<name>[0-9a-f]{32}) (?<key>[0-9a-f]{64})$/;

type Session = ReturnType<typeof createSession>;

/**
 * Creates one end of a channel for tensors. `transmit` sends over it. `deliver` gets the messages
 * of both channels, in order.
 */
function createSession(
  side: 'server' | 'client',
  { name, key }: Pick<Offer, 'name' | 'key'>,
  transmit: (frames: Frames) => void,
  deliver: (pieces: Pieces) => void,
) {
  const seals = createSeals(Buffer.from(key, 'hex'), side);
  const turns = createTurns(deliver);
  let state: 'connecting' | 'open' | 'closed' = 'connecting';
  return {
    name,
    turns,
    isOpen: (): boolean => state === 'open',
    /** Opens the client's end of the channel for tensors, and the server's by an empty message. */
    open(): void {
      if (state !== 'connecting') return;
      state = 'open';
      transmit([seals.seal([])]);
    },
    /**
     * Sends a message that has tensors over their channel, if that is open. Returns what to send
     * over the encrypted one.
     */
    send(frames: Frames): Frames {
      // Tensors follow the header.
      if (state !== 'open' || frames.length < 2) return frames;
      transmit([seals.seal(frames), ...frames]);
      return [Buffer.from(turn)];
    },
    /**
     * Takes a message of the channel for tensors. Returns false if it is not the next one that the
     * other end has sent.
     */
    receive([seal, ...pieces]: Pieces): boolean {
      if (!seals.proves(seal, pieces)) return false;
      if (state === 'connecting') state = 'open';
      else turns.arrived(pieces);
      return true;
    },
    close: (): void => void (state = 'closed'),
  };
}

/**
 * Handles a message of the encrypted channel, after those with tensors that were sent before it.
 */
function takeInTurn(
  pieces: Pieces,
  session: Session | undefined,
  deliver: (pieces: Pieces) => void,
): void {
  if (textOf(pieces) === turn) session?.turns.pass();
  else if (session === undefined) deliver(pieces);
  else session.turns.take(() => deliver(pieces), byteLengthOf(pieces));
}

interface KeyedListenOptions extends ListenOptions {
  readonly keys: ServerKeys;
  readonly encryption: Encryption;
  /** Whether the channel for tensors may have any free port, since no firewall has to know it. */
  readonly isLocal?: boolean;
}

export async function listenWithKeys(
  endpoint: string,
  { encryption, isLocal = false, ...options }: KeyedListenOptions,
): Promise<ZmqServer> {
  const encrypted = await listen(endpoint, options);
  let password = newSecret();
  // Use the port after the encrypted channel's, or any free port if that one was given as 0.
  const at = endpoint.replace(
    /:([1-9]\d*)$/,
    (_, port: string) => `:${isLocal ? 0 : Number(port) + 1}`,
  );
  const listening =
    encryption === 'all'
      ? undefined
      : listen(at, {
          keys: { accepts: (shown) => shown === password },
          whenNeeded: options.whenNeeded,
        });
  const second = await listening?.catch(async (error: unknown) => {
    await encrypted.close(0);
    throw error;
  });
  const sessions = second && createSessions(second);
  return {
    endpoint: encrypted.endpoint,
    serve(events) {
      const offer = (peer: PeerId): void => {
        if (second === undefined) return;
        const port = /\d+$/.exec(second.endpoint)![0];
        const name = newSecret();
        const key = randomBytes(sealKeyBytes).toString('hex');
        sessions!.begin(peer, { name, key }, (pieces) => events.message(peer, pieces));
        encrypted.send(peer, [Buffer.from(`channel ${port} ${password} ${name} ${key}`)]);
      };
      const lose = (peer: PeerId): void => {
        sessions?.forget(peer);
        events.down(peer);
      };
      encrypted.serve({
        backlogBytes: events.backlogBytes,
        message(peer, pieces) {
          if (
            textOf(pieces) === question ||
            sessions?.of(peer)?.turns.isStuck(events.backlogBytes?.()) === true
          )
            offer(peer);
          else takeInTurn(pieces, sessions?.of(peer), (taken) => events.message(peer, taken));
        },
        down(peer) {
          const session = sessions?.of(peer);
          // A second channel that never delivered anything is not reported as lost, so stop waiting
          // for the messages that were announced on it.
          if (session?.isOpen() === false) session.turns.end();
          if (session === undefined) lose(peer);
          else session.turns.take(() => lose(peer));
        },
      });
      sessions?.serve(offer, events.backlogBytes);
    },
    send: (peer, frames) => encrypted.send(peer, sessions?.of(peer)?.send(frames) ?? frames),
    async dropAll() {
      password = newSecret();
      await Promise.all([encrypted.dropAll(), second?.dropAll()]);
    },
    close: async (lingerMs) =>
      void (await Promise.all([encrypted.close(lingerMs), second?.close(lingerMs)])),
  };
}

/** Creates the server's ends of channels for tensors, one for each client. */
function createSessions(second: ZmqServer) {
  const sessions = new Map<PeerId, Session>();
  /** Clients by their names on the channel for tensors. */
  const clients = new Map<string, PeerId>();
  const forget = (peer: PeerId): void => {
    clients.delete(sessions.get(peer)?.name ?? '');
    sessions.delete(peer);
  };
  return {
    of: (peer: PeerId): Session | undefined => sessions.get(peer),
    forget,
    /** Creates the server's end of a client's channel for tensors, in place of an earlier one. */
    begin(
      peer: PeerId,
      offer: Pick<Offer, 'name' | 'key'>,
      deliver: (pieces: Pieces) => void,
    ): void {
      sessions.get(peer)?.turns.end();
      forget(peer);
      sessions.set(
        peer,
        createSession('server', offer, (frames) => second.send(offer.name, frames), deliver),
      );
      clients.set(offer.name, peer);
    },
    /**
     * Begins to receive messages. A client whose message is not authentic is offered another
     * channel, and begins anew.
     */
    serve(offer: (peer: PeerId) => void, backlogBytes: ServerEvents['backlogBytes']): void {
      second.serve({
        backlogBytes,
        message(name, pieces) {
          const peer = clients.get(name);
          const session = sessions.get(peer ?? '');
          if (session === undefined) return;
          if (session.turns.isStuck(backlogBytes?.()) || !session.receive(pieces)) offer(peer!);
        },
        // The client notices the loss too, and asks for a new channel. Messages that have arrived
        // are still delivered in order.
        down(name) {
          const session = sessions.get(clients.get(name) ?? '');
          clients.delete(name);
          session?.close();
          session?.turns.end();
        },
      });
    },
  };
}

export interface KeyedClient extends ClientTransport {
  /**
   * Which messages are encrypted. The server chooses, and the choice is known before its first
   * message.
   */
  encryption(): Encryption;
}

/**
 * Connects to a server with a key, and by a channel for tensors if the server offers one. `warn` is
 * called if that cannot be reached.
 */
export function connectWithKey(
  endpoint: string,
  identity: PeerId,
  events: ClientEvents,
  keys: ClientKeys,
  warn: (sentence: string) => void = () => {},
): KeyedClient {
  let encryption: Encryption = 'all';
  let second: ReturnType<typeof connectSecond> | undefined;
  let isClosed = false;

  const leave = (): void => {
    const left = second;
    second = undefined;
    void left?.close(0);
    left?.session.turns.end();
  };
  const lose = (): void => {
    leave();
    events.down();
  };
  const begin = (): void => {
    encrypted.send([Buffer.from(question)]);
    events.up();
  };
  const beginAnew = (): void => {
    lose();
    // `events.down` may have closed this.
    if (!isClosed) begin();
  };
  const take = (pieces: Pieces): void => {
    const offer = offerRule.exec(textOf(pieces))?.groups as Offer | undefined;
    if (offer === undefined) return takeInTurn(pieces, second?.session, events.message);
    encryption = 'control';
    if (second?.session.isOpen() === true) return beginAnew();
    leave();
    // The offer may have been on its way since before this was closed.
    if (!isClosed)
      second = connectSecond(encrypted.target!(), offer, events.message, beginAnew, warn);
  };
  const encrypted = connect(
    endpoint,
    identity,
    { ...events, up: begin, down: lose, message: take },
    keys,
  );
  return {
    encryption: () => encryption,
    target: encrypted.target!,
    send: (frames) => encrypted.send(second?.session.send(frames) ?? frames),
    async close(lingerMs) {
      isClosed = true;
      await Promise.all([encrypted.close(lingerMs), second?.close(lingerMs)]);
    },
  };
}

/** How long the channel for tensors may take to connect before the user is warned. */
const timeoutMs = 10_000;

/**
 * Connects to the channel for tensors that the server has offered. `lost` is called if it was open
 * and is lost.
 */
function connectSecond(
  endpoint: string,
  offer: Offer,
  deliver: (pieces: Pieces) => void,
  lost: () => void,
  warn: (sentence: string) => void,
) {
  const address = endpoint.replace(/\d+$/, offer.port);
  const hint = `Open that port, or drop --encrypt control. Until then, tensors use the encrypted connection, which is slower.`;
  const timer = setTimeout(
    () => warn(`The separate connection for tensors at ${address} cannot be reached. ${hint}`),
    timeoutMs,
  ).unref();
  const session = createSession('client', offer, (frames) => transport.send(frames), deliver);
  const down = (): void => void (session.isOpen() && lost());
  const up = (): void => {
    clearTimeout(timer);
    session.open();
  };
  const message = (pieces: Pieces): void => void (session.receive(pieces) || down());
  const transport = connect(address, offer.name, { up, down, message }, offer);
  return {
    session,
    close(lingerMs: number): Promise<void> {
      session.close();
      clearTimeout(timer);
      return transport.close(lingerMs);
    },
  };
}

/** The text of a message that is one short frame; empty for any other. */
function textOf([first, ...others]: Pieces): string {
  return first === undefined || others.length > 0 || first.byteLength > longestTextBytes
    ? ''
    : Buffer.from(first).toString('latin1');
}

function newSecret(): string {
  return randomBytes(16).toString('hex');
}
