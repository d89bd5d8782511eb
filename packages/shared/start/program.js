// What a bin does before it imports its bundle.
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { buildIfChanged, whyNotCurrent } from './current-build.js';
import { built, bundles } from './places.js';
import { fitAddressLimit, whyNotHere } from './runtime.js';

/** That of `backend-unavailable` in src/program/errors.ts. */
const refusalExitCode = 11;

function exitIfRefused(sentence) {
  if (sentence === undefined) return;
  console.error(sentence);
  process.exit(refusalExitCode);
}

/** Builds Lockstep if it has to, and exits with one sentence where it cannot run. */
export function prepareToRun() {
  exitIfRefused(whyNotHere());
  if (!buildIfChanged()) process.exit(refusalExitCode);
  exitIfRefused(whyNotCurrent());
}

/**
 * Runs a program.
 *
 * @param {URL} program Its bundle, as it lies in a clone.
 * @returns {Promise<void>}
 */
export async function start(program) {
  prepareToRun();
  // The channel to a parent would not survive the new start.
  if (fitAddressLimit() && process.send === undefined) {
    const shared = await import(pathToFileURL(join(bundles, 'index.js')).href);
    shared.replaceProcess(process.env);
  }
  // Node would exit with 0 if a bug left the program waiting for nothing.
  const abandon = () => (process.exitCode = 1);
  process.once('beforeExit', abandon);
  await import(pathToFileURL(built(fileURLToPath(program))).href);
  process.off('beforeExit', abandon);
}
