/** Reads the rows that a trained model is asked about, from a table of which no spec knows. */
import { type DataInput, elementCount, realRows, type RealSpec } from '@lockstep/shared';
import { hasRecords, isTable } from '../common/file-kinds.ts';
import { checkPath, refuseData } from '../common/refuse-data.ts';
import { isTextual, startOfText } from '../common/text-reader.ts';
import type {
  FileChoices,
  ModelSample,
  NewSample,
  NewSamples,
  SampleSource,
  TrainingRequest,
} from '../loading/new-samples.ts';
import { convertPixels } from '../pixels/read-pixels.ts';
import { sniffOtherTable, sniffTable } from '../rows/infer-format.ts';
import { cellOf, readAs, type Table } from '../rows/table.ts';
import type { Row, RowBlock } from '../rows/table-rows.ts';
import { withDateOrdersOf } from './infer-date-orders.ts';
import { readOtherRows } from './infer-other-rows.ts';
import { inferFurtherColumns, inferOtherForm, inferPixelColumns } from './infer-pixels.ts';
import { type ModelColumn, modelColumns, positionsOf, readNewRows, withNames } from './new-rows.ts';
import { unpackPixels, unpackRow } from './packed-pixels.ts';
import { pixelsOfRow, withoutColumns } from './pixel-table.ts';

/** Tables in text have many endings: `adult.test`, `pendigits.tes`. */
export async function isTableFile(path: string, encoding: string | undefined): Promise<boolean> {
  const facts = await checkPath(path);
  return (
    facts.isFile() &&
    (isTable(path) || (!hasRecords(path) && isTextual(await startOfText(path, encoding))))
  );
}

export function rowSource(
  inputs: readonly DataInput[],
  { known: { schema, layout }, fields }: TrainingRequest,
): SampleSource {
  const stored = modelColumns(inputs, schema, fields);
  // Programs write numbers with a point.
  const ofPrograms = stored.map((column) => ({
    ...column,
    schema: { ...column.schema, decimal: undefined },
  }));
  return {
    async open(path, { sheet, encoding } = {}, batchSize = 1) {
      if (!(await isTableFile(path, encoding)))
        refuseData(
          `${path}: the model predicts from the rows of a table. Give --data a .csv, .parquet or .xlsx file.`,
        );
      const sniffed = await sniffOtherTable([path], encoding, sheet, schema?.sheet);
      const table = schema === undefined ? sniffed : withNames(sniffed, schema, stored);
      const positions = positionsOf(stored, table.names, path);
      const { batches, ...found } = await readOtherRows(
        readAs(
          table,
          stored.map((column) => column.schema),
          positions,
        ),
        stored,
        positions,
        layout?.separator,
      );
      return { ...table, ...found, samples: batches(batchSize) };
    },
    async *of(values, batchSize) {
      const block = rowsOfProgram(values, ofPrograms);
      const table = {
        path: 'The samples',
        names: ofPrograms.map((column) => column.schema.name),
        maximumRows: values.length,
        blocks: () => [block],
        locationOf: (index: number) => `the one at index ${index}`,
      };
      // Their dates come a few at a time, so they keep the order of the training rows, if those had one.
      const schemas = await withDateOrdersOf(
        table,
        ofPrograms.map((column) => column.schema),
        ofPrograms.map(({ schema: own }, at) => ((own.dateOrder ?? own.isOrderByMark) ? -1 : at)),
      );
      const columns = ofPrograms.map((column, at) => {
        const found = schemas[at]!;
        // Beside dates with the month first, those with points still have the day first.
        const isByMark = column.schema.dateOrder === undefined && found.dateOrder !== 'dmy';
        return { ...column, schema: isByMark ? { ...found, isOrderByMark: true as const } : found };
      });
      yield* (await readNewRows(table, columns, [...columns.keys()])).batches(batchSize);
    },
  };
}

/** Turns objects into rows with the model's columns. The `line` of each is its index. */
function rowsOfProgram(objects: readonly unknown[], columns: readonly ModelColumn[]): RowBlock {
  const lines = new Uint32Array(objects.length);
  // Writing a number as a cell and parsing it takes longer than a network does, so numbers are kept.
  const numbers = columns.map(() => new Float64Array(lines.length));
  /** The cells of all other values. */
  const others: (string[] | undefined)[] = [];
  let names: readonly string[] = [];
  let keys: readonly string[] | undefined;
  for (let index = 0; index < lines.length; index += 1) {
    const object = objects[index];
    if (typeof object !== 'object' || object === null)
      refuseData(
        `The sample at index ${index} is not a row: the model needs an object with a value for each column.`,
      );
    const own = Object.keys(object);
    const isAsBefore = own.length === names.length && own.every((name, at) => name === names[at]);
    if (keys === undefined || !isAsBefore)
      keys = positionsOf(columns, own, `The sample at index ${index}`).map((at) => own[at]!);
    names = own;
    lines[index] = index;
    for (let column = 0; column < keys.length; column += 1) {
      const value = (object as Record<string, unknown>)[keys[column]!] ?? NaN;
      // Adding 0 makes 0 of -0, as its cell does.
      if (typeof value === 'number' && Math.abs(Math.fround(value)) !== Infinity)
        numbers[column]![index] = value + 0;
      else (others[column] ??= Array<string>(lines.length))[index] = cellOf(value);
    }
  }
  return {
    lines,
    cellsOf(column) {
      const cells = others[column] ?? Array<string>(lines.length);
      for (let row = 0; row < lines.length; row += 1) cells[row] ??= cellOf(numbers[column]![row]);
      return cells;
    },
    numbersOf: (column) => (others[column] === undefined ? numbers[column] : undefined),
  };
}

async function* samplesOf(
  table: Table,
  read: (row: Row) => ModelSample,
): AsyncGenerator<NewSample> {
  for await (const rows of table.portions())
    for (const row of rows)
      yield { count: 1, cellsAt: () => row.cells.slice(0, table.names.length), sample: read(row) };
}

export async function openPixels(
  path: string,
  { sheet, encoding }: FileChoices,
  spec: RealSpec,
  known: TrainingRequest['known'],
): Promise<NewSamples> {
  const table = await sniffTable([path], encoding, sheet);
  const form = await inferOtherForm(table);
  const furtherColumns = form?.furtherColumns ?? inferFurtherColumns(table);
  const isLabelLast = known.isLabelLast === true;
  const pixelColumns =
    form?.pixelColumns ??
    (known.pixelColumns && inferPixelColumns(withoutColumns(table, furtherColumns), isLabelLast));
  const bytesOf = pixelsOfRow(unpackPixels(table, form?.packed), elementCount(spec.shape), {
    furtherColumns,
    isLabelLast,
    pixelColumns,
  });
  const pixelsOf = (row: Row): Uint8Array => {
    const bytes = bytesOf(unpackRow(table, form?.packed, row));
    if (known.pixels === undefined) return bytes;
    const image = new Uint8Array(bytes.length);
    convertPixels(bytes, known.pixels, image, () => `${path}: ${table.locationOf(row.line)}`);
    return image;
  };
  return {
    ...table,
    hasDecimalComma: false,
    samples: samplesOf(table, (row) => ({ values: [realRows(spec, pixelsOf(row))], unread: [] })),
  };
}
