import {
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
  readonly options: Pick<Options, 'bind' | 'encrypt'>;
  readonly keys: RunKeys | undefined;
  readonly log: Logger;
}

/** Opens the address at which workers connect. With `keys`, only those with a key can. */
export async function listenForWorkers(
  { options, keys, whenNeeded, log }: Listening,
  count: NonNullable<ListenOptions['refused']>,
): Promise<ZmqServer> {
  const logRefusal = createRefusalLog(keys, log);
  const refused = (why: HandshakeRefusal): void => {
    // The user's own workers ask without a key first.
    if (why === 'other-mechanism' && keys?.isDefault === true) return;
    count(why);
    logRefusal(why);
  };
  if (keys === undefined) return listen(options.bind, { refused, whenNeeded });
  const transport = await listenWithKeys(options.bind, {
    keys: keys.server,
    encryption: options.encrypt,
    refused,
  });
  // ZeroMQ cannot break one connection alone. If this fails, no worker can join any more.
  const dropAll = () =>
    transport
      .dropAll()
      .catch((error: Error) => log.error(`Workers cannot connect any more: ${error.message}`));
  keys.watch(() => void dropAll());
  return transport;
}

/** A worker with the wrong coordinator's key tries again twice a second. */
const repeatAfterMs = 60_000;

/** Makes the function that logs refused keys. Other handshakes may fail for any port scanner. */
function createRefusalLog(keys: RunKeys | undefined, log: Logger): (why: HandshakeRefusal) => void {
  const hasKeys = keys !== undefined;
  const remedy =
    keys?.isDefault === true
      ? `Give it --key with a copy of worker.key in ${keys.directory}.`
      : msg`Give it --key with a copy of a worker key from the folder of ${option('keys')}.`;
  const sentences: Partial<Record<HandshakeRefusal, UserMessage>> = {
    'unknown-key': msg`its key is revoked, or was never added. ${remedy}`,
    'wrong-coordinator-key': msg`its key belongs to another coordinator. ${remedy}`,
    'other-mechanism': hasKeys
      ? msg`it has no key. ${remedy}`
      : msg`it has a key, and this run uses none. Drop its --key, or give the coordinator ${option('keys')}.`,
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
