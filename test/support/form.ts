/**
 * The two forms of the tests. The short one, `npm test` and `npm run test:all`, has each
 * mechanism once. The long one, `npm run test:long`, has variations, the costliest checks, and more
 * of what is repeated, drawn or trained.
 */
export const isLong = process.env['LOCKSTEP_LONG'] === '1';

/**
 * Why a test that only the long form has is skipped, for its `skip` option; false in the long form.
 */
export const longOnly = isLong ? false : 'only in npm run test:long';

/** Returns how often a costly property is tried: the short form has a quarter of the runs. */
export function scaleRuns(runsInLongForm: number): number {
  return isLong ? runsInLongForm : Math.ceil(runsInLongForm / 4);
}
