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
import { sniffTable } from '../rows/infer-format.ts';
import { cellOf, type Table } from '../rows/table.ts';
import type { Row } from '../rows/table-rows.ts';
import { withDateOrdersOf } from './infer-date-orders.ts';
import { withMarksOf } from './infer-decimal-marks.ts';
import { inferFurtherColumns, inferOtherForm, inferPixelColumns } from './infer-pixels.ts';
import { modelColumns, positionsOf, sampleOfRow, withNames } from './new-rows.ts';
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
  // Programs write numbers with a point. Their dates come one by one, so only the training rows or
  // their marks can tell the order.
  const ofPrograms = stored.map((column) => ({
    ...column,
    schema: {
      ...column.schema,
      decimal: undefined,
      ...(column.schema.dateOrder === undefined && { isOrderByMark: true as const }),
    },
  }));
  return {
    async open(path, { sheet, encoding } = {}) {
      if (!(await isTableFile(path, encoding)))
        refuseData(
          `${path}: the model predicts from the rows of a table. Give --data a .csv, .parquet or .xlsx file.`,
        );
      const sniffed = await sniffSheet(path, encoding, sheet, schema?.sheet);
      const table = schema === undefined ? sniffed : withNames(sniffed, schema, stored);
      const positions = positionsOf(stored, table.names, path);
      const marked = await withMarksOf(
        table,
        stored.map((column) => column.schema),
        positions,
        layout?.separator,
      );
      const { columns: schemas, warnings } = await withDateOrdersOf(table, marked, positions);
      const columns = stored.map((column, index) => ({ ...column, schema: schemas[index]! }));
      const read = ({ line, cells }: Row): ModelSample =>
        sampleOfRow(
          columns,
          positions.map((position) => cells[position]!),
          () => `${path}: ${table.locationOf(line)}`,
        );
      return {
        ...table,
        warnings,
        hasDecimalComma: schemas.some(({ decimal }) => decimal === ','),
        samples: samplesOf(table, read),
      };
    },
    async of(row, location) {
      if (typeof row !== 'object' || row === null)
        refuseData(
          `${location} is not a row: the model needs an object with a value for each column.`,
        );
      const values: unknown[] = Object.values(row);
      const cells = positionsOf(ofPrograms, Object.keys(row), location).map((position) =>
        cellOf(values[position]),
      );
      return sampleOfRow(ofPrograms, cells, () => location);
    },
  };
}

/** Opens the sheet that is `asked` for, or else the one of the training table, or the largest. */
async function sniffSheet(
  path: string,
  encoding: string | undefined,
  asked: string | undefined,
  trained: string | undefined,
) {
  const table = await sniffTable([path], encoding, asked);
  const hasTrained = asked === undefined && table.otherSheets?.some((name) => name === trained);
  return hasTrained ? sniffTable([path], encoding, trained) : table;
}

async function* samplesOf(
  table: Table,
  read: (row: Row) => ModelSample,
): AsyncGenerator<NewSample> {
  for await (const rows of table.portions())
    for (const row of rows)
      yield {
        location: table.locationOf(row.line),
        cells: row.cells.slice(0, table.names.length),
        sample: read(row),
      };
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
