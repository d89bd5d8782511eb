/** What a model that is handed to others may say of its data. Pure. */
import type { DataSpecs } from '@lockstep/shared';
import {
  knownChatsOf,
  type KnownData,
  knownDataSchema,
  knownPairsOf,
  knownTableOf,
  type StoredData,
} from './loading/stored-data.ts';
import type { TableSchema } from './specs/table-schema.ts';

/**
 * Has no name of a file, no hash and no cell. Of a private run, it also lacks what a single sample
 * may have decided: a system prompt, and how columns are read that the recipe does not get.
 */
export async function publishedData(
  stored: StoredData,
  recipe: DataSpecs,
  isPrivate: boolean,
): Promise<KnownData> {
  const table = knownTableOf(stored);
  // The schema drops the other parts of a spec.
  return knownDataSchema.parse({
    table: {
      ...table,
      schema: table.schema && (await publishedSchema(table.schema, recipe, isPrivate)),
    },
    chats: isPrivate ? {} : knownChatsOf(stored),
    pairs: knownPairsOf(stored),
  });
}

async function publishedSchema(
  schema: TableSchema,
  { data = {} }: DataSpecs,
  isPrivate: boolean,
): Promise<TableSchema> {
  const { fieldNames } = await import('./tables/table-schema.ts');
  const fields = fieldNames(schema.columns);
  const columns = schema.columns.map((column, index) => {
    // The reason for a column's role may quote a cell.
    if (!isPrivate || Object.hasOwn(data, fields[index]!)) return { ...column, why: undefined };
    const { name, role, reason } = column;
    return { name, type: 'text' as const, role, reason };
  });
  return { ...schema, columns };
}
