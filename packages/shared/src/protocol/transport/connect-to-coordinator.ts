/**
 * A worker's connection to its coordinator. Without `--key`, it shows the user's default key to a
 * coordinator that wants a key, and none to one that does not. The key is read only then, so the
 * worker may start before the coordinator that makes it, and is read again if it no longer fits.
 */
import { readDefaultKey } from '../keys/default-key.ts';
import { connectWithKey, type Encryption, type KeyedClient } from './channels.ts';
import type { ClientKeys } from './curve.ts';
import type { ClientEvents, ClientTransport, PeerId } from './transport.ts';
import { connect } from './zmq.ts';

export interface CoordinatorClient extends ClientTransport {
  target(): string;
  /** The key that the worker shows now, and what is encrypted with it. */
  key(): ClientKeys | undefined;
  encryption(): Encryption | undefined;
}

export function connectToCoordinator(
  endpoint: string,
  peer: PeerId,
  events: ClientEvents,
  given: ClientKeys | undefined,
  warn?: (sentence: string) => void,
): CoordinatorClient {
  let key = given;
  /** Why the worker has changed its key, until the coordinator lets it in. */
  let refusal: string | undefined;
  /** Counts the connections that were given up. Their events are dropped. */
  let changes = 0;
  /**
   * A coordinator that wants a key may hang up before it has said so. Then the key is tried on a
   * guess, and if that fails, none again.
   */
  let guessesLeft = given === undefined ? 2 : 0;
  /** The default keys that have not fitted, until all are tried or the worker is let in. */
  const unfit = new Set<string>();
  let changing: Promise<void> | undefined;
  let isClosed = false;
  let client = open();

  function open(): ClientTransport & Partial<KeyedClient> {
    const own = changes;
    const isCurrent = (): boolean => own === changes;
    const watched: ClientEvents = {
      ...events,
      up() {
        refusal = undefined;
        guessesLeft = 0;
        unfit.clear();
        if (isCurrent()) events.up();
      },
      down: () => void (isCurrent() && events.down()),
      // A coordinator with other keys cannot even say so.
      cutOff() {
        if (isCurrent()) changing = tryOtherKey(isCurrent);
      },
      refused(reason, why) {
        if (!isCurrent()) return;
        if (given === undefined && why === 'other-mechanism' && refusal === undefined)
          changing = change(reason);
        else events.refused?.(reason, why);
      },
    };
    return key === undefined
      ? connect(endpoint, peer, watched)
      : connectWithKey(endpoint, peer, watched, key, warn);
  }

  /** The default keys may have been made anew, or lie in the other folder. */
  async function tryOtherKey(isCurrent: () => boolean): Promise<void> {
    const isDefault = given === undefined && key !== undefined;
    const other = isDefault ? await readDefaultKey(unfit.add(key!.publicKey)) : undefined;
    if (!isCurrent() || isClosed) return;
    // The next coordinator at this address may take any of them.
    if (other === undefined) unfit.clear();
    if (other !== undefined) {
      changes += 1;
      await client.close(0);
      key = other;
      if (!isClosed) client = open();
    } else if (refusal !== undefined && key !== undefined) events.refused?.(refusal);
    else if (refusal === undefined && guessesLeft > 0) {
      guessesLeft -= 1;
      await change(undefined);
    }
  }

  async function change(reason: string | undefined): Promise<void> {
    changes += 1;
    refusal = reason;
    await client.close(0);
    const hadKey = key !== undefined;
    key = hadKey ? undefined : await readDefaultKey();
    // This user has no default key, so the run is another's, or has keys of its own.
    if (reason !== undefined && !hadKey && key === undefined) return events.refused?.(reason);
    if (!isClosed) client = open();
  }

  return {
    key: () => key,
    encryption: () => client.encryption?.(),
    target: () => client.target!(),
    send: (frames) => client.send(frames),
    async close(lingerMs) {
      isClosed = true;
      await changing;
      await client.close(lingerMs);
    },
  };
}
