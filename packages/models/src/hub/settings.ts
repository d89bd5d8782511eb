/**
 * The hub's address, token and cache, from the environment variables and files that Python's
 * huggingface_hub reads.
 */
import { readFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { cacheFolder, homeFolder, LockstepError, parseUrl, system } from '@lockstep/shared';

export interface Settings {
  /** The address of the hub or a mirror, with its user and password if it has them. */
  readonly site: URL;
  /** How long the hub may be silent, if a variable says so. */
  readonly timeoutsMs: Readonly<Record<keyof typeof timeoutVariables, number | undefined>>;
  /** The access token, and the variable or file that holds it. */
  readonly token: { readonly value: string; readonly origin: string } | undefined;
  /** The cache that Lockstep shares with huggingface_hub. */
  readonly cache: string;
  /** Lockstep's own cache, for models whose commit is not known. */
  readonly plainCache: string;
  readonly isOffline: boolean;
}

export const timeoutVariables = {
  metadata: 'HF_HUB_ETAG_TIMEOUT',
  content: 'HF_HUB_DOWNLOAD_TIMEOUT',
} as const;

export async function readSettings(): Promise<Settings> {
  const site = parseUrl(variable('HF_ENDPOINT') ?? 'https://huggingface.co');
  // The error leaves the value out: in a malformed URL, nobody can tell where a password is.
  if (site === undefined || !/^https?:$/.test(site.protocol))
    throw new LockstepError(
      'usage',
      "HF_ENDPOINT is not the URL of a mirror, such as https://huggingface.co. In a password, write '/', '?' and '#' as %2F, %3F and %23.",
    );
  // huggingface_hub uses ~/.cache on macOS and Windows too.
  const home =
    pathIn('HF_HOME') ??
    join(pathIn('XDG_CACHE_HOME') ?? join(homeFolder() ?? '/', '.cache'), 'huggingface');
  return {
    site,
    timeoutsMs: {
      metadata: timeoutMsIn(timeoutVariables.metadata),
      content: timeoutMsIn(timeoutVariables.content),
    },
    token: await readToken(pathIn('HF_TOKEN_PATH') ?? join(home, 'token')),
    cache: pathIn('HF_HUB_CACHE') ?? pathIn('HUGGINGFACE_HUB_CACHE') ?? join(home, 'hub'),
    plainCache: cacheFolder('models'),
    isOffline: isSet('HF_HUB_OFFLINE') || isSet('TRANSFORMERS_OFFLINE'),
  };
}

const noToken = 'HF_HUB_DISABLE_IMPLICIT_TOKEN';

/** How to have a token sent, as the beginning of an advice. */
export const adviseToken = (): string =>
  isSet(noToken) ? `unset ${noToken} and set HF_TOKEN` : 'set HF_TOKEN';

/** The token in HF_TOKEN, or else in the file that `hf auth login` writes. */
async function readToken(file: string): Promise<Settings['token']> {
  if (isSet(noToken)) return undefined;
  const name = ['HF_TOKEN', 'HUGGING_FACE_HUB_TOKEN'].find((each) => variable(each) !== undefined);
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

/** The time in a variable that counts seconds. 0 means the default. */
function timeoutMsIn(name: string): number | undefined {
  const seconds = Number(variable(name) ?? 0);
  // Node's timers take a time above 2 ** 31 ms for 1 ms.
  if (seconds >= 0) return Math.min(Math.ceil(seconds * 1000), 2 ** 31 - 1) || undefined;
  throw new LockstepError('usage', `${name} takes a number of seconds, not '${variable(name)}'.`);
}

/**
 * The path in a variable. Docker, systemd and .env files leave `~`, `$NAME` and `${NAME}` in it as
 * they are, and Windows `%NAME%`. A name that is not set stays.
 */
function pathIn(name: string): string | undefined {
  const names = system.shell === 'posix' ? /\$\w+|\$\{\w+\}/g : /\$\w+|\$\{\w+\}|%\w+%/g;
  const path = variable(name)
    ?.replace(/^~(?=$|[/\\])/, () => homeFolder() ?? '~')
    .replaceAll(names, (found) => process.env[found.replaceAll(/\W/g, '')] ?? found);
  return path && resolve(path);
}
