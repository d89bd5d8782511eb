/**
 * The hub's address, token and cache, from the environment variables and files that Python's
 * huggingface_hub reads.
 */
import { readFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { cacheFolderOfUser, homeFolder, LockstepError } from '@lockstep/shared';

export interface Settings {
  /** The address of the hub or a mirror, without a slash at its end. */
  readonly endpoint: string;
  /** The access token, and the variable or file that holds it. */
  readonly token: { readonly value: string; readonly origin: string } | undefined;
  /** The cache that Lockstep shares with huggingface_hub. */
  readonly cache: string;
  /** Lockstep's own cache, for models whose commit is not known. */
  readonly plainCache: string;
  readonly isOffline: boolean;
}

export async function readSettings(): Promise<Settings> {
  const endpoint = variable('HF_ENDPOINT') ?? 'https://huggingface.co';
  if (!URL.canParse(endpoint) || !/^https?:$/.test(new URL(endpoint).protocol))
    throw new LockstepError(
      'usage',
      `HF_ENDPOINT is '${endpoint}', which is not the URL of a mirror, such as https://huggingface.co.`,
    );
  // huggingface_hub uses ~/.cache on macOS and Windows too.
  const home =
    pathIn('HF_HOME') ??
    join(pathIn('XDG_CACHE_HOME') ?? join(homeFolder() ?? '/', '.cache'), 'huggingface');
  return {
    endpoint: endpoint.replace(/\/+$/, ''),
    token: await readToken(pathIn('HF_TOKEN_PATH') ?? join(home, 'token')),
    cache: pathIn('HF_HUB_CACHE') ?? pathIn('HUGGINGFACE_HUB_CACHE') ?? join(home, 'hub'),
    plainCache: join(cacheFolderOfUser(), 'lockstep', 'models'),
    isOffline: isSet('HF_HUB_OFFLINE') || isSet('TRANSFORMERS_OFFLINE'),
  };
}

/** The token in HF_TOKEN, or else in the file that `hf auth login` writes. */
async function readToken(file: string): Promise<Settings['token']> {
  const name = ['HF_TOKEN', 'HUGGING_FACE_HUB_TOKEN'].find((each) => variable(each) !== undefined);
  if (name === undefined && isSet('HF_HUB_DISABLE_IMPLICIT_TOKEN')) return undefined;
  const value =
    name === undefined ? (await readFile(file, 'utf8').catch(() => '')).trim() : variable(name)!;
  const origin = name ?? file;
  // `fetch` would repeat a token with a line break in its error message.
  if (!/^[\x21-\x7e]*$/.test(value))
    throw new LockstepError(
      'usage',
      `${origin} contains characters that are invalid in a token. Copy the token again from https://huggingface.co/settings/tokens.`,
    );
  return value === '' ? undefined : { value, origin };
}

/** Whether a variable that is a switch is on. */
export function isSet(name: string): boolean {
  return /^(1|on|yes|true)$/i.test(variable(name) ?? '');
}

function variable(name: string): string | undefined {
  return process.env[name]?.trim() || undefined;
}

/** The path in a variable. Docker, systemd and .env files leave a `~` in it as it is. */
function pathIn(name: string): string | undefined {
  const path = variable(name)?.replace(/^~(?=$|[/\\])/, () => homeFolder() ?? '~');
  return path && resolve(path);
}
