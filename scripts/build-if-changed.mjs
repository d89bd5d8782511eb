// Builds unless the last build is current, as the bins do.
import { prepareToRun } from '../packages/shared/start/program.js';

prepareToRun();
