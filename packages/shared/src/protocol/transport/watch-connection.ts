/**
 * Watches a client whose server does not answer. It looks the server's name up again, turns the
 * client to the address that answers, and otherwise reports what is in the way.
 */
import { isIP } from 'node:net';
import { diagnose, splitEndpoint } from './diagnose.ts';
import { byteLengthOf } from './pieces.ts';
import { socketPathOf } from './socket-file.ts';
import type { ClientEvents, Pieces } from './transport.ts';

/** How long a server may be silent before it is examined, and the pause between examinations. */
const patienceMs = 2000;
/**
 * This many broken handshakes in a row mean that something is wrong. A single one is normal while a
 * coordinator starts or exits.
 */
const suspiciousCuts = 5;

/** The longest of the messages that only arrange a connection (`channels.ts`). They are no answers. */
export const longestTextBytes = 256;

/** `turn` makes the client call another endpoint. */
export function watchConnection(
  endpoint: string,
  { blocked, cutOff }: Pick<ClientEvents, 'blocked' | 'cutOff'>,
  turn: (from: string, to: string) => void,
) {
  const host = splitEndpoint(endpoint)?.host;
  const hasName = host !== undefined && isIP(host) === 0;
  const isWatched =
    hasName || (blocked !== undefined && (host ?? socketPathOf(endpoint)) !== undefined);
  let target = endpoint;
  let state: 'calling' | 'connected' | 'answered' | 'closed' = 'calling';
  /** The number of consecutive connections that broke during the handshake. */
  let cuts = 0;
  /** Set from the moment that an examination is planned until it has ended. */
  let timer: NodeJS.Timeout | undefined;

  const isWaiting = (): boolean =>
    state === 'calling' || (state === 'connected' && blocked !== undefined);
  function plan(): void {
    if (isWatched && isWaiting()) timer ??= setTimeout(() => void examine(), patienceMs).unref();
  }

  async function examine(): Promise<void> {
    const diagnosis = isWaiting() ? await diagnose(endpoint) : undefined;
    timer = undefined;
    if (diagnosis === undefined || !isWaiting()) return;
    const { obstacle, endpoint: found } = diagnosis;
    // The connection may be newer than the diagnosis. If nothing is lost, its server is only busy.
    if (state === 'connected' && obstacle !== 'large-packets') return;
    if (obstacle !== undefined) blocked?.({ endpoint: found, obstacle });
    else if (found !== target) {
      turn(target, found);
      target = found;
      cuts = 0;
    } else if (cuts >= suspiciousCuts) blocked?.({ endpoint: found, obstacle: 'other-keys' });
    plan();
  }

  function enter(next: typeof state): void {
    if (state !== 'closed') state = next;
    plan();
  }

  plan();
  return {
    target: (): string => target,
    connected(): void {
      cuts = 0;
      enter('connected');
    },
    received(pieces: Pieces): void {
      if (state === 'connected' && byteLengthOf(pieces) > longestTextBytes) enter('answered');
    },
    lost: (): void => enter('calling'),
    brokenOff(): void {
      cuts += 1;
      if (cuts % suspiciousCuts === 0) cutOff?.();
    },
    close: (): void => enter('closed'),
  };
}
