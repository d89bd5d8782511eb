import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Access, Kernel } from '../ir/kernel.ts';
import type { Buffer } from '../ir/layout.ts';
import { findReach, verifyCall, verifyParts, verifyScratch } from './verify.ts';

const block = (op: 'load' | 'store', access: Partial<Access>): Kernel => [
  {
    kind: 'block',
    totals: 0,
    keepsTotals: false,
    instructions: [
      { op, to: 0, from: [], access: { pointer: 0, offset: 0, stride: 1, count: 8, ...access } },
    ],
  },
];
const loop = (count: number, step: number, body: Kernel): Kernel => [
  { kind: 'loop', count, steps: [step], body },
];

describe('the proof of bounds', () => {
  const pointers = { table: 0, index: 1, report: 2 };
  const lookup = (body: Kernel): Kernel => [
    { kind: 'lookup', operation: 'gather', height: 5, stride: 8, pointers, body },
  ];
  const verify = (kernel: Kernel, size: number, offset = 0, kind = 'output') =>
    verifyCall(findReach(kernel), [
      { buffer: { kind, index: 0, size } as never, offset },
      { buffer: { kind: 'input', index: 0, size: 1 }, offset: 0 },
      { buffer: { kind: 'output', index: 1, size: 3 }, offset: 0 },
    ]);

  for (const [what, kernel, size, offset] of [
    ['a vector', block('load', { offset: 2 }), 10, 0],
    ['scattered lanes', block('store', { stride: 3 }), 22, 0],
    ['nested loops', loop(3, 32, loop(4, 8, block('store', {}))), 96, 0],
    ['a loop that goes back', loop(3, -8, block('load', {})), 24, 16],
    ['any row of a table', lookup(block('load', {})), 40, 0],
  ] as const)
    it(`accepts ${what} that fits exactly, and refuses one element more`, () => {
      verify(kernel, size, offset);
      assert.throws(() => verify(kernel, size - 1, offset), /would reach the elements/);
      assert.throws(() => verify(kernel, size, offset - 3), /would reach the elements -/);
    });

  it('refuses more pointers than there are registers for', () => {
    const place = { buffer: { kind: 'input', index: 0, size: 1 }, offset: 0 } as const;
    assert.throws(
      () =>
        verifyCall(
          findReach([]),
          Array.from({ length: 13 }, () => place),
        ),
      /13 pointers/,
    );
  });

  it('refuses a write to an input, a loop without end, and a frame that overflows', () => {
    assert.throws(() => verify(block('store', {}), 8, 0, 'input'), /would write/);
    assert.throws(() => verify(loop(0, 0, block('load', {})), 8), /a loop of 0 iterations/);
    assert.throws(() => verify(block('store', { pointer: -1, offset: 8190 }), 8), /would reach/);
  });
});

describe('the proof that live buffers do not overlap', () => {
  const [a, b, c] = [0, 1, 2].map((): Buffer => ({ kind: 'scratch', size: 10 }));
  const op = (...buffers: (Buffer | undefined)[]) => ({
    id: 0,
    sizes: [],
    places: buffers.map((buffer) => ({ buffer: buffer!, offset: 0 })),
  });
  const verify = (starts: number[], ops = [op(a), op(b, a), op(c, b)]) =>
    verifyScratch(ops, {
      size: 20,
      offsets: new Map([a, b, c].map((each, at) => [each!, starts[at]!])),
    });

  it('accepts neighbours, and a buffer in the place of a dead one', () => {
    verify([0, 10, 0]);
    verify([10, 0, 10]);
  });

  it('refuses one shared element, at either end', () => {
    assert.throws(() => verify([1, 10, 0]), /two live buffers/);
    assert.throws(() => verify([9, 0, 10]), /two live buffers/);
  });

  it('refuses the place of a buffer that a later op reads', () => {
    assert.throws(() => verify([0, 10, 0], [op(a), op(b), op(c), op(b, a)]), /two live buffers/);
  });

  it('refuses a buffer beyond the scratch memory', () => {
    assert.throws(() => verify([0, 11, 0]), /outside the scratch memory/);
  });
});

describe('the proof that threads write apart', () => {
  const buffer: Buffer = { kind: 'scratch', size: 1000 };
  const nest = { loops: [32, 1].map((step) => ({ count: 4, steps: [step] })), assignments: [] };
  /** Each part writes eight columns of four rows, which are 32 elements apart. */
  const verify = (offsets: number[], kernel = loop(4, 32, block('store', {}))) =>
    verifyParts(
      offsets.map((offset) => ({ nest, places: [{ buffer, offset }], reach: findReach(kernel) })),
    );

  it('accepts blocks of rows, and blocks of columns', () => {
    verify([0, 128, 256]);
    verify([0, 8, 16, 24]);
  });

  it('refuses a shared row, and a shared column', () => {
    assert.throws(() => verify([0, 96]), /the same element/);
    assert.throws(() => verify([0, 8, 15]), /the same element/);
  });

  it('refuses columns that reach into the next row', () => {
    assert.throws(() => verify([0, 25]), /the same element/);
  });

  it('refuses a write through another pointer', () => {
    assert.throws(() => verify([0, 8], block('store', { pointer: 1 })), /more than its part/);
  });
});
