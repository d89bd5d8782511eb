/** Tables in Parquet files: one, or the shards of a split. */
import { basename } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { identityOf } from '../common/file-identity.ts';
import { refuseData, shortList } from '../common/refuse-data.ts';
import { openParquet, type ParquetColumn, type ParquetFile } from './parquet.ts';
import { type CellWriter, createCellWriter } from './parquet-cells.ts';
import { type LearnedColumn, quoted, type Table } from './table.ts';
import type { Row } from './table-rows.ts';

/**
 * Reads files with the same columns as one table, each by its own types. Its lines count the rows of
 * all files.
 */
export async function readParquetTable(paths: readonly string[]): Promise<Table> {
  const files: ParquetFile[] = [];
  for (const path of paths) files.push(await openParquet(path));
  const { names, unread } = findNames(paths, files);
  const ofFiles = files.map((file) => {
    const byName = new Map(file.columns.map((column) => [column.name, column]));
    return names.map((name) => byName.get(name)!);
  });
  const typical = names.map((_, index) =>
    typicalOf(
      paths,
      ofFiles.map((own) => own[index]!),
    ),
  );
  const meaningsOf = (own: readonly ParquetColumn[]): unknown =>
    own.map(({ classes, timeUnit }) => [classes, timeUnit]);
  const areAlike = ofFiles.every((own) => isDeepStrictEqual(meaningsOf(own), meaningsOf(typical)));
  const identity = await identityOf(paths);

  const withLearned = (learned: readonly (LearnedColumn | undefined)[]): Table => ({
    ...identity,
    format: {},
    path: paths[0]!,
    names,
    maximumRows: files.reduce((sum, { rowCount }) => sum + rowCount, 0),
    hasNames: true,
    isFromSpreadsheet: false,
    timeUnits: typical.map(({ timeUnit }) => timeUnit),
    withLearned,
    variants: areAlike ? [] : ['with the types of each shard'],
    labels: typical.filter(({ classes }) => classes !== undefined).map(({ name }) => name),
    notes:
      unread.length === 0
        ? []
        : [`Columns of ${paths[0]} that hold no single values are left out: ${shortList(unread)}.`],
    portions: () =>
      portionsOf(files, names, (shard, index) =>
        createCellWriter(paths[shard]!, ofFiles[shard]![index]!, {
          timeUnit: typical[index]!.timeUnit,
          ...learned[index],
        }),
      ),
    locationOf(line) {
      let shard = 0;
      let row = line;
      for (; row > files[shard]!.rowCount; shard += 1) row -= files[shard]!.rowCount;
      return shard === 0 ? `row ${row}` : `row ${row} of ${basename(paths[shard]!)}`;
    },
  });
  return withLearned([]);
}

/** The columns that are read, and the others. Throws `data-invalid` unless all files have the same. */
function findNames(
  paths: readonly string[],
  files: readonly ParquetFile[],
): { readonly names: string[]; readonly unread: string[] } {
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

  return { names, unread };
}

async function* portionsOf(
  files: readonly ParquetFile[],
  names: readonly string[],
  writerOf: (shard: number, column: number) => CellWriter,
): AsyncGenerator<Iterable<Row>> {
  let line = 0;
  function* rowsOf(group: Iterable<unknown[]>, writers: readonly CellWriter[]): Generator<Row> {
    for (const values of group)
      yield { line: (line += 1), cells: values.map((value, index) => writers[index]!(value)) };
  }
  for (const [shard, file] of files.entries()) {
    const writers = names.map((_, column) => writerOf(shard, column));
    for await (const group of file.groups(names)) yield rowsOf(group, writers);
  }
}

const holdsCells = ({ kind }: ParquetColumn): boolean =>
  ['number', 'boolean', 'text', 'date', 'time', 'null'].includes(kind);

/** What the stored numbers of a column stand for. */
function meaningOf({ kind, classes, timeUnit }: ParquetColumn): string {
  if (classes !== undefined) return 'a ClassLabel';
  if (timeUnit === undefined) return 'plain values';
  return kind === 'time' ? 'times of day' : 'durations';
}

/**
 * The first of a column's `shards` that has values. Throws `data-invalid` if those of another mean
 * something else.
 */
function typicalOf(paths: readonly string[], shards: readonly ParquetColumn[]): ParquetColumn {
  const first = Math.max(
    0,
    shards.findIndex(({ kind }) => kind !== 'null'),
  );
  const typical = shards[first]!;
  const other = shards.findIndex(
    (column) => column.kind !== 'null' && meaningOf(column) !== meaningOf(typical),
  );
  if (other >= 0)
    refuseData(
      `${paths[other]} has ${meaningOf(shards[other]!)} in the column ${quoted(typical.name)}, but ${paths[first]} has ${meaningOf(typical)}. Save both with the same types, or move one away.`,
    );
  return typical;
}
