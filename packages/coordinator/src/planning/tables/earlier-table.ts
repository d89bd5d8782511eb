import { type Dataset, type DatasetSpec, knownTableOf } from '@lockstep/data/core';
import { choicesAsIn, schemaOfFields } from '@lockstep/data/tables';
import { type DataFlags, tableChoicesOf } from '../../training/data/open-data.ts';
import type { EarlierRun } from '../fine-tuning/earlier-run.ts';

/**
 * The options that give a table the target and the types that an earlier run's had, except those
 * that flags give.
 */
export function tableOptionsAsIn(
  { about, options: { fields } }: EarlierRun,
  table: Dataset,
  { reader }: DatasetSpec,
  options: DataFlags,
): { target?: string; columns?: string } {
  if (reader.kind !== 'table') return {};
  if (
    tableChoicesOf(options).target !== undefined &&
    table.fields.find(({ isTarget }) => isTarget)?.name !== about.given?.target?.field
  )
    return {};
  const { schema = about.given && schemaOfFields(reader.schema, about.given.data, fields) } =
    knownTableOf(about.data);
  const { target, columns } = choicesAsIn({ schema }, reader);
  // In a private run, how a row is read may not depend on the other rows.
  const keepsTypes =
    columns !== undefined && options.columns === undefined && options.epsilon === undefined;
  return { ...(target !== undefined && { target }), ...(keepsTypes && { columns }) };
}
