// What the library imports before its bundle. It does not build, as a bin does: by now, Node has
// read the files of the old build.
import './refuse-bundle.js';
import { holdBuild, whyNotCurrent } from './current-build.js';
import { fitAddressLimit, whyNotHere } from './runtime.js';

const before = { ...process.env };
const sentence = whyNotHere() || whyNotCurrent();
if (sentence !== undefined) throw new Error(sentence);
// An import of the library always leads to the newest build.
holdBuild({ mayInherit: false });
fitAddressLimit();

// These steps set variables for Lockstep's own children. The program's children must not get them.
// src/program/child-environment.ts reads them here.
const forChildren = (globalThis[Symbol.for('lockstep.childEnvironment')] = {});
for (const [name, value] of Object.entries(process.env)) {
  if (value === before[name]) continue;
  forChildren[name] = value;
  if (before[name] === undefined) delete process.env[name];
  else process.env[name] = before[name];
}
