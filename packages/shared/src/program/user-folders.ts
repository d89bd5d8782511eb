import { homedir } from 'node:os';
import { join } from 'node:path';

/**
 * The user's home folder. Undefined if HOME is not set and the system does not know the user, as in
 * many containers.
 */
export function homeFolder(): string | undefined {
  try {
    return homedir();
  } catch {
    return undefined;
  }
}

/**
 * The user's folder for cached files. Without a home folder, only an administrator can write to it.
 */
export function cacheFolderOfUser(): string {
  return process.env['XDG_CACHE_HOME'] || join(homeFolder() ?? '/', '.cache');
}

/** The user's folder for settings. Without a home folder, only an administrator can write to it. */
export function settingsFolderOfUser(): string {
  return process.env['XDG_CONFIG_HOME'] || join(homeFolder() || '/', '.config');
}
