/**
 * Reads what a trained model is asked about: the rows of a table, images, or the values of a
 * program.
 */
import { basename } from 'node:path';
import {
  type DataInput,
  LockstepError,
  type RealSpec,
  realRows,
  elementCount,
} from '@lockstep/shared';
import { listArchive } from '../archives/open-archives.ts';
import { createListings } from '../common/listings.ts';
import { archiveEnding, hasRecords, isAnyImage, isTable } from '../common/file-kinds.ts';
import { checkReadable, type ListedFile, listedFile, listFiles } from '../common/file-list.ts';
import { asRefusal, checkPath, refuseData } from '../common/refuse-data.ts';
import { isTextual, startOfText } from '../common/text-reader.ts';
import { scalingFor } from '../images/image-size.ts';
import { readPicture } from '../images/read-image.ts';
import { convertPixels } from '../pixels/read-pixels.ts';
import { withDateOrdersOf } from '../tables/infer-date-orders.ts';
import { withMarksOf } from '../tables/infer-decimal-marks.ts';
import { sniffTable } from '../tables/infer-format.ts';
import { inferFurtherColumns, inferOtherForm, inferPixelColumns } from '../tables/infer-pixels.ts';
import {
  modelColumns,
  type ModelSample,
  positionsOf,
  sampleOfRow,
  type TrainingRequest,
  withNames,
} from '../tables/new-rows.ts';
import { unpackPixels, unpackRow } from '../tables/packed-pixels.ts';
import { pixelsOfRow, withoutColumns } from '../tables/pixel-table.ts';
import { cellOf, type Table } from '../tables/table.ts';
import type { Row } from '../tables/table-rows.ts';

export interface NewSample {
  /** Where the sample is, for messages: 'line 3', or the name of an image's file. */
  readonly location: string;
  /** Identifies the sample beside its answer: the cells of its row, or the name of its file. */
  readonly cells: readonly string[];
  /** The sample as the model gets it, or why its image cannot be read. */
  readonly sample: ModelSample | LockstepError;
}

export interface NewSamples extends Pick<
  Table,
  'names' | 'separator' | 'isFromSpreadsheet' | 'notes'
> {
  readonly hasDecimalComma: boolean;
  /** Warnings about cells whose meaning had to be guessed. */
  readonly warnings?: readonly string[];
  readonly samples: AsyncIterable<NewSample>;
}

export interface SampleSource {
  /**
   * Opens a file or a folder. `sheet` is for workbooks. Throws `data-invalid`, also while samples
   * are read.
   */
  open(path: string, sheet?: string): Promise<NewSamples>;
  /**
   * Reads a value of a program: a row as an object, or the path of an image. `location` is for
   * messages. Throws `data-invalid`.
   */
  of(value: unknown, location: string): Promise<ModelSample>;
}

/**
 * Reads samples for a model with these inputs, as its run read the data. Throws `usage` if they are
 * neither columns nor an image.
 */
export function sampleSourceFor(
  inputs: readonly DataInput[],
  training: TrainingRequest,
): SampleSource {
  const { spec } = inputs[0]!;
  return inputs.length === 1 && 'range' in spec
    ? imageSource(spec, training)
    : rowSource(inputs, training);
}

/** Tables in text have many endings: `adult.test`, `pendigits.tes`. */
async function isTableFile(path: string): Promise<boolean> {
  const facts = await checkPath(path);
  return (
    facts.isFile() && (isTable(path) || (!hasRecords(path) && isTextual(await startOfText(path))))
  );
}

function rowSource(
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
    async open(path, sheet) {
      if (!(await isTableFile(path)))
        refuseData(
          `${path}: the model predicts from the rows of a table. Give --data a .csv, .parquet or .xlsx file.`,
        );
      const sniffed = await sniffSheet(path, sheet, schema?.sheet);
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
async function sniffSheet(path: string, asked: string | undefined, trained: string | undefined) {
  const table = await sniffTable([path], asked);
  const hasTrained = asked === undefined && table.otherSheets?.some((name) => name === trained);
  return hasTrained ? sniffTable([path], trained) : table;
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

function imageSource(spec: RealSpec, { pictureSize, known }: TrainingRequest): SampleSource {
  const scaling = scalingFor(spec, pictureSize);
  if (scaling === undefined)
    throw new LockstepError(
      'usage',
      `The model reads bytes of shape [${spec.shape.join(', ')}], which is not the shape of an image.`,
    );

  const read = async (path: string): Promise<ModelSample> => ({
    values: [await readPicture(path, { ...scaling, range: spec.range })],
    unread: [],
  });

  async function* imagesOf(files: readonly ListedFile[]): AsyncGenerator<NewSample> {
    for (const { name, path } of files)
      yield { location: name, cells: [name], sample: await read(path).catch(asRefusal) };
  }

  return {
    async open(path, sheet) {
      if (await isTableFile(path)) return openPixels(path, sheet, spec, known);
      const files = await listImages(path);
      return {
        names: ['file'],
        isFromSpreadsheet: false,
        hasDecimalComma: false,
        notes: [],
        samples: imagesOf(files),
      };
    },
    of: async (path, location) =>
      read(
        typeof path === 'string'
          ? path
          : refuseData(`${location} is not a path: the model needs the path of an image file.`),
      ),
  };
}

async function openPixels(
  path: string,
  sheet: string | undefined,
  spec: RealSpec,
  known: TrainingRequest['known'],
): Promise<NewSamples> {
  const table = await sniffTable([path], sheet);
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

/** Lists the image at `path`, or all below that folder. Throws `data-invalid` if there is none. */
export async function listImages(path: string): Promise<ListedFile[]> {
  const isFolder = (await checkPath(path)).isDirectory();
  const file = listedFile(basename(path), path);
  if (!isFolder && !archiveEnding.test(path)) return [file];
  const list = await (isFolder ? listFiles(path) : listArchive(file, createListings()));
  checkReadable(list);
  const files = list.files.filter(({ name }) => isAnyImage(name));
  if (files.length === 0)
    refuseData(
      `${path} holds no images, but the model predicts from images. Give --data a folder of images.`,
    );
  return files;
}
