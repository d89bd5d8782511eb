/** Models that predict a column of a table, or generate its rows. */
import { defineRecipe } from '@lockstep/shared';
import type { Family } from '../family.ts';
import { formerTable } from './former-table.ts';
import { numbers } from './numbers.ts';
import { table } from './table.ts';

/** A stored run without the setting `degree` keeps the model that it began with. */
const anyTable = defineRecipe(
  (args) => ('degree' in args.settings ? table : formerTable)(args),
  table.settings,
  table.needs,
);

export const tabular: Family = { recipes: { numbers, table: anyTable } };
