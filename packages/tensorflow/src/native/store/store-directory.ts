import { createRequire } from 'node:module';
import { dirname, join, resolve, sep } from 'node:path';

/**
 * Where `lockstep-native` installs: `.native` in the project that this package is installed in,
 * where `npm ci` leaves it alone, or in this repository.
 */
export function storeDirectory(): string {
  // By its name: bundles hold this file elsewhere.
  const own = dirname(createRequire(import.meta.url).resolve('@lockstep/tensorflow/package.json'));
  const [project, installed] = own.split(`${sep}node_modules${sep}`);
  return resolve(
    process.env['LOCKSTEP_NATIVE_DIR'] ||
      join(installed === undefined ? join(own, '../..') : project!, '.native'),
  );
}
