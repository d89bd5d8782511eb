import { readFileSync } from 'node:fs';

const manifest = JSON.parse(
  readFileSync(new URL('../../package.json', import.meta.url), 'utf8'),
) as { version: string };

/** The version of all of Lockstep's packages. The build writes it into the bundle. */
export const version: string = manifest.version;
