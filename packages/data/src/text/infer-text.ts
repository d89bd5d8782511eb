/** Guesses whether a table holds texts, how its file is laid out, and which column has them. */
import { isDeepStrictEqual } from 'node:util';
import { shellWord } from '@lockstep/shared';
import type { DataRequest } from '../common/data-request.ts';
import { isTextTable } from '../common/file-kinds.ts';
import { refuseData } from '../common/refuse-data.ts';
import { firstRecords, inferRecordFormat } from '../rows/infer-format.ts';
import { isNumeric } from '../rows/infer-layout.ts';
import { cellOf } from '../rows/table.ts';
import type { FileFormat, TextFiles, TextSpec } from '../specs/text.ts';
import { defaultTextField, textOf, textOfRecord, type TextRecord } from './texts-of-files.ts';
import { encodedAs } from '../specs/rows.ts';
import { fieldIn } from './text-dataset.ts';

/** Throws `data-invalid`. */
export async function inferText(
  files: TextFiles,
  { fields, encoding }: Pick<DataRequest, 'fields' | 'encoding'>,
): Promise<TextSpec> {
  const formats = await inferFormats(files.paths, encoding, fieldIn(files, fields).from);
  return { kind: 'text', formats };
}

/** Guesses the format of each table among `paths` and, with a `field`, its column of texts. */
export async function inferFormats(
  paths: readonly string[],
  encoding: string | undefined,
  field?: string,
): Promise<FileFormat[]> {
  const ofTable = async (path: string): Promise<FileFormat> => ({
    column: field === undefined ? undefined : await inferColumn(path, encoding, field),
    ...(await inferRecordFormat(path, encoding)),
  });
  const formats: FileFormat[] = [];
  for (const path of paths)
    formats.push(isTextTable(path) ? await ofTable(path) : encodedAs(encoding));
  const last = formats.at(-1);
  return formats.slice(0, formats.findLastIndex((each) => !isDeepStrictEqual(each, last)) + 2);
}

async function inferColumn(
  path: string,
  encoding: string | undefined,
  field: string,
): Promise<string> {
  const records = await firstRecords(path, encoding);
  if (records.length === 0)
    refuseData(
      `${path}: this is not a table, despite its name: its first rows do not form columns. Save it as CSV.`,
    );
  const names = Object.keys(records[0]!);
  const longest = names
    .toSorted((one, other) => lengthIn(records, one) - lengthIn(records, other))
    .at(-1);
  return (
    textColumn(records, field) ??
    refuseData(
      `${path}: this table has no column '${field}'. Its columns are ${names.join(', ')}. Name the one with the text, as in --fields ${shellWord(`tokens=${longest}`)}.`,
    )
  );
}

/**
 * Whether a table holds texts rather than numbers: columns called input and output may hold either.
 */
export async function holdsTexts(path: string, encoding: string | undefined): Promise<boolean> {
  const records = await firstRecords(path, encoding);
  const column = textColumn(records, defaultTextField);
  if (column === undefined || (column !== defaultTextField && areMeasurements(records)))
    return false;
  const hasImages = Object.values(records[0]!).some(
    (value) => value instanceof Uint8Array || Object.hasOwn(Object(value) as object, 'bytes'),
  );
  return (
    !hasImages &&
    records.filter((record) => /\p{L}/u.test(textOfRecord(record, column) ?? '')).length * 2 >
      records.length
  );
}

/**
 * Whether a table has so many columns of numbers that a long text among them only describes its
 * row. Identifiers do not count.
 */
function areMeasurements(records: readonly TextRecord[]): boolean {
  const holdsNumbers = (name: string): boolean =>
    records.filter((record) => isNumeric(cellOf(record[name]))).length * 2 > records.length;
  return (
    Object.keys(records[0]!).filter(
      (name) => !/(^|[ _])id$|^column1$|^unnamed|index/i.test(name) && holdsNumbers(name),
    ).length >= 3
  );
}

/**
 * The mean length of a column's cells, in characters, above which it holds texts, not names or
 * titles.
 */
const longCell = 50;

const lengthIn = (records: readonly TextRecord[], name: string): number =>
  records.reduce((sum, record) => sum + (textOf(record[name])?.length ?? 0), 0);

/**
 * Finds the column of texts: `field`; for 'text', also the columns of a task and its answer, or the
 * only one with long cells.
 */
function textColumn(records: readonly TextRecord[], field: string): string | undefined {
  const names = Object.keys(records[0] ?? {});
  if (textOfRecord(Object.fromEntries(names.map((name) => [name, 'a text'])), field) !== undefined)
    return field;
  const long = names.filter((name) => lengthIn(records, name) > longCell * records.length);
  return field === defaultTextField && long.length === 1 ? long[0] : undefined;
}
