import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Field, givenData } from '@lockstep/data';
import type { NumberSpec } from '@lockstep/shared';
import { describeColumns } from './statistics.ts';

const count = 20_000;
const column = (valueOf: (row: number) => number): number[] => Array.from({ length: count }, (_, row) => valueOf(row));
/** Row 0 is one of a kind in each column. */
const values: Record<string, number[]> = {
  year: column((row) => (row === 0 ? 99_999 : 1970 + (row % 13))),
  debt: column((row) => (row === 0 ? -1e9 : row % 2 === 0 ? 0 : row % 5 === 0 ? NaN : -100.5 - (row % 400))),
  illness: column((row) => (row === 0 ? 1 : 2 * Number(row % 4 === 0))),
  name: column((row) => row),
};
const fields: Field[] = [
  { name: 'year', shape: [], dtype: 'float32' },
  { name: 'debt', shape: [], dtype: 'float32', storedName: 'Debt ($)' },
  { name: 'illness', shape: [], dtype: 'int32', names: ['cold', 'dragon pox', 'flu'], isTarget: true },
  { name: 'name', shape: [], dtype: 'int32', names: values['name']!.map((row) => `${row}`) },
];
const table = {
  source: 'a table',
  isResident: true,
  count,
  fields,
  read(name: string, ids: Uint32Array, out: Uint8Array): void {
    const Type = fields.find((field) => field.name === name)!.dtype === 'int32' ? Int32Array : Float32Array;
    new Type(out.buffer as ArrayBuffer, out.byteOffset, ids.length).set(Array.from(ids, (id) => values[name]![id]!));
  },
};
const exact = givenData({ ...table, fields: fields.slice(0, 3) });
const all = { ...exact, data: { ...exact.data, name: { shape: [], dtype: 'int32', classes: count } as const } };
const privately = (byte: number) =>
  describeColumns(table, all, { key: new Uint8Array(32).fill(byte), epsilon: 3, delta: 1e-5, statisticsNoise: 4.5 });

test('private statistics are close to those of the many, and tell nothing of the one', () => {
  const { data, columns, target } = privately(1);
  const { year, debt, illness } = data as unknown as Record<string, NumberSpec>;
  assert.deepEqual(illness!.names, ['cold', 'flu']);
  assert.equal(data['name'], undefined);
  assert.deepEqual(columns![0], {
    name: 'year',
    field: 'year',
    hasMissing: false,
    numbers: { low: 1970, high: 1983, areWhole: true, hasZeros: false },
  });
  assert.ok(Math.abs(Number(year!.mean) - 1976) < 0.1 && Math.abs(Number(year!.deviation) - 3.74) < 0.1);
  const { name, hasMissing, numbers } = columns![1]!;
  assert.deepEqual([name, hasMissing, numbers!.hasZeros, numbers!.areWhole], ['Debt ($)', true, true, false]);
  assert.ok(numbers!.low >= -512 && numbers!.high <= -64 && Math.abs(Number(debt!.mean) + 133.5) < 5);
  assert.ok(Math.abs(target!.classCounts![0]! - 15_000) < 60 && target!.classCounts!.length === 2);
});

test('counts have the noise of all eight histograms together, which repeats with its key', () => {
  const errors = Array.from({ length: 12 }, (_, byte) => privately(byte).target!.classCounts!).flatMap(([cold, flu]) => [
    cold! - 15_000,
    flu! - 4999,
  ]);
  const deviation = Math.sqrt(errors.reduce((sum, error) => sum + error * error, 0) / errors.length);
  assert.ok(Math.abs(deviation / (4.5 * Math.sqrt(8)) - 1) < 0.35, `${deviation}`);
  assert.deepEqual(privately(1), privately(1));
});

test('without privacy, rare values stay', () => {
  const { data, columns } = describeColumns({ ...table, fields: fields.slice(0, 3) }, exact);
  assert.deepEqual(data['year'], exact.data['year']);
  assert.deepEqual((data['illness'] as NumberSpec).names, ['cold', 'dragon pox', 'flu']);
  assert.ok(columns![0]!.numbers!.high > 99_999);
});
