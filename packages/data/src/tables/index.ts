/** `@lockstep/data/tables`: the columns of a table, and their exact or private distributions. */
export { choicesAsIn, schemaOfFields } from './earlier-table.ts';
export { exportedSchemaOf } from './exported-schema.ts';
export { findColumns } from './table-schema.ts';
export { describeColumns, type DescribedColumns } from './columns/describe-columns.ts';
export {
  type DistributionRequest,
  exactDistributions,
  noisyDistributions,
} from './columns/distributions.ts';
export { describeNoiseDamage, findNoiseDamage } from './columns/noise-damage.ts';
export type { StatisticsPrivacy } from './columns/noisy-counts.ts';
export { noisyWords } from './columns/noisy-words.ts';
