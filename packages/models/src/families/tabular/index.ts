/** Models that predict a column of a table. */
import type { Family } from '../family.ts';
import { numbers } from './numbers.ts';

export const tabular: Family = { recipes: { numbers } };
