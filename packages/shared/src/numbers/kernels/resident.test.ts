/** Updates of resident flats: the bits of the plain loops, and nothing else touched. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import fc from 'fast-check';
import { scaleRuns } from '../../../../../test/support/form.ts';
import { blockLength, createArenaFor } from './workspace.ts';
import { createResidentFlats, type Update } from './resident.ts';
import { anyFloat, anyLength, bitsOf, finiteFloat, flatsOf } from './testing/bits.ts';
import {
  type AdamConstants,
  adamReference,
  clipReference,
  descendReference,
  type RmspropConstants,
  rmspropReference,
} from './testing/reference.ts';

const names = ['first', 'second'] as const;
type Addresses = Readonly<Record<(typeof names)[number], number>>;
type State = Readonly<Record<'weights' | (typeof names)[number], Float32Array>>;

interface Case {
  readonly update: (at: Addresses, scale: number) => Update;
  readonly reference: (state: State, gradient: Float32Array, scale: number) => void;
}

const rate = Math.fround(-0.01);
const momentum = Math.fround(0.9);
const f = Math.fround;
const adam: AdamConstants = {
  b1: f(0.9),
  b2: f(0.999),
  c1: f(0.1),
  c2: f(0.001),
  r1: f(0.19),
  r2: f(0.002),
  e: f(1e-7),
  negativeRate: rate,
  keep: f(0.999),
};
const rmsprop: RmspropConstants = { decay: f(0.9), c: f(0.1), e: f(1e-7), momentum, rate: -rate };

const adamWith = (constants: AdamConstants): Case => ({
  update: (at, scale) => (kernels, weights, gradient, offset, count) => {
    const { b1, b2, c1, c2, r1, r2, e, negativeRate, keep } = constants;
    kernels.adam(
      weights,
      gradient,
      at.first + offset,
      at.second + offset,
      count,
      scale,
      b1,
      b2,
      c1,
      c2,
      r1,
      r2,
      e,
      negativeRate,
      keep,
    );
  },
  reference: ({ weights, first, second }, gradient, scale) =>
    adamReference(weights, gradient, first, second, scale, constants),
});

const cases: Readonly<Record<string, Case>> = {
  descend: {
    update: (_, scale) => (kernels, weights, gradient, _offset, count) =>
      kernels.descend(weights, gradient, count, scale, rate),
    reference: ({ weights }, gradient, scale) => descendReference(weights, gradient, scale, rate),
  },
  descendWithMomentum: {
    update: (at, scale) => (kernels, weights, gradient, offset, count) =>
      kernels.descendWithMomentum(
        weights,
        gradient,
        at.first + offset,
        count,
        scale,
        momentum,
        rate,
      ),
    reference: ({ weights, first }, gradient, scale) =>
      descendReference(weights, gradient, scale, rate, first, momentum),
  },
  adam: adamWith(adam),
  'adam whose first bias correction has reached 1': adamWith({ ...adam, r1: 1 }),
  rmsprop: {
    update: (at, scale) => (kernels, weights, gradient, offset, count) =>
      kernels.rmsprop(
        weights,
        gradient,
        at.second + offset,
        count,
        scale,
        rmsprop.decay,
        rmsprop.c,
        rmsprop.e,
        rmsprop.rate,
      ),
    reference: ({ weights, second }, gradient, scale) =>
      rmspropReference(weights, gradient, second, undefined, scale, rmsprop),
  },
  rmspropWithMomentum: {
    update: (at, scale) => (kernels, weights, gradient, offset, count) => {
      const { decay, c, e, rate } = rmsprop;
      const v = at.second + offset;
      const velocity = at.first + offset;
      kernels.rmspropWithMomentum(
        weights,
        gradient,
        v,
        velocity,
        count,
        scale,
        decay,
        c,
        e,
        momentum,
        rate,
      );
    },
    reference: ({ weights, first, second }, gradient, scale) =>
      rmspropReference(weights, gradient, second, first, scale, rmsprop),
  },
};

const scales = fc.oneof(fc.constant(1), fc.float({ min: 0, max: 1, noNaN: true }));
const someValues = fc.array(
  fc.oneof({ weight: 9, arbitrary: finiteFloat }, { weight: 1, arbitrary: anyFloat }),
  {
    minLength: 1,
    maxLength: 97,
  },
);

const inArena = fc.subarray(['weights', 'gradient']);

/**
 * Copies arrays into one arena, which has room for an optimizer's state too, if they are among
 * those `lying` there.
 */
function copier(length: number, lying: readonly string[]) {
  const allocate = createArenaFor(Array(3 + names.length).fill(length));
  return (what: string, flat: Float32Array) => {
    const copy = lying.includes(what) ? allocate(length) : new Float32Array(length);
    copy.set(flat);
    return copy;
  };
}

