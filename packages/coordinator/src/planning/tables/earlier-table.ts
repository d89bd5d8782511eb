import { type Dataset, type DatasetSpec, knownTableOf } from '@lockstep/data/core';
import { choicesAsIn } from '@lockstep/data/tables';
import { type DataFlags, tableChoicesOf } from '../../training/data/open-data.ts';
import type { EarlierRun } from '../fine-tuning/earlier-run.ts';

/**
 * The options that give a table the target and the types that an earlier run's had, except those
 * that flags give.
 */
export function tableOptionsAsIn(
  { about }: EarlierRun,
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
  const { target, columns } = choicesAsIn(knownTableOf(about.data), reader);
  // In a private run, how a row is read may not depend on the other rows.
  const keepsTypes =
    columns !== undefined && options.columns === undefined && options.epsilon === undefined;
  return { ...(target !== undefined && { target }), ...(keepsTypes && { columns }) };
}
