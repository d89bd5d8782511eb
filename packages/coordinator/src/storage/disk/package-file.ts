import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';

/** Returns the path of a file in the coordinator's package, from its sources as from its bundle. */
export function packageFile(path: string): string {
  const manifest = createRequire(import.meta.url).resolve('@lockstep/coordinator/package.json');
  return join(dirname(manifest), path);
}
