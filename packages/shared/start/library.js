// What the library imports before its bundle. It does not build, as a bin does: by now, Node has
// read the files of the old build.
import './refuse-bundle.js';
import { holdBuild, whyNotCurrent } from './current-build.js';
import { fitAddressLimit, whyNotHere } from './runtime.js';

const sentence = whyNotHere() || whyNotCurrent();
if (sentence !== undefined) throw new Error(sentence);
// An import of the library always leads to the newest build.
holdBuild({ mayInherit: false });
fitAddressLimit();
