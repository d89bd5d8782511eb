import { randomBytes } from 'node:crypto';
import { unwatchFile, watchFile } from 'node:fs';
import { stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import {
  type ClientKeys,
  createKeyPair,
  LockstepError,
  type Logger,
  msg,
  nameFirst,
  option,
  readAuthorizedWorkers,
  readCoordinatorKey,
  type ServerKeys,
  workerKeyText,
} from '@lockstep/shared';

/**
 * Paths of the files in a directory of keys: those of the coordinator and its workers, and the
 * token of the HTTP port.
 */
export const keyFilesIn = (directory: string) => ({
  coordinator: join(directory, 'coordinator.key'),
  authorized: join(directory, 'authorized-workers'),
  token: join(directory, 'metrics.token'),
  worker: (name: string): string => join(directory, `${name}.key`),
});

/** Throws `config-invalid` if --keys names a file, as a worker's --key does. */
export async function refuseKeyFile(directory: string): Promise<void> {
  if ((await stat(directory).catch(() => undefined))?.isFile() !== true) return;
  throw new LockstepError(
    'config-invalid',
    msg`${directory} is a file, but ${option('keys')} takes the folder of the keys, as in ${option({ keys: dirname(directory) })}.`,
  );
}

const maximumListed = 10;

export const createToken = (): string => randomBytes(32).toString('base64url');

export interface RunKeys {
  readonly server: ServerKeys;
  /**
   * The text of a key file for the workers that this coordinator starts. It is never written to a
   * file.
   */
  readonly spawned: string;
  /** Undefined if the keys are in no file. */
  readonly directory?: string;
  /** Whether the user's workers find their key without `--key`. They first try without any. */
  readonly isDefault?: boolean;
  /**
   * Reads the list of workers' keys again whenever its file has changed, and calls `revoked` if
   * keys were removed from it.
   */
  watch(revoked: () => void): void;
  close(): void;
}

/** Makes keys that let in only the workers that this coordinator starts. */
export function createTemporaryKeys(): RunKeys {
  const { publicKey, secretKey } = createKeyPair();
  const spawned: ClientKeys = { ...createKeyPair(), serverKey: publicKey };
  return {
    server: { secretKey, allows: (key) => key === spawned.publicKey },
    spawned: workerKeyText(spawned),
    watch() {},
    close() {},
  };
}

/**
 * How often the list of keys is checked. Events would get lost on network file systems, and where
 * Kubernetes swaps a directory.
 */
const lookEveryMs = 1000;

const hasCoordinatorKey = async (file: string, publicKey: string): Promise<boolean> =>
  (await readCoordinatorKey(file).catch(() => undefined))?.publicKey === publicKey;

export async function openRunKeys(
  directory: string,
  log: Logger,
  isDefault = false,
): Promise<RunKeys> {
  await refuseKeyFile(directory);
  const files = keyFilesIn(directory);
  const { publicKey, secretKey } = await readCoordinatorKey(files.coordinator);
  const spawned: ClientKeys = { ...createKeyPair(), serverKey: publicKey };
  let authorized = await readAuthorizedWorkers(files.authorized);
  let onChange = (): void => {};

  async function readAgain(revoked: () => void): Promise<void> {
    // Any other run makes deleted default keys anew. Its list revokes nothing.
    if (isDefault && !(await hasCoordinatorKey(files.coordinator, publicKey)))
      return log.info(
        `The keys in ${directory} were deleted or made anew. This run keeps its own, so no further worker can join it unless it is stopped and resumed.`,
      );
    const before = authorized;
    try {
      authorized = await readAuthorizedWorkers(files.authorized);
    } catch (error) {
      // It may be in the middle of being replaced. To revoke all keys, leave an empty list.
      return log.error(
        `${(error as Error).message} Until the list of authorized workers can be read, its previous keys stay valid.`,
      );
    }
    const gone = [...before].filter(([key]) => !authorized.has(key)).map(([, name]) => name);
    const added = [...authorized].filter(([key]) => !before.has(key)).map(([, name]) => name);
    if (added.length > 0) log.info(`May join from now on: ${nameFirst(added, maximumListed)}.`);
    if (gone.length === 0) return;
    log.warn(
      `Revoked: the key of ${nameFirst(gone, maximumListed)}. Every connection is broken, and each worker has to show its key again.`,
    );
    revoked();
  }

  return {
    server: {
      secretKey,
      allows: (key: string) => authorized.has(key) || key === spawned.publicKey,
    },
    spawned: workerKeyText(spawned),
    directory,
    isDefault,
    watch(revoked: () => void) {
      onChange = () => void readAgain(revoked);
      watchFile(files.authorized, { interval: lookEveryMs, persistent: false }, onChange);
    },
    // Other pools of a script may watch the same file.
    close: () => unwatchFile(files.authorized, onChange),
  };
}
