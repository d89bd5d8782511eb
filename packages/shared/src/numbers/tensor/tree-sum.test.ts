/**
 * The sum's bits depend on the shards alone: not on order, grouping or the number of workers
 * (invariants I2 and I4).
 */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import fc from 'fast-check';
import { scaleRuns } from '../../../../../test/support/form.ts';
import { roundedReference } from '../kernels/testing/reference.ts';
import { type Rounded, shortFormats } from '../wire-format.ts';
import { atOnce } from '../chunked.ts';
import { createFlatPool } from './flat-pool.ts';
import { cover, type TreeNode } from './tree.ts';
import { createTreeSum, type TreeSum } from './tree-sum.ts';

const length = 5;

const treeSum = (shardCount: number, rounded?: Rounded): TreeSum =>
  createTreeSum(shardCount, createFlatPool(shardCount), rounded);

/**
 * The definition, written independently: pair neighbours level by level; an odd last one moves up.
 */
function pairwise(flats: readonly Float32Array[], rounded: Rounded): Float32Array {
  if (flats.length === 1) return flats[0]!.slice();
  const next: Float32Array[] = [];
  for (let index = 0; index < flats.length; index += 2) {
    const right = flats[index + 1];
    const left = flats[index]!;
    next.push(
      right === undefined
        ? left
        : roundedReference(
            left.map((value, element) => value + right[element]!),
            rounded,
          ),
    );
  }
  return pairwise(next, rounded);
}

/** Bits, with every NaN equal: IEEE 754 leaves open which NaN infinity - infinity is. */
function bitsOf(flat: Float32Array | undefined): string[] {
  assert.ok(flat !== undefined);
  return Array.from(new Uint32Array(flat.buffer, flat.byteOffset, flat.length), (bits, index) =>
    Number.isNaN(flat[index]!) ? 'NaN' : bits.toString(16),
  );
}

/**
 * What a worker sends for a node: its shards summed in the same tree. A node is aligned, so its
 * subtree is a tree of its own.
 */
function presum(node: TreeNode, flats: readonly Float32Array[], rounded: Rounded): Float32Array {
  const first = node.index * 2 ** node.level;
  return pairwise(flats.slice(first, first + 2 ** node.level), rounded);
}

const values = fc.oneof(
  fc.float({ noNaN: true, noDefaultInfinity: true }),
  fc.float({ min: -1, max: 1, noNaN: true }),
  fc.integer({ min: -0xffffff, max: 0xffffff }).map((units) => units * 2 ** -149),
  fc.constantFrom(0, -0, 2 ** -149, 3.4e38, -3.4e38, 1e-8, -1e-8),
);
const flat = fc
  .array(values, { minLength: length, maxLength: length })
  .map((numbers) => Float32Array.from(numbers));

/**
 * Gradients of one round, how many workers there are, who computes which shard, and the order in
 * which subtrees arrive.
 */
const rounds = fc.integer({ min: 1, max: 19 }).chain((shardCount) =>
  fc.record({
    flats: fc.array(flat, { minLength: shardCount, maxLength: shardCount }),
    owners: fc.array(fc.nat({ max: 7 }), { minLength: shardCount, maxLength: shardCount }),
    whole: fc.array(fc.boolean(), { minLength: 8, maxLength: 8 }),
    ranks: fc.array(fc.nat(), { minLength: shardCount, maxLength: shardCount }),
    keeps: fc.array(fc.boolean(), { minLength: shardCount, maxLength: shardCount }),
    /** 0: a run without `--wire bf16`. */
    rounded: fc.record({
      format: fc.constantFrom(...shortFormats),
      count: fc.nat({ max: length }),
    }),
  }),
);

