/**
 * Reads files of records: lines of JSON, a list in JSON, or the rows of a table or a Parquet file.
 */
import { NestingError, parseJson, shellWord, unixAdvice } from '@lockstep/shared';
import { isJson, isJsonLines, isParquet } from '../common/file-kinds.ts';
import { refuseData } from '../common/refuse-data.ts';
import { areLinesOfJson, readText, startOfText } from '../common/text-reader.ts';
import type { TableFormat } from '../specs/rows.ts';
import { openParquet, type ParquetValue } from './parquet.ts';
import { readTable } from './read-table.ts';
import { createHeaderCheck } from './repeated-header.ts';
import { refuseChangedTable } from './table.ts';
import {
  createRemarkCheck,
  createRowReader,
  filled,
  namesIn,
  type TextBlock,
} from './table-rows.ts';

interface FileRecord {
  /**
   * A value of JSON, or an object with the cells of a table's row, by the names of their columns.
   */
  readonly value: unknown;
  /** The record's file and line, for messages. */
  readonly location: string;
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
  format: TableFormat,
  { parse = parseJson, parquetValue }: ValueReaders = {},
): AsyncGenerator<FileRecord> {
  if (isJsonLines(path)) return valuesOfLines(path, format, parse);
  if (isParquet(path)) return rowsOfParquet(path, parquetValue);
  if (format.sheet !== undefined) return rowsOfSheet(path, format);
  return isJson(path) ? valuesOfList(path, format, parse) : rowsOfText(path, format);
}

async function* rowsOfParquet(
  path: string,
  valueOf: ParquetValue | undefined,
): AsyncGenerator<FileRecord> {
  let row = 0;
  for await (const value of (await openParquet(path, valueOf)).rows())
    yield { value, location: `${path}: row ${(row += 1)}` };
}

async function* valuesOfLines(
  path: string,
  format: TableFormat,
  parse: Parse,
): AsyncGenerator<FileRecord> {
  let line = 0;
  let open = '';
  for await (const piece of readText(path, format.encoding)) {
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
      const location = `${path}: line ${line}`;
      const advice = json.trimStart().startsWith('[')
        ? '. If the file is one list, call it .json'
        : '';
      yield {
        value: parsed(
          parse,
          json,
          `${location} is`,
          `Each line of such a file is an object with a text${advice}`,
        ),
        location,
      };
    }
  }
}

async function* valuesOfList(
  path: string,
  format: TableFormat,
  parse: Parse,
): AsyncGenerator<FileRecord> {
  if (areLinesOfJson(await startOfText(path, format.encoding)))
    return yield* valuesOfLines(path, format, parse);
  let json = '';
  for await (const piece of readText(path, format.encoding)) {
    json += piece;
    if (json.length > maximumJson)
      refuseData(
        `${path}: this JSON array is too large to read at once. Convert it to JSON Lines${unixAdvice(`: jq -c '.[]' ${shellWord(path)} > lines.jsonl`, ', with an object on each line.')}`,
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
      `${path}: this is not a list of objects with a text each.${within === undefined ? '' : ` Extract the nested list${unixAdvice(`: ${command}`, ` '${within}' into a file of its own.`)}`}`,
    );
  }
  for (const [index, value] of list.entries())
    yield { value, location: `${path}: object ${index + 1}` };
}

function parsed(parse: Parse, json: string, subject: string, advice: string): unknown {
  try {
    return parse(json);
  } catch (cause) {
    if (cause instanceof NestingError)
      refuseData(`${subject} too deep: ${cause.message}. Remove that field.`, cause);
    refuseData(`${subject} not JSON: ${(cause as Error).message}. ${advice}.`, cause);
  }
}

async function* rowsOfSheet(path: string, format: TableFormat): AsyncGenerator<FileRecord> {
  const table = await readTable([path], format);
  for await (const rows of table.portions())
    for (const { line, cells } of rows)
      yield { value: recordOf(table.names, cells), location: `${path}: ${table.locationOf(line)}` };
}

/** Unlike a table of columns, the file is not loaded whole, and its rows may lack cells. */
async function* rowsOfText(
  path: string,
  { encoding, layout }: TableFormat,
): AsyncGenerator<FileRecord> {
  if (layout === undefined) return;
  const reader = createRowReader(path, { ...layout, firstLine: layout.topLine });
  async function* blocks(): AsyncGenerator<TextBlock> {
    for await (const piece of readText(path, encoding)) yield* reader.read(piece);
    yield* reader.end();
  }
  const mayHaveRemarks = createRemarkCheck();
  let names: readonly string[] | undefined;
  let isHeader: ReturnType<typeof createHeaderCheck> | undefined;
  for await (const block of blocks())
    for (const { line, cells } of block) {
      isHeader ??= createHeaderCheck(path, [...block], layout);
      names ??= namesIn([{ line, cells }], layout) ?? refuseChangedTable(path);
      const isPadded = mayHaveRemarks(cells.length);
      if (line < layout.firstLine || isHeader(line, (column) => cells[column])) continue;
      const location = `${path}: line ${line}`;
      const count = filled(isPadded ? cells.slice(0, names.length) : cells);
      if (count > names.length)
        refuseData(
          `${location} has ${count} columns, but the first row has ${names.length}. If a text in it contains '${layout.separator}', put the text into quotation marks.`,
        );
      if (count > 0) yield { value: recordOf(names, cells), location };
    }
}

/** The cells of a row by the names of their columns. */
export function recordOf(
  names: readonly string[],
  cells: readonly string[],
): Readonly<Record<string, string>> {
  return Object.fromEntries(names.map((name, column) => [name, cells[column] ?? '']));
}
