import { describe, test } from 'node:test';
import { needsProc } from '../support/processes.ts';
import { faults } from './table.ts';
import { play } from './play.ts';
import { isLong } from '../support/form.ts';

/**
 * Whether all scenarios are played, as in `npm run test:faults`. `npm run test:all` plays one of
 * each fault that no test elsewhere shows, since each takes half a minute.
 */
const playsAll = isLong || process.env['LOCKSTEP_ALL_FAULTS'] === '1';

describe('fault injection', { concurrency: 2, skip: needsProc }, () => {
  for (const fault of faults) {
    if (!playsAll && (fault.tests !== undefined || fault.simulated)) continue;
    const scenarios = Object.entries(fault.scenarios ?? {});
    for (const [name, scenario] of playsAll ? scenarios : scenarios.slice(0, 1))
      test(`${fault.id}. ${fault.fault}: ${name}`, (t) => play(t, scenario));
  }
});
