import {
  canShareMemory,
  type HandshakeRefusal,
  listen,
  type ListenOptions,
  listenWithKeys,
  type Logger,
  msg,
  option,
  type UserMessage,
  type ZmqServer,
} from '@lockstep/shared';
import type { Options } from '../options/option-table.ts';
import type { RunKeys } from '../machine/keys/run-keys.ts';

interface Listening extends Pick<ListenOptions, 'whenNeeded'> {
  readonly options: Pick<Options, 'bind' | 'carrier' | 'encrypt' | 'keys' | 'spawn'>;
  readonly keys: RunKeys | undefined;
  readonly log: Logger;
}

/** A worker that has not come back with a key after this time has none. */
const keyTimeoutMs = 10_000;
/** A busy coordinator may hear of the attempt without a key so long after the one with a key. */
const lateRefusalMs = 2000;

/** Opens the address at which workers connect. With `keys`, only those with a key can. */
export async function listenForWorkers(
  { options, keys, whenNeeded, log }: Listening,
  count: NonNullable<ListenOptions['refused']>,
): Promise<ZmqServer> {
  const logRefusal = createRefusalLog(keys, log);
  const report = (why: HandshakeRefusal): void => {
    count(why);
    logRefusal(why);
  };
  if (keys === undefined) return listen(options.bind, { refused: report, whenNeeded });
  // The user's own workers ask without a key first, hang up, and then show the default one.
  // Each reason has its timer, so that a connection that was broken off hides no missing key.
  const awaitingKey = new Map<HandshakeRefusal, NodeJS.Timeout>();
  let keyShownMs = -Infinity;
  const awaitKey = (why: HandshakeRefusal): void => {
    if (awaitingKey.has(why) || performance.now() < keyShownMs + lateRefusalMs) return;
    const giveUp = (): void => {
      awaitingKey.delete(why);
      report(why);
    };
    awaitingKey.set(why, setTimeout(giveUp, keyTimeoutMs).unref());
  };
  const transport = await listenWithKeys(options.bind, {
    keys: {
      secretKey: keys.server.secretKey,
      allows(publicKey) {
        for (const timer of awaitingKey.values()) clearTimeout(timer);
        awaitingKey.clear();
        keyShownMs = performance.now();
        return keys.server.allows(publicKey);
      },
    },
    ...(sendsTensorsLocally(options)
      ? { encryption: 'control', isLocal: true }
      : { encryption: options.encrypt }),
    refused(why) {
      const mayLackKey = why === 'other-mechanism' || why === 'broken-off';
      if (mayLackKey && keys.isDefault === true) awaitKey(why);
      else report(why);
    },
    whenNeeded,
  });
  // ZeroMQ cannot break one connection alone. If this fails, no worker can join any more.
  const dropAll = () =>
    transport
      .dropAll()
      .catch((error: Error) => log.error(`Workers cannot connect any more: ${error.message}`));
  keys.watch(() => void dropAll());
  return transport;
}

/**
 * Whether tensors go to the coordinator's own workers in messages, as on macOS. Encrypting them
 * would add a fifth to a step, and only an administrator can read the loopback interface. A run with
 * keys but without `--keys` listens nowhere else.
 */
function sendsTensorsLocally({ bind, carrier, keys, spawn }: Listening['options']): boolean {
  if (!spawn || keys !== undefined || !bind.startsWith('tcp:')) return false;
  return carrier === 'inline' || !canShareMemory();
}

/** A worker with the wrong coordinator's key tries again twice a second. */
const repeatAfterMs = 60_000;

/** Makes the function that logs refused keys. Other handshakes may fail for any port scanner. */
function createRefusalLog(keys: RunKeys | undefined, log: Logger): (why: HandshakeRefusal) => void {
  const hasKeys = keys !== undefined;
  const remedy =
    keys?.isDefault === true
      ? `If it runs under another account or in a container, give it --key with a copy of worker.key in ${keys.directory}. If it is of an older release, upgrade it.`
      : msg`Give it --key with a copy of a worker key from the folder of ${option('keys')}.`;
  const sentences: Partial<Record<HandshakeRefusal, UserMessage>> = {
    'unknown-key': msg`its key is revoked, or was never added. ${remedy}`,
    'wrong-coordinator-key': msg`its key belongs to another coordinator. ${remedy}`,
    'other-mechanism': hasKeys
      ? msg`it has no key. ${remedy}`
      : msg`it has a key, and this run uses none. Drop its --key, or the coordinator's ${option('insecure')}.`,
  };
  const loggedMs = new Map<HandshakeRefusal, number>();
  return (why) => {
    const nowMs = performance.now();
    if (sentences[why] === undefined || nowMs < (loggedMs.get(why) ?? -Infinity) + repeatAfterMs)
      return;
    loggedMs.set(why, nowMs);
    log.warn(msg`A worker was refused: ${sentences[why]}`);
  };
}
