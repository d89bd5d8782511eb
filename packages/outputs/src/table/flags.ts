import { type OptionTable, text } from '@lockstep/shared';

export const evaluateFlags = {
  target: {
    defaultDescription: 'the last',
    describe: 'For a table: the column that a classifier learns',
    placeholder: 'COLUMN',
    check: text,
  },
} as const satisfies OptionTable;
