/** Makes other batches of the samples in some rows. The step is no sample's, and stays as it is. */
import type { Rows } from '@lockstep/models/core';
import { stepName } from '@lockstep/shared';

type Values = Rows[string];

const allocateLike = (values: Values, length: number): Values =>
  new (values instanceof Int32Array ? Int32Array : Float32Array)(length);

function mapRows(rows: Rows, map: (values: Values, name: string) => Values): Rows {
  return Object.fromEntries(
    Object.entries(rows).map(([name, values]) => [
      name,
      name === stepName ? values : map(values, name),
    ]),
  );
}

/** Copies the values of these `samples`, in this order, from those of `count` samples. */
export function selectValues<T extends Values>(
  values: T,
  count: number,
  samples: readonly number[],
): T {
  const length = values.length / count;
  const taken = allocateLike(values, samples.length * length);
  for (const [place, sample] of samples.entries())
    taken.set(values.subarray(sample * length, (sample + 1) * length), place * length);
  return taken as T;
}

export const selectRows = (rows: Rows, count: number, samples: readonly number[]): Rows =>
  mapRows(rows, (values) => selectValues(values, count, samples));

export const halvesOf = (rows: Rows): [Rows, Rows] => [
  mapRows(rows, (values) => values.subarray(0, values.length / 2)),
  mapRows(rows, (values) => values.subarray(values.length / 2)),
];

export const concatRows = (left: Rows, right: Rows): Rows =>
  mapRows(left, (values, name) => {
    const all = allocateLike(values, values.length + right[name]!.length);
    all.set(values);
    all.set(right[name]!, values.length);
    return all;
  });