describe('optimizer kernels', () => {
  for (const [name, { update, reference }] of Object.entries(cases)) {
    test(`${name} is bit-identical to a plain loop over many updates`, () => {
      const offsets = fc.integer({ min: 0, max: 9 });
      const property = fc.property(
        someValues,
        anyLength,
        scales,
        offsets,
        inArena,
        (values, length, scale, offset, lying) => {
          const [weights, first, second, ...gradients] = flatsOf(values, length, 5, offset) as [
            Float32Array,
            Float32Array,
            Float32Array,
            ...Float32Array[],
          ];
          // What Adam's v is: never negative.
          const state = { weights, first, second: second.map(Math.abs) };
          const copy = copier(length, lying);
          const own = copy('weights', weights);
          const resident = createResidentFlats(length, names, own);
          assert.equal(resident.flats.first.buffer === own.buffer, lying.includes('weights'));
          for (const each of names) resident.flats[each].set(state[each]);
          for (const gradient of gradients.map((each) => copy('gradient', each))) {
            const before = bitsOf(gradient);
            resident.update(own, gradient, update(resident.addresses, scale));
            reference(state, gradient, scale);
            assert.deepEqual(bitsOf(gradient), before);
            assert.deepEqual(bitsOf(own), bitsOf(weights));
            for (const each of names)
              assert.deepEqual(bitsOf(resident.flats[each]), bitsOf(state[each]), each);
          }
        },
      );
      fc.assert(property, { numRuns: scaleRuns(200) });
    });
  }

  for (const [name, { update, reference }] of Object.entries(cases))
    test(`${name} is bit-identical to a plain loop with denormal moments`, () => {
      const length = 64;
      const of = (value: (index: number) => number) =>
        Float32Array.from({ length }, (_, index) => value(index));
      // Some weights are zero, so that the smallest change shows. Only in the second half is the
      // second moment tiny too.
      const state = {
        weights: of((index) => (index % 3) * 0.01),
        first: of((index) => Math.sin(index) * 2 ** -(90 + (index % 40))),
        second: of((index) => (index < 32 ? 1e-9 : 1.1 * 2 ** -(85 + index))),
      };
      const resident = createResidentFlats(length, names);
      for (const each of names) resident.flats[each].set(state[each]);
      const own = state.weights.slice();
      for (let round = 0; round < 500; round += 1) {
        const gradient = of((index) =>
          round === 490 || index % 16 === 15 ? Math.cos(index) * 2 ** -index : 0,
        );
        resident.update(own, gradient, update(resident.addresses, 1));
        reference(state, gradient, 1);
        assert.deepEqual(
          [own, resident.flats.first, resident.flats.second].map(bitsOf),
          [state.weights, state.first, state.second].map(bitsOf),
        );
      }
    });

  test('clips gradient elements without modifying the gradient', () => {
    const limits = fc.float({ min: Math.fround(0.01), max: 10, noNaN: true });
    const finite = fc.array(finiteFloat, { minLength: 1, maxLength: 97 });
    const property = fc.property(
      finite,
      anyLength,
      limits,
      inArena,
      (values, length, limit, lying) => {
        const [weights, hostGradient] = flatsOf(values, length, 2, 0) as [
          Float32Array,
          Float32Array,
        ];
        const copy = copier(length, lying);
        const own = copy('weights', weights);
        const gradient = copy('gradient', hostGradient);
        const resident = createResidentFlats(length, [], own);
        const before = bitsOf(gradient);
        const descend: Update = (kernels, w, g, _, count) => kernels.descend(w, g, count, 1, rate);
        resident.update(own, gradient, descend, limit);
        assert.deepEqual(bitsOf(gradient), before);
        const clipped = gradient.slice();
        clipReference(clipped, limit);
        descendReference(weights, clipped, 1, rate);
        assert.deepEqual(bitsOf(own), bitsOf(weights));
      },
    );
    fc.assert(property, { numRuns: scaleRuns(200) });
  });

  test('buffers start zeroed, do not overlap and keep zero padding', () => {
    for (const length of [0, 1, 7, 8, 9, blockLength + 1]) {
      const resident = createResidentFlats(length, names);
      const { buffer } = resident.flats.first;
      names.forEach((name, index) => {
        const flat = resident.flats[name];
        assert.ok(
          flat.buffer === buffer &&
            flat.length === length &&
            flat.byteOffset === resident.addresses[name] &&
            flat.byteOffset % 16 === 0,
        );
        assert.ok(flat.every((value) => value === 0));
        flat.fill(index + 1);
      });
      names.forEach((name, index) =>
        assert.ok(resident.flats[name].every((value) => value === index + 1)),
      );
      for (let round = 0; round < 3; round += 1)
        resident.update(
          new Float32Array(length).fill(1),
          new Float32Array(length).fill(2),
          cases['adam']!.update(resident.addresses, 1),
        );
      for (const name of names) {
        const end = resident.flats[name].byteOffset + length * 4;
        const padding = new Float32Array(buffer, end, Math.ceil(length / 8) * 8 - length);
        assert.ok(
          padding.every((value) => value === 0),
          `${name} of ${length}`,
        );
      }
    }
  });

  test('rejects a gradient of the wrong length without updating', () => {
    const resident = createResidentFlats(9, names);
    const never: Update = () => assert.fail('it was updated');
    for (const length of [0, 8, 10]) {
      const other = new Float32Array(length);
      const own = new Float32Array(9);
      assert.throws(() => resident.update(own, other, never), /cannot update 9 weights/);
      assert.throws(
        () => resident.update(other, own, never),
        new RegExp(`cannot update ${length} weights`),
      );
    }
  });
});
