import {
  listen,
  type ListenOptions,
  listenWithKeys,
  type Logger,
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
  refused: NonNullable<ListenOptions['refused']>,
): Promise<ZmqServer> {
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
