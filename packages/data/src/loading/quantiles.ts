/** Adds the quantiles of its numbers to the description of a data set, for a recipe that needs them. */
import { elementCount, type NumberSpec, type RecipeArguments } from '@lockstep/shared';
import type { Dataset, Field } from '../common/dataset.ts';
import { readField } from '../common/reading.ts';

/** The most bins of all columns together: each is stored with the run, and sent to its workers. */
const mostBins = 512;
/** The fewest samples for a bin. */
const fewestSamples = 8;
/** Of more samples, so many are read, at equal distances. */
const mostSamples = 65_536;

/** `bins`: the most of a column. The target gets none, nor do fields without a mean. */
export function withQuantiles(
  data: RecipeArguments['data'],
  dataset: Pick<Dataset, 'count' | 'fields' | 'read'>,
  bins: number,
): RecipeArguments['data'] {
  const { count } = dataset;
  const fields = dataset.fields.filter(
    ({ name, isTarget }) => !isTarget && (data[name] as NumberSpec).mean !== undefined,
  );
  const columns = fields.reduce((sum, { shape }) => sum + elementCount(shape), 0);
  const own = Math.floor(Math.min(bins, mostBins / columns, count / fewestSamples));
  if (own < 2) return data;
  const length = Math.min(count, mostSamples);
  const ids = Uint32Array.from({ length }, (_, at) => Math.floor((at * count) / length));
  const quantilesOf = (field: Field): number[][] => {
    const [values, elements] = [readField(dataset, field, ids), elementCount(field.shape)];
    return Array.from({ length: elements }, (_, element) => {
      const column = new Float32Array(length).map((_zero, at) => values[at * elements + element]!);
      return cut(column.filter(Number.isFinite).sort(), own);
    });
  };
  const added = fields.map((field) => [
    field.name,
    { ...data[field.name], quantiles: quantilesOf(field) },
  ]);
  return { ...data, ...(Object.fromEntries(added) as object) };
}

/** The different values at the ends of `bins` equal parts, with the digits that float32 has. */
function cut(sorted: Float32Array, bins: number): number[] {
  if (sorted.length === 0) return [];
  const ends = Array.from({ length: bins + 1 }, (_, bin) =>
    Number(sorted[Math.round((bin * (sorted.length - 1)) / bins)]!.toPrecision(7)),
  );
  return [...new Set(ends)];
}
