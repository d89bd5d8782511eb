/** Tables as data sets. Each column is a field, or each row is a label and the pixels of a square grey image, as in Kaggle's MNIST. */
import { encodingOf } from '@lockstep/shared';
import type { DataFile } from '../common/data-file.ts';
import type { DataKind } from '../common/data-kind.ts';
import { type Dataset, distinguished, fieldBytes, type UnusableField } from '../common/dataset.ts';
import { type Column, columnInMemory, fileDataset, withFiles } from '../common/file-dataset.ts';
import { isPixelTable, readPixels } from './pixel-table.ts';
import { refuseData, shortList } from '../common/refuse-data.ts';
import { type ClassesOf, readColumns, type TableColumn } from './table-columns.ts';
import { createRowReader, filled, layoutOf, type Table } from './table-rows.ts';
import { createLineEnds } from '../common/text-reader.ts';

interface TableOptions {
  readonly wanted?: DataKind | undefined;
  /** The table of the training split, if the test split is opened. Its classes keep their numbers. */
  readonly training?: string | undefined;
}

/** The table that was opened last. It is kept as long as it is in use, since a run opens its data several times. */
let latest: { readonly key: string; readonly dataset: WeakRef<Dataset> } | undefined;

export function openTable(path: string, { wanted, training }: TableOptions = {}): Promise<Dataset> {
  const [lastKey, last] = [latest?.key, latest?.dataset.deref()];
  return withFiles([path], async (files) => {
    const table = readTable(files[0]!);
    const [first] = table.rows();
    const source = `the table ${path}`;
    const hasPixels = isPixelTable(table.layout, first ?? fail(path, 'it has no rows below its names'), wanted);
    const key = `${files[0]!.stamp} ${hasPixels}`;
    if (last !== undefined && lastKey === key && training === undefined) return last;
    const columns = hasPixels ? readPixels(path, table) : [];
    const read = hasPixels
      ? fileDataset({ source, count: samplesIn(columns[0]!), files, columns })
      : datasetOf(source, files[0]!, table, training === undefined ? undefined : await classesIn(training));
    const { areNumbered, hasUnits } = table.layout;
    // Lockstep 0.6.1 read these as the first row.
    const dataset = areNumbered || hasUnits ? distinguished(read, 'without names and units') : read;
    if (training === undefined) latest = { key, dataset: new WeakRef(dataset) };
    return dataset;
  });
}

async function classesIn(training: string): Promise<ClassesOf> {
  const { fields } = await openTable(training);
  return (column) => fields.find(({ name, storedName = name }) => storedName === column)?.names;
}

function datasetOf(source: string, file: DataFile, table: DecodedTable, classesOf: ClassesOf | undefined): Dataset {
  const { path } = file;
  const columns: Column[] = [];
  const unusable: UnusableField[] = [];
  const notes = [...table.notes];
  const names = fieldNames(table.layout.names);
  const withoutLetters = table.layout.names.flatMap((name, index) => (/[A-Za-z0-9]/.test(name) ? [] : [`${names[index]} (${name})`]));
  if (withoutLetters.length > 0)
    notes.push(`Recipes name columns in Latin letters. These are called otherwise: ${shortList(withoutLetters)}.`);
  if (!table.layout.hasNames) notes.push(`The first row of ${path} has no names: its columns are called column1 to column${names.length}.`);
  const read = readColumns(path, table, classesOf);
  for (const [index, column] of read.entries()) {
    const name = names[index]!;
    if ('reason' in column) {
      unusable.push({ ...column, name });
      continue;
    }
    const { name: storedName } = column.field;
    columns.push(columnInMemory({ ...column.field, name, path, ...(name !== storedName && { storedName }) }, path, column.values));
    notes.push(...remarksOn(name, column));
  }
  if (columns[0] === undefined) refuseData(unusable[0]!.reason);
  if (unusable.length > 0) {
    notes.push(`Columns that cannot be read: ${shortList(unusable.map(({ name }) => name))}.`);
    notes.push(...unusable.slice(0, mostReasons).map(({ reason }) => reason));
  }
  const usable = read.filter((column) => 'field' in column);
  if (endsWithSums(usable)) notes.push(`The last row of ${path} holds the sums of the others. Remove it, or it is learned as one of them.`);
  const dataset = { ...fileDataset({ source, count: samplesIn(columns[0]), files: [file], columns }), unusable, notes };
  return usable.some(({ wereClasses }) => wereClasses) ? distinguished(dataset, 'without units') : dataset;
}

/** The most columns for which the log says why they cannot be read. */
const mostReasons = 5;

/** Says how a column is read, if people could expect something else. */
function remarksOn(name: string, { field: { names: classes }, unit, rounded }: TableColumn): string[] {
  const remarks: string[] = [];
  if (unit !== undefined) remarks.push(`The column '${name}' holds numbers with a unit, which are read without it: ${unit}.`);
  if (rounded !== undefined)
    remarks.push(
      `The column '${name}' holds long numbers, which are rounded: ${rounded.number} in line ${rounded.line} is read as ${Math.fround(rounded.number)}. If the last digits matter, subtract the same number from all.`,
    );
  if (classes === undefined) return remarks;
  remarks.push(`The column '${name}' holds words, which are classes: ${shortList(classes)}.`);
  const alike = differingInCase(classes);
  if (alike.length > 0)
    remarks.push(
      `In the column '${name}', these classes differ in letter case alone: ${shortList(alike)}. If they are the same, write them alike.`,
    );
  return remarks;
}

