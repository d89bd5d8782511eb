/** Some samples of a data set as a recipe reads them, and in words. */
import { byteTokenizer, type DataInput, type Tokenizer } from '@lockstep/shared';
import {
  createSampleReader,
  type Dataset,
  type Field,
  fieldOf,
  isCaption,
  numbersIn,
} from '@lockstep/data/core';

interface Column {
  readonly input: DataInput;
  readonly field: Field;
  /** The numbers of each sample. */
  readonly rows: readonly (readonly number[])[];
}

export interface Samples {
  readonly ids: Uint32Array;
  readonly columns: readonly Column[];
}

const mostNumbers = 8;
const mostCharacters = 300;

/** Reads samples at equal distances in the data set, so that they show several classes. */
export function readSamples(dataset: Dataset, inputs: readonly DataInput[], most: number): Samples {
  const count = Math.min(most, dataset.count);
  const ids = Uint32Array.from({ length: count }, (_, index) =>
    Math.floor((index * dataset.count) / count),
  );
  const columns = inputs.flatMap((input) => {
    const field = fieldOf(input, dataset);
    const reader = createSampleReader([input], dataset);
    const rowOf = (id: number): number[] => [
      ...numbersIn(input.dtype, reader.read([Uint32Array.of(id)], new Uint8Array(input.rowBytes))),
    ];
    return field === undefined ? [] : [{ input, field, rows: Array.from(ids, rowOf) }];
  });
  return { ids, columns };
}

/** A line for each sample. Without a tokenizer, tokens are bytes. */
export function sampleLines(
  { ids, columns }: Samples,
  { nameOf }: Dataset,
  tokenizer: Tokenizer = byteTokenizer,
): string[] {
  return Array.from(ids, (id, row) => {
    const cells = columns.map(
      (column) => `${column.field.name} ${inWords(column, column.rows[row]!, tokenizer)}`,
    );
    return `${nameOf?.(id) ?? id}: ${cells.join('; ')}`;
  });
}

function inWords(
  { input: { spec, dtype }, field }: Column,
  values: readonly number[],
  tokenizer: Tokenizer,
): string {
  const { names, vocabulary } = field;
  if ('range' in spec)
    return `${spec.shape.join(' x ')}, mean level ${Math.round(values.reduce((sum, each) => sum + each, 0) / values.length)}`;
  if (isCaption(field))
    return JSON.stringify(
      values
        .map((word) => names![word])
        .join(' ')
        .trim(),
    );
  if (field.name === 'tokens' && vocabulary !== undefined)
    return JSON.stringify(tokenizer.decode(values).slice(0, mostCharacters));
  const shown = values.slice(0, mostNumbers).map((value, index) => {
    if (dtype !== 'float32')
      return names?.[value] === undefined ? String(value) : `${value} (${names[value]})`;
    const [mean, deviation] = [spec.mean, spec.deviation].map((moment) =>
      typeof moment === 'object' ? moment[index] : moment,
    );
    const standardized =
      spec.standardize === true
        ? ` (standardized ${((value - mean!) / deviation!).toFixed(2)})`
        : '';
    return `${Number(value.toPrecision(7))}${standardized}`;
  });
  return shown.join(', ') + (values.length > mostNumbers ? ', ...' : '');
}