describe('tree sum', () => {
  test('is bit-identical for any assignment, grouping and arrival order of shards', () => {
    const property = fc.property(rounds, ({ owners, whole, ranks, keeps, rounded, ...round }) => {
      const flats = round.flats.map((shard) => roundedReference(shard, rounded));
      const shardCount = flats.length;
      const nodes = [...new Set(owners)].flatMap((owner) => {
        const shards = owners.flatMap((candidate, shard) => (candidate === owner ? [shard] : []));
        return whole[owner]
          ? cover(shards, shardCount)
          : shards.map((index) => ({ level: 0, index }));
      });
      const arrivals = nodes
        .map((node, index) => ({ node, rank: ranks[index]! }))
        .toSorted((a, b) => a.rank - b.rank);
      const sum = treeSum(shardCount, rounded);
      const arrived: Float32Array[] = [];
      arrivals.forEach(({ node }, index) => {
        assert.equal(sum.total(), undefined, `complete after ${index} of ${arrivals.length} nodes`);
        arrived.push(presum(node, flats, rounded));
        atOnce(sum.add(node, arrived.at(-1)!));
        if (!keeps[index]) return;
        atOnce(sum.detach());
        arrived.forEach((memory) => memory.fill(77));
      });
      assert.deepEqual(bitsOf(sum.total()), bitsOf(pairwise(flats, rounded)));
    });
    fc.assert(property, { numRuns: scaleRuns(1000) });
  });

  test('differs from a running sum on order-sensitive numbers', () => {
    const flats = [1, 2 ** -24, 2 ** -24, 2 ** -24].map((value) => Float32Array.of(value));
    const sum = treeSum(4);
    flats.forEach((shard, index) => atOnce(sum.add({ level: 0, index }, shard.slice())));
    assert.equal(sum.total()![0], 1 + 2 ** -23);
    assert.equal(
      flats.reduce((running, shard) => Math.fround(running + shard[0]!), 0),
      1,
    );
  });

  test("returns a single shard's buffer without copying", () => {
    const only = Float32Array.of(1, 2, 3);
    const sum = treeSum(1);
    atOnce(sum.add({ level: 0, index: 0 }, only));
    assert.equal(sum.total(), only);
  });

  test('holds at most half as many buffers as there are shards', () => {
    for (const shardCount of [1, 2, 5, 8, 19]) {
      const held = new Set<Float32Array>();
      let most = 0;
      const sum = createTreeSum(shardCount, {
        take: (size) => {
          const flat = new Float32Array(size);
          held.add(flat);
          most = Math.max(most, held.size);
          return flat;
        },
        give: (flat) => void held.delete(flat),
        lends: (flat) => held.has(flat),
      });
      const evenFirst = Array.from({ length: shardCount }, (_, index) => index).toSorted(
        (a, b) => (a % 2) - (b % 2),
      );
      for (const index of evenFirst) {
        atOnce(sum.add({ level: 0, index }, Float32Array.of(1)));
        atOnce(sum.detach());
      }
      assert.deepEqual(sum.total(), Float32Array.of(shardCount));
      assert.equal(held.size, 1);
      assert.equal(most, Math.ceil(shardCount / 2));
    }
  });

  test('rejects a duplicate or out-of-range shard', () => {
    const sum = treeSum(5);
    const add = (level: number, index: number): void =>
      atOnce(sum.add({ level, index }, new Float32Array(1)));
    add(1, 0);
    assert.throws(() => add(1, 0), /shard 0 has been added already/);
    assert.throws(() => add(0, 1), /shard 1 has been added already/);
    assert.throws(() => add(2, 0), /shard 0 has been added already/);
    assert.throws(() => add(3, 0), /shard 0 has been added already/);
    assert.throws(() => add(0, 5), /no node 0\/5/);
    assert.throws(() => add(4, 0), /no node 4\/0/);
    assert.equal(sum.total(), undefined);
    add(2, 1);
    assert.throws(() => add(0, 4), /shard 4 has been added already/);
    add(1, 1);
    assert.ok(sum.total() !== undefined);
    assert.throws(() => add(1, 1), /shard 2 has been added already/);
  });

  test('rejects arrays of different lengths', () => {
    const sum = treeSum(2);
    atOnce(sum.add({ level: 0, index: 0 }, new Float32Array(2)));
    assert.throws(
      () => atOnce(sum.add({ level: 0, index: 1 }, new Float32Array(3))),
      /3 elements to one of 2/,
    );
  });

  test('takes ownership of pooled buffers and releases all but the total', () => {
    const pool = createFlatPool(4);
    const flats = [1, 2, 4, 8].map((value) => pool.take(10).fill(value));
    const sum = createTreeSum(4, pool);
    for (const index of [2, 0, 3, 1]) atOnce(sum.add({ level: 0, index }, flats[index]!));
    const total = sum.total()!;
    assert.deepEqual(total, new Float32Array(10).fill(15));
    assert.deepEqual(
      flats.filter((flat) => pool.lends(flat)),
      [total],
    );
  });
});
