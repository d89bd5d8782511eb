/**
 * zod as one file, which scripts/build.mjs makes of this one and gives to all packages that import
 * `zod`. Its own hundred modules take every process and thread four times as long to load.
 */
export { z } from 'zod';
