// Runs first in the single package, to which prepare.mjs copies it. Yarn's Plug'n'Play does not
// search dist/node_modules, where the parts of that package find each other.
import { createRequire } from 'node:module';

const sentence =
  "Lockstep cannot run under Yarn's Plug'n'Play: put 'nodeLinker: node-modules' into .yarnrc.yml, and run 'yarn install'.";

// A script of Yarn's may also start a Lockstep that npm has installed elsewhere, which works.
if (process.versions.pnp !== undefined) {
  try {
    createRequire(import.meta.url).resolve('@lockstep/shared/package.json');
  } catch {
    throw new Error(sentence);
  }
}
