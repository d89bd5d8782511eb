/** `coordinator keys`: makes a directory of keys, or adds workers' keys to one. */
import { appendFile, mkdir } from 'node:fs/promises';
import { basename } from 'node:path';
import {
  coordinatorKeyText,
  createKeyPair,
  exists,
  filePath,
  gitPatternOf,
  ignoreInGit,
  listOf,
  LockstepError,
  matching,
  onDisk,
  readAuthorizedWorkers,
  readCoordinatorKey,
  readOptions,
  workerKeyText,
  writeSecret,
} from '@lockstep/shared';
import { createToken, keyFilesIn, refuseKeyFile } from './run-keys.ts';

const isName = matching(
  /^(?!coordinator$)[\w.-]{1,64}$/,
  "up to 64 letters, digits, '.', '_' and '-', but not 'coordinator'",
);
const table = {
  keys: {
    default: 'keys',
    describe: 'Directory of the keys, which is made if there is none',
    check: filePath,
  },
  worker: {
    defaultDescription: 'worker, if there is no key of a worker yet',
    describe: 'Names of keys to make for workers. Several workers may use one key',
    placeholder: 'NAME ...',
    check: listOf(isName),
  },
} as const;
const usage = {
  name: 'coordinator keys',
  purpose:
    'Makes keys, with which a coordinator and its workers recognize each other and encrypt their messages.',
  examples: [
    ['coordinator keys', 'make keys/ with coordinator.key, worker.key and authorized-workers'],
    [
      'coordinator keys --worker host-1 host-2',
      'make one more key for each of two hosts, which can be revoked one by one',
    ],
  ],
} as const;

const listHeading = '# Workers that may join: NAME KEY. Remove a line to revoke its key.\n';

export async function makeKeys(argv: readonly string[]): Promise<number> {
  const options = await readOptions(argv, table, usage);
  const directory = options.keys;
  const files = keyFilesIn(directory);
  await refuseKeyFile(directory);
  const made = await onDisk(directory, () => mkdir(directory, { recursive: true, mode: 0o700 }));
  const secrets = ['/*.key', gitPatternOf(basename(files.token))];
  await ignoreInGit(directory, made === undefined ? secrets : ['*']);
  const { names, known } = await addKeys(directory, options.worker);
  const [first] = [...names, ...known];
  const found = names.length === 0 ? ' already, and none was added (--worker NAME adds one)' : '';
  process.stdout
    .write(`Keys are in ${directory}${found}. Give the coordinator --keys ${directory}, and each worker --key and its own copy of ${files.worker(first!)}.
Whoever has that file can join, so keep its copies out of git, which ignores the keys in this folder. To revoke it, remove its line from ${files.authorized}: a run notices within a second.
`);
  return 0;
}

/**
 * Makes the files that a folder of keys lacks, and a key for each `wanted` worker. Returns the names
 * of the workers' new keys, and of those that were known.
 */
export async function addKeys(
  directory: string,
  wanted: readonly string[] | undefined,
): Promise<{ readonly names: readonly string[]; readonly known: readonly string[] }> {
  const files = keyFilesIn(directory);
  if (!(await exists(files.coordinator)))
    await writeNew(files.coordinator, coordinatorKeyText(createKeyPair()));
  if (!(await exists(files.authorized))) await writeNew(files.authorized, listHeading);
  if (!(await exists(files.token))) await writeNew(files.token, `${createToken()}\n`);
  const { publicKey: serverKey } = await readCoordinatorKey(files.coordinator);
  const known = await readAuthorizedWorkers(files.authorized);
  const names = wanted ?? (known.size === 0 ? ['worker'] : []);
  const taken = new Set(known.values());
  for (const name of names) {
    const remedy = `remove its line and ${files.worker(name)} first`;
    if (taken.has(name))
      throw new LockstepError(
        'usage',
        `${files.authorized} has a worker '${name}' already: ${remedy}.`,
      );
    if (await exists(files.worker(name)))
      throw new LockstepError(
        'disk',
        `${files.worker(name)} is there already, with a key that is not on the list: remove that file first.`,
      );
    taken.add(name);
    const pair = createKeyPair();
    // The list comes last, so that every key on it has a file.
    await writeNew(files.worker(name), workerKeyText({ ...pair, serverKey }));
    await onDisk(files.authorized, () =>
      appendFile(files.authorized, `${name} ${pair.publicKey}\n`),
    );
  }
  return { names, known: [...known.values()] };
}

function writeNew(path: string, content: string): Promise<void> {
  return writeSecret(path, content, 'give --keys a folder there');
}
