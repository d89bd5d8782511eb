/**
 * Reads files of records: lines of JSON, a list in JSON, or the rows of a table or a Parquet file.
 */
import { shellWord, unixAdvice } from '@lockstep/shared';
import { refuseData } from '../common/refuse-data.ts';
import type { DataDecisions } from '../common/understanding.ts';
import { formerMistakes } from '../former/tables.ts';
import { openParquet, type ParquetValue } from './parquet.ts';
import {
  createRowReader,
  filled,
  type Header,
  layoutOf,
  type Row,
  sampledRows,
  type TableLayout,
} from './table-rows.ts';
import { readXlsxTable } from './xlsx-table.ts';
import { areLinesOfJson, readText, startOfText } from '../common/text-reader.ts';
import { isJson, isJsonLines, isParquet, isWorkbook } from '../common/file-kinds.ts';

interface FileRecord {
  /**
   * A value of JSON, or an object with the cells of a table's row, by the names of their columns.
   */
  readonly value: unknown;
  /** The record's file and line, for messages. */
  readonly place: string;
}

/** The most characters of a line of JSON, or of a file that is one JSON list. */
const maximumJson = 2 ** 27;

type Parse = (json: string) => unknown;

/** Replaces how values are read, for a reader that needs the digits of numbers. */
interface ValueReaders {
  readonly parse?: Parse;
  readonly parquetValue?: ParquetValue;
}

/** Reads the records of a file, whose name decides the format. Throws `data-invalid`. */
export function recordsOf(
  path: string,
  understood?: DataDecisions,
  { parse = JSON.parse, parquetValue }: ValueReaders = {},
): AsyncGenerator<FileRecord> {
  if (isJsonLines(path)) return valuesOfLines(path, parse);
  if (isParquet(path)) return rowsOfParquet(path, parquetValue);
  if (isWorkbook(path)) return rowsOfWorkbook(path);
  return isJson(path) ? valuesOfList(path, parse) : rowsOf(path, understood);
}

async function* rowsOfParquet(
  path: string,
  valueOf: ParquetValue | undefined,
): AsyncGenerator<FileRecord> {
  let row = 0;
  for await (const value of (await openParquet(path, valueOf)).rows())
    yield { value, place: `${path}: row ${(row += 1)}` };
}

async function* rowsOfWorkbook(path: string): AsyncGenerator<FileRecord> {
  const table = await readXlsxTable(path, undefined);
  for await (const rows of table.portions())
    for (const { line, cells } of rows)
      yield { value: recordOf(table, cells), place: `${path}: ${table.placeOf(line)}` };
}

/** The first rows of a table in any format, by the names of their columns. */
export async function firstRecords(
  path: string,
  understood?: DataDecisions,
): Promise<Readonly<Record<string, unknown>>[]> {
  if (!isParquet(path) && !isWorkbook(path)) {
    const start = await startOfTable(path, understood);
    if (start === undefined) return [];
    // The first row may be longer than the start of the file. The names are known all the same.
    return (start.rows.length === 0 ? [{ cells: [] }] : start.rows).map(({ cells }) =>
      recordOf(start.layout, cells),
    );
  }
  const records: Record<string, unknown>[] = [];
  for await (const { value } of recordsOf(path))
    if (records.push(value as Record<string, unknown>) === sampledRows) break;
  return records;
}

async function* valuesOfLines(path: string, parse: Parse): AsyncGenerator<FileRecord> {
  let line = 0;
  let open = '';
  for await (const piece of readText(path)) {
    open += piece;
    if (!piece.includes('\n')) {
      if (open.length <= maximumJson) continue;
      refuseData(
        `${path}: line ${line + 1} is too long: each line of such a file is a JSON object with a text.`,
      );
    }
    const lines = open.split('\n');
    open = lines.pop()!;
    for (const json of lines) {
      line += 1;
      if (json.trim() === '') continue;
      const place = `${path}: line ${line}`;
      const advice = json.trimStart().startsWith('[')
        ? '. If the file is one list, call it .json'
        : '';
      yield {
        value: parsed(
          parse,
          json,
          `${place} is`,
          `Each line of such a file is an object with a text${advice}`,
        ),
        place,
      };
    }
  }
}

async function* valuesOfList(path: string, parse: Parse): AsyncGenerator<FileRecord> {
  if (areLinesOfJson(await startOfText(path))) return yield* valuesOfLines(path, parse);
  let json = '';
  for await (const piece of readText(path)) {
    json += piece;
    if (json.length > maximumJson)
      refuseData(
        `${path}: this list is too long to be read whole. Make lines of it: jq -c '.[]' ${shellWord(path)} > lines.jsonl`,
      );
  }
  const list = parsed(
    parse,
    json,
    `${path}: this is`,
    'If it has an object on each line, call it .jsonl',
  );
  if (!Array.isArray(list)) {
    const [within] =
      Object.entries(Object(list) as object).find(([, value]) => Array.isArray(value)) ?? [];
    const command = `jq -c ${shellWord(`.[${JSON.stringify(within)}][]`)} ${shellWord(path)} > lines.jsonl`;
    refuseData(
      `${path}: this is not a list of objects with a text each.${within === undefined ? '' : ` Take out the list in it: ${command}`}`,
    );
  }
  for (const [index, value] of list.entries())
    yield { value, place: `${path}: object ${index + 1}` };
}

function parsed(parse: Parse, json: string, subject: string, advice: string): unknown {
  try {
    return parse(json);
  } catch (cause) {
    refuseData(`${subject} not JSON: ${(cause as Error).message}. ${advice}.`, cause);
  }
}

async function* rowsOf(
  path: string,
  understood: DataDecisions | undefined,
): AsyncGenerator<FileRecord> {
  const start = await startOfTable(path, understood);
  if (start === undefined) return;
  const { names, separator } = start.layout;
  const { cutsRows } = formerMistakes(understood);
  const reader = createRowReader(path, start.layout, cutsRows);
  for await (const piece of readText(path))
    for (const { line, cells } of reader.read(piece)) {
      const place = `${path}: line ${line}`;
      const count = filled(cells);
      if (count > names.length && !cutsRows)
        refuseData(
          `${place} has ${count} columns, and the first row ${names.length}. If a text in it contains '${separator}', put the text into quotation marks.`,
        );
      yield { value: recordOf(start.layout, cells), place };
    }
  reader.end();
}

/** The cells of a row by the names of their columns. */
export function recordOf(
  { names }: Header,
  cells: readonly string[],
): Readonly<Record<string, string>> {
  return Object.fromEntries(names.map((name, column) => [name, cells[column] ?? '']));
}

export interface TableStart {
  readonly layout: TableLayout;
  readonly rows: readonly Row[];
}

/** Finds the columns of a table, and reads its first rows. Undefined if it has none. */
export async function startOfTable(
  path: string,
  understood?: DataDecisions,
): Promise<TableStart | undefined> {
  const start = await startOfText(path);
  const zero = start.indexOf('\0');
  if (zero >= 0)
    refuseData(
      `${path}: this is not a table, whatever its name says: line ${start.slice(0, zero).split('\n').length} has a zero byte. Save it as CSV, or remove such bytes${unixAdvice(`: tr -d '\\000' < ${shellWord(path)} > table.csv`, '.')}`,
    );
  const layout = layoutOf(path, start, understood);
  return layout && { layout, rows: [...createRowReader(path, layout).read(start)] };
}
