// Builds unless the last build is current: `npm start` would spend seconds on the same bundles.
import { fileURLToPath } from 'node:url';
import { isBuildCurrent } from './build-stamp.mjs';

if (!isBuildCurrent(fileURLToPath(new URL('..', import.meta.url)))) await import('./build.mjs');
