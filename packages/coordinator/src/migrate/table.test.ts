import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { GivenColumn, RecipeArguments, Settings } from '@lockstep/shared';
import { keepFormerTable } from './table.ts';

const argumentsOf = (settings: Settings, ...columns: GivenColumn[]) =>
  ({ settings, columns }) as unknown as RecipeArguments;
const age = { name: 'age', field: 'age', hasMissing: false };
const bounded = { ...age, numbers: { low: 0, high: 90, areWhole: true, hasZeros: false } };
const counted = { ...age, counts: [3, 4] };
const former = argumentsOf({ bins: 6 }, bounded);

describe('keepFormerTable', () => {
  test('keeps the former model and its bins, with a cell for values that are now missing', () => {
    const now = argumentsOf({ bins: 6, degree: 0 }, { ...counted, hasMissing: true });
    assert.deepEqual(
      keepFormerTable(former, now),
      argumentsOf({ bins: 6 }, { ...bounded, hasMissing: true }),
    );
  });

  test('leaves the present model to later runs, a chosen degree and new columns', () => {
    const present = argumentsOf({ bins: 6, degree: 0 }, counted);
    for (const [earlier, now] of [
      [present, present],
      [former, argumentsOf({ degree: 4 }, counted)],
      [former, argumentsOf({ degree: 0 }, counted, { ...counted, field: 'height' })],
    ] as const)
      assert.equal(keepFormerTable(earlier, now), now);
  });
});
