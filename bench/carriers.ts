/**
 * The ways tensors travel between a coordinator and workers on one machine: one entry each, used by
 * `synchronisation` and `stragglers`.
 *
 * A new way is a new entry here and nothing else.
 */
import { join } from 'node:path';
import { type Carrier, createRegion, openRegion } from '@lockstep/shared';

export interface CarrierEntry {
  readonly name: string;
  /**
   * How tensors travel between the two processes, `shm` or `inline`. Where another carrier is used,
   * the measurement is void.
   */
  readonly carrier: Carrier['name'];
  /** The coordinator's `--carrier` flag. */
  readonly choice: 'auto' | 'inline';
  /**
   * The address for the coordinator's `--bind` flag; an `ipc://` socket is put into `directory`,
   * which is temporary.
   */
  bind(directory: string): string;
}

const tcp = (): string => 'tcp://127.0.0.1:0';

export const carriers: readonly CarrierEntry[] = [
  { name: 'shm', carrier: 'shm', choice: 'auto', bind: tcp },
  {
    name: 'inline-ipc',
    carrier: 'inline',
    choice: 'inline',
    bind: (directory) => `ipc://${join(directory, 'socket')}`,
  },
  { name: 'inline-tcp', carrier: 'inline', choice: 'inline', bind: tcp },
];

export function carrierNamed(name: string): CarrierEntry {
  const found = carriers.find((entry) => entry.name === name);
  if (found === undefined) throw new Error(`there is no carrier '${name}'`);
  return found;
}

/** Why this way for tensors to travel cannot be used on this machine; undefined if it can. */
export function carrierFault({ carrier }: CarrierEntry): string | undefined {
  if (carrier === 'inline') return undefined;
  const own = createRegion();
  const reader = own === undefined ? undefined : openRegion(own.offer);
  reader?.close();
  own?.close();
  return reader === undefined
    ? 'Processes cannot share memory here: it takes Linux with /proc, and a binary of koffi for this processor.'
    : undefined;
}
