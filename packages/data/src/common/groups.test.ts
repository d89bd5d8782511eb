import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { heldOutGroups } from './groups.ts';

const keysOf = (groups: number, sizeOf: (group: number) => number): string[] =>
  Array.from({ length: groups }, (_, group) =>
    Array<string>(sizeOf(group)).fill(`group ${group}`),
  ).flat();
const heldOutOf = (...[keys, ...rest]: Parameters<typeof heldOutGroups>): string[] => {
  const isHeldOut = heldOutGroups(keys, ...rest);
  return keys.filter((_, item) => isHeldOut[item]);
};

describe('grouped hold-out', () => {
  test('holds out whole groups close to the requested share, in any sample order', () => {
    const keys = keysOf(100, (group) => 1 + (group % 7));
    const heldOut = heldOutOf(keys, 0.2);
    assert.ok(Math.abs(heldOut.length - 0.2 * keys.length) <= 1);
    assert.deepEqual(
      keys.filter((key) => heldOut.includes(key)),
      heldOut,
    );
    assert.deepEqual(heldOutOf(keys.toReversed(), 0.2).toReversed(), heldOut);
  });

  test('stratifies by class, pooling small classes', () => {
    const keys = keysOf(60, () => 1);
    const classesHeldOut = (count: number): number[] => {
      const classes = keys.map((_, item) => item % count);
      const isHeldOut = heldOutGroups(keys, 0.1, { classes });
      return classes.filter((_, item) => isHeldOut[item]).sort((a, b) => a - b);
    };
    assert.deepEqual(classesHeldOut(3), [0, 0, 1, 1, 2, 2]);
    assert.equal(new Set(classesHeldOut(20)).size, 6);
    assert.deepEqual(classesHeldOut(60), [], 'a class keeps its only group');
  });

  test('leaves a group in each split, and weighs files by sample count', () => {
    assert.deepEqual(heldOutOf(['a', 'b', 'c'], 0.01, { sizes: [9, 4, 0] }), ['b']);
    assert.equal(heldOutOf(['a', 'b', 'c'], 0.99).length, 2);
    assert.deepEqual(heldOutOf(['a', 'a'], 0.5), []);
    assert.deepEqual(heldOutOf(['a', 'b'], 0), []);
  });

  test("in a private run, adding a sample changes no other sample's split", () => {
    const keys = keysOf(200, () => 2);
    const before = heldOutGroups(keys, 0.3, { isIndependent: true });
    assert.ok(before.includes(true) && before.includes(false));
    for (const added of keysOf(210, () => 1))
      assert.deepEqual(
        heldOutGroups([added, ...keys], 0.3, { isIndependent: true }).slice(1),
        before,
      );
  });
});
