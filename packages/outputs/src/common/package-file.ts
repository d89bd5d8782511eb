import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';

/** Returns the path of a file in this package, from its sources as from its bundle. */
export function packageFile(path: string): string {
  const manifest = createRequire(import.meta.url).resolve('@lockstep/outputs/package.json');
  return join(dirname(manifest), path);
}
