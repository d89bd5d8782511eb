import { type Conventions, firstCompanionNames } from '../specs/layouts.ts';

/** The conventions of new runs. Each run stores them, so a change here affects no stored run. */
export const allConventions: Conventions = {
  skipsCompanions: true,
  companionNames: firstCompanionNames,
  findsMasksAfterDots: true,
  comparesCopies: true,
  matchesMediaNames: true,
  knowsMediaLayouts: true,
};
