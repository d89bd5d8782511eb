/** What the passes for a GPU decide. test/gpu/stand-in/jit-kernels.ts has their numbers. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { compileForGpu, type GpuOptions } from '../compile-for-gpu.ts';
import { createGraph } from '../graph/graph.ts';
import { input, type Node } from '../graph/node.ts';
import type { NestOp } from '../ir/nest.ts';
import { directConvolutions } from '../operators/convolution/direct.ts';
import { apply } from '../operators/elementwise.ts';
import { matMul } from '../operators/mat-mul.ts';
import { fuse } from '../passes/fuse/fuse.ts';
import { denseLayer, sameSlides } from '../passes/testing.ts';
import { TensorTooLarge } from '../passes/verify.ts';
import { writePlainKernel } from './plain-kernel.ts';
import { writeProductKernel } from './product-kernel.ts';
import { asProduct } from './product.ts';
import { tilesFor } from './tiles.ts';

const card = { capability: 8, multiprocessors: 108, sharedBytes: 163 * 1024 };
const callsOf = (outputs: Node[], options: Partial<GpuOptions> = {}) =>
  compileForGpu(createGraph(outputs), { card, ...options }).launches.map((each) =>
    'calls' in each ? each.calls : [],
  );
const convolution = directConvolutions().convolve(
  input(0, [9, 7, 7, 1, 8]),
  input(1, [3, 3, 1, 8, 20]),
  sameSlides(7, 3),
);

describe('compileForGpu', () => {
  it('pads an image as it loads it', () => {
    const lines: string[] = [];
    callsOf([convolution], {
      dump: (pass, print) => void (pass === 'fuse' && lines.push(print())),
    });
    assert.equal(lines.join().match(/^for /gm)!.length, 1);
    assert.match(lines.join(), /input0\[.*\] if 0 <= -1 \+ l \+ r < 7 and 0 <= -1 \+ j \+ k < 7/);
  });

  it('lets a kernel wait only for those whose results or memory it needs', () => {
    const [x, y] = [input(0, [64, 64]), input(1, [64, 64])];
    const [left, right] = [matMul(x, y), matMul(y, x)];
    const joined = matMul(left, right);
    const [calls] = callsOf([matMul(matMul(joined, x), y)]);
    assert.deepEqual(
      calls!.map(({ after }) => after),
      [[], [], [1, 0], [2], [3]],
    );
  });

  it('launches first all that reads no late input', () => {
    const hidden = denseLayer(64, 32, 32);
    const launches = callsOf([matMul(hidden, input(3, [32, 16]))], { lateInputs: [3] });
    assert.deepEqual(
      launches.map((calls) => calls.map(({ nest }) => nest.name)),
      [['[64x32] dot(32) add relu'], ['[64x16] dot(32)']],
    );
  });

  it('gives every tile less shared memory than an old card has', () => {
    const old = { capability: 6.1, multiprocessors: 20, sharedBytes: 48 * 1024 };
    const { variants } = callsOf([denseLayer(300, 100, 300)], { card: old })[0]![0]!.nest;
    assert.ok(variants.length > 10);
    for (const { write } of variants) assert.ok(write().sharedBytes <= old.sharedBytes);
  });

  it('refuses a tensor whose offsets would overflow', () => {
    const [call] = callsOf([apply('exp', input(0, [2 ** 16, 2 ** 15]))])[0]!;
    assert.throws(call!.nest.variants[0]!.write, TensorTooLarge);
  });
});

describe("the proof of a GPU's kernel", () => {
  const [op] = fuse(createGraph([convolution]), {
    mostPointers: 24,
    joinsProducts: false,
    padsLoads: true,
  }) as [NestOp];
  const product = asProduct(op.nest)!;
  const kernels = [
    writePlainKernel(op, card),
    ...tilesFor(product, card)
      .slice(0, 5)
      .map((tile) => writeProductKernel(op, card, product, tile)),
  ];

  it('holds for the places of its nest', () => kernels.forEach(({ verify }) => verify(op.places)));

  it('fails for any buffer that is one element shorter, or begins elsewhere', () => {
    for (const [pointer, { buffer, offset }] of op.places.entries()) {
      if (buffer.kind === 'axis') continue;
      const wrong = [
        { buffer: { ...buffer, size: buffer.size - 1 }, offset },
        { buffer, offset: offset - 4 },
        { buffer, offset: offset + 1 },
      ];
      for (const { verify } of kernels)
        for (const place of wrong)
          assert.throws(() => verify(op.places.with(pointer, place)), /would reach|out of line/);
    }
  });

  it('fails if a padded axis is longer than its image', () => {
    const places = op.places.map((place) =>
      place.buffer.kind === 'axis' ? { ...place, buffer: { ...place.buffer, size: 8 } } : place,
    );
    assert.throws(() => writePlainKernel({ ...op, places }, card).verify(places), /would reach/);
  });
});
