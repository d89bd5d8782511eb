/** Tables in Parquet files: one, or the shards of a split. */
import { basename } from 'node:path';
import { identityOf } from '../common/file-identity.ts';
import { refuseData, shortList } from '../common/refuse-data.ts';
import { openParquet, type ParquetColumn, type ParquetFile } from './parquet.ts';
import { cellOf, type Table } from './table.ts';
import type { Row } from './table-rows.ts';

/** Reads files with the same columns as one table. Its lines count the rows of all files. */
export async function readParquetTable(paths: readonly string[]): Promise<Table> {
  const files: ParquetFile[] = [];
  for (const path of paths) files.push(await openParquet(path));
  const [columns, ...others] = files.map((file) => file.columns.filter(holdsCells));
  const names = columns!.map(({ name }) => name);
  const differing = others.findIndex(
    (each) => each.length !== names.length || each.some(({ name }) => !names.includes(name)),
  );
  if (differing >= 0)
    refuseData(
      `${paths[differing + 1]} has different columns from ${paths[0]}. Give --data one of the files, or move the other away.`,
    );
  const unread = files[0]!.columns
    .filter((column) => !holdsCells(column))
    .map(({ name, kind }) => `${name} (${kind})`);
  if (names.length === 0)
    refuseData(
      `${paths[0]} has no column of single numbers, strings or dates, only ${shortList(unread)}.`,
    );

  return {
    ...(await identityOf(paths)),
    format: {},
    path: paths[0]!,
    names,
    maximumRows: files.reduce((sum, { rowCount }) => sum + rowCount, 0),
    hasNames: true,
    isFromSpreadsheet: false,
    labels: columns!.filter(({ classes }) => classes !== undefined).map(({ name }) => name),
    notes:
      unread.length === 0
        ? []
        : [`Columns of ${paths[0]} that hold no single values are left out: ${shortList(unread)}.`],
    async *portions() {
      let line = 0;
      function* rowsOf(group: Iterable<unknown[]>): Generator<Row> {
        for (const values of group)
          yield {
            line: (line += 1),
            cells: values.map((value, index) => cellIn(columns![index]!, value)),
          };
      }
      for (const file of files) for await (const group of file.groups(names)) yield rowsOf(group);
    },
    locationOf(line) {
      let shard = 0;
      let row = line;
      for (; row > files[shard]!.rowCount; shard += 1) row -= files[shard]!.rowCount;
      return shard === 0 ? `row ${row}` : `row ${row} of ${basename(paths[shard]!)}`;
    },
  };
}

const holdsCells = ({ kind }: ParquetColumn): boolean =>
  ['number', 'boolean', 'text', 'date'].includes(kind);

/** A label becomes the name of its class. Hugging Face gives -1 to rows without one. */
function cellIn({ classes }: ParquetColumn, value: unknown): string {
  return classes === undefined ? cellOf(value) : (classes[value as number] ?? '');
}
