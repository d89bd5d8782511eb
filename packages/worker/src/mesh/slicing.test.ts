import assert from 'node:assert/strict';
import { test } from 'node:test';
import { notRounded } from '@lockstep/shared';
import type { Group } from './group.ts';
import { createSlicing } from './slicing.ts';
import type { Sums } from './sums.ts';

test('all-reduce slices never share a buffer, even for a tiny model', () => {
  const group = { size: 2, segmentBytes: 2 ** 20 } as Group;
  const { segments, boundsOf, sliceAt } = createSlicing(
    group,
    { length: 9, rounded: notRounded } as Sums,
    true,
  );
  const keys = segments.flatMap((segment) =>
    [0, 1].map(
      (member) => sliceAt(boundsOf(member, segment), 'sum', () => new Float32Array(0)).key,
    ),
  );
  assert.ok(keys.length > 9);
  assert.equal(new Set(keys).size, keys.length);
});