/** The fewest rows in which a last one with the sums of the others is no coincidence. */
const fewestSummed = 5;

/** Whether the last row of a table holds the sum of each column, wherever it has a number. */
function endsWithSums(columns: readonly TableColumn[]): boolean {
  const numbers = columns.flatMap(({ values }) => (values instanceof Float32Array && !Number.isNaN(values.at(-1)) ? [values] : []));
  return (
    numbers.length > 0 &&
    numbers.every((values) => {
      const [last, sum] = [values.at(-1)!, values.subarray(0, -1).reduce((total, value) => total + (value || 0), 0)];
      return values.length > fewestSummed && last !== 0 && Math.abs(last - sum) <= Math.abs(last) * 1e-5;
    })
  );
}

const samplesIn = ({ file, field }: Column): number => file.size / fieldBytes(field);

function differingInCase(words: readonly string[]): string[] {
  const counts = new Map<string, number>();
  for (const word of words) counts.set(word.toLowerCase(), (counts.get(word.toLowerCase()) ?? 0) + 1);
  return words.filter((word) => counts.get(word.toLowerCase())! > 1);
}

/** Turns the names of columns into names that recipes can use: letters, digits, _ and -, beginning with a letter. */
function fieldNames(names: readonly string[]): string[] {
  const taken = new Set<string>();
  return names.map((name) => {
    const withoutAccents = name.normalize('NFKD').replaceAll(/\p{M}/gu, '');
    const letters = withoutAccents.replaceAll(/[^A-Za-z0-9_-]+/g, '_').replaceAll(/^_+|_+$/g, '').slice(0, 56); // prettier-ignore
    const usual = /^[A-Za-z]/.test(letters) ? letters : `column_${letters}`;
    let own = usual;
    for (let count = 2; taken.has(own.toLowerCase()); count += 1) own = `${usual}_${count}`;
    taken.add(own.toLowerCase());
    return own;
  });
}

interface DecodedTable extends Table {
  readonly notes: readonly string[];
}

/** The number of bytes that are decoded at once. */
const pieceBytes = 2 ** 18;
/** The most characters from which the layout of a table is guessed. */
const layoutCharacters = 2 ** 24;

function readTable(file: DataFile): DecodedTable {
  const { path } = file;
  if (!file.isResident) fail(path, 'it is too large to be read as a table. Save its arrays with numpy.save');
  const { pieces, notes } = textOf(file);
  let start = '';
  for (const piece of pieces()) {
    start += piece;
    if (start.length > layoutCharacters) break;
  }
  const layout = layoutOf(path, start) ?? fail(path, 'it has no rows');
  const width = layout.names.length;
  return {
    layout,
    notes,
    *rows() {
      const reader = createRowReader(path, layout);
      for (const piece of pieces())
        for (const row of reader.read(piece)) {
          // Separators at the end of a row are no columns.
          const count = Math.max(filled(row.cells), Math.min(row.cells.length, width));
          if (count !== width) fail(path, `line ${row.line} has ${count} columns, and the first row ${width}`);
          yield row;
        }
      reader.end();
    },
  };
}

interface DecodedText extends Pick<DecodedTable, 'notes'> {
  /** Decodes the file piece by piece: a large table as one text would take several times its size. Each line ends with \n. */
  readonly pieces: () => Iterable<string>;
}

/** Finds the encoding of a table's file. Files that are not UTF-8 are read in the usual code page of Windows. */
function textOf(file: DataFile): DecodedText {
  const decodedAs = (encoding: string, fatal: boolean) =>
    function* (): Generator<string> {
      const decoder = new TextDecoder(encoding, { fatal });
      const withUnixLines = createLineEnds();
      for (let position = 0; position < file.size; position += pieceBytes) {
        const bytes = new Uint8Array(Math.min(pieceBytes, file.size - position));
        file.read(position, bytes);
        // Some versions of Node read Windows-1252 as Latin-1, unless more is to come.
        yield withUnixLines(decoder.decode(bytes, { stream: true }), false);
      }
      yield withUnixLines(decoder.decode(), true);
    };
  const first = new Uint8Array(Math.min(2, file.size));
  file.read(0, first);
  const pieces = decodedAs(encodingOf(first), true);
  try {
    for (const _ of pieces());
    return { pieces, notes: [] };
  } catch {
    const note = `${file.path} is not UTF-8: its words are read as Windows-1252, for Western Europe. If they are wrong, save it as UTF-8.`;
    return { pieces: decodedAs('windows-1252', false), notes: [note] };
  }
}

function fail(path: string, problem: string): never {
  refuseData(`${path}: this file cannot be read as a data set: ${problem}.`);
}
