/** Models that predict a column of a table, or generate its rows. */
import type { Family } from '../family.ts';
import { numbers } from './numbers.ts';
import { table } from './table.ts';

export const tabular: Family = { recipes: { numbers, table } };
