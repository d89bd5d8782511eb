/** The commands that start a worker for a coordinator: on its own machine, and on another. */
import { existsSync, readdirSync } from 'node:fs';
import { type NetworkInterfaceInfo, networkInterfaces } from 'node:os';
import { basename, join } from 'node:path';
import { commandFor, hostAndPort, shellWord, splitEndpoint } from '@lockstep/shared';
import { toArguments } from '../options/advice.ts';
import type { Options } from '../options/option-table.ts';
import { shortPath } from '../options/short-path.ts';
import { keyFilesIn } from './keys/run-keys.ts';

type Flags = Pick<Options, 'keys'> & Partial<Pick<Options, 'backend'>>;

/** The command that starts a worker on this machine, for the coordinator at `endpoint`. */
export function workerCommandFor(
  endpoint: string,
  flags: Flags,
  recipeFile: string | undefined,
): string {
  const [reachable = endpoint.replace(/\/\/.*:/, '//127.0.0.1:')] = listEndpoints(endpoint);
  const key = flags.keys && findWorkerKey(flags.keys);
  return `${commandFor('worker')} ${joinFlags(flags, { connect: reachable, key, recipe: recipeFile })}`;
}

/** What a worker on another machine needs, apart from the coordinator's options. */
export interface RemoteNeeds {
  readonly recipe?: RecipeToCopy | undefined;
  /** The flags with which it uses its whole machine. */
  readonly wholeMachine: { readonly processes?: number; readonly threads?: number };
}

export interface RecipeToCopy {
  /** The recipe's path on the other machine. */
  readonly name: string;
  /** Files or folders on this machine, by the paths that they need on the other. */
  readonly paths: ReadonlyMap<string, string>;
}

/** Says what to copy to another machine, and what to run there. The command ends the sentence. */
export function describeRemoteWorker(
  endpoint: string,
  flags: Flags,
  { recipe, wholeMachine }: RemoteNeeds,
): string {
  const [connect = endpoint, ...others] = listEndpoints(endpoint);
  const key = flags.keys && findWorkerKey(flags.keys);
  const files = [...(recipe?.paths ?? [])].map(
    ([name, path]) => `${shortPath(path)}${name === basename(path) ? '' : ` (as ${name})`}`,
  );
  const copied = new Intl.ListFormat('en-GB').format(key ? [key, ...files] : files);
  const folder = 'the clone or project in which Lockstep is installed on it';
  const words = joinFlags(flags, {
    connect,
    key: key && basename(key),
    recipe: recipe && `./${recipe.name}`,
    ...wholeMachine,
  });
  const more = others.length === 0 ? '' : `This machine is also at ${others.join(' and ')}. `;
  // npx finds the program in a clone and in a project, whatever is on that machine's PATH.
  return `${more}To add another machine, ${copied === '' ? 'go to' : `copy ${copied} into`} ${folder}, and run there: npx --yes=false worker ${words}`;
}

function joinFlags({ backend }: Flags, values: Parameters<typeof toArguments>[0]): string {
  const words = toArguments({ ...values, backend: backend === 'auto' ? undefined : backend });
  return words.map((word) => shellWord(word)).join(' ');
}

/** The endpoints at which a listener is reached. For a wildcard, those of this machine's networks. */
function listEndpoints(endpoint: string): string[] {
  const { host, port } = splitEndpoint(endpoint) ?? {};
  if (host !== '*' && host !== '0.0.0.0' && host !== '::') return [endpoint];
  return findOwnAddresses()
    .filter(({ family }) => family === 'IPv4' || host === '::')
    .slice(0, mostAddresses)
    .map(({ address }) => `tcp://${hostAndPort(address, port!)}`);
}

const mostAddresses = 4;

/** The addresses that other machines can call, those of IPv4 first. Some systems forbid to ask. */
function findOwnAddresses(): NetworkInterfaceInfo[] {
  try {
    return Object.values(networkInterfaces())
      .flatMap((each) => each ?? [])
      .filter(({ internal, scopeid }) => !internal && !scopeid)
      .toSorted((a, b) => Number(a.family === 'IPv6') - Number(b.family === 'IPv6'));
  } catch {
    return [];
  }
}

/** The path of a worker's key in a folder of keys: the usual one, unless it has only others. */
function findWorkerKey(folder: string): string {
  const files = keyFilesIn(folder);
  const paths = (existsSync(folder) ? readdirSync(folder) : [])
    .toSorted()
    .map((name) => join(folder, name));
  const keys = paths.filter((path) => path.endsWith('.key') && path !== files.coordinator);
  return keys.includes(files.worker('worker'))
    ? files.worker('worker')
    : (keys[0] ?? files.worker('worker'));
}
