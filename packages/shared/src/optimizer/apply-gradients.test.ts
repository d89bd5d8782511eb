import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import fc from 'fast-check';
import { atOnce } from '../numbers/chunked.ts';
import { applySummedGradient } from './apply-gradients.ts';
import { createTrained } from './testing.ts';

/** Each network has its own limit, and the third has none. */
const clipNorms = [20, 10, undefined, 30];

/** Networks of a phase, each with a gradient of small whole numbers, many of them zero. */
const gradientsOfNetworks = fc.array(
  fc.array(fc.oneof(fc.constant(0), fc.integer({ min: -9, max: 9 })), {
    minLength: 1,
    maxLength: 70,
    size: 'max',
  }),
  { minLength: 2, maxLength: 4 },
);

function apply(gradients: number[][], isSparse: boolean, factor = 1) {
  const networks = gradients.map(({ length }, index) => {
    const spec = { kind: 'sgd', learningRate: 1 + index, clipNorm: clipNorms[index] } as const;
    const optimizer = createTrained(spec, new Float32Array(length));
    const manifest = { parameters: [], length, topology: {} };
    return {
      name: `net${index}`,
      manifest,
      optimizer,
      weights: optimizer.weights,
      state: undefined,
    };
  });
  const flat = Float32Array.from(gradients.flat());
  const used = [...flat].flatMap((value, at) => (value === 0 ? [] : [at, at + 1]));
  const ranges = isSparse ? Uint32Array.from(used) : undefined;
  const options = { step: 0, factor, ranges, isMeasured: true };
  return { networks, updated: atOnce(applySummedGradient(networks, flat, options)) };
}

describe('applySummedGradient, for several networks', () => {
  test('scales, measures and clips each gradient by itself, dense or sparse', () => {
    fc.assert(
      fc.property(
        gradientsOfNetworks,
        fc.boolean(),
        fc.constantFrom(1, 2),
        (all, isSparse, factor) => {
          const { networks, updated } = apply(all, isSparse, factor);
          for (const [index, gradient] of all.entries()) {
            const norm = factor * Math.hypot(...gradient);
            const rate = (1 + index) * Math.min(1, (clipNorms[index] ?? Infinity) / norm);
            const { name, gradientNorm, updateNorm } = updated![index]!;
            const pairs = [
              [gradientNorm, norm],
              [updateNorm!, rate * norm],
              ...gradient.map((value, at) => [
                networks[index]!.weights[at]!,
                -rate * factor * value,
              ]),
            ];
            assert.equal(name, `net${index}`);
            for (const [found, wanted] of pairs)
              assert.ok(Math.abs(found! - wanted!) < 1e-3, `${name}: ${found}, not ${wanted}`);
          }
        },
      ),
    );
  });

  test('changes none if an element of any is not finite', () => {
    const faults = fc.tuple(fc.nat(), fc.nat(), fc.constantFrom(NaN, Infinity, -Infinity));
    fc.assert(
      fc.property(
        gradientsOfNetworks,
        fc.boolean(),
        faults,
        (all, isSparse, [which, at, value]) => {
          const spoiled = all[which % all.length]!;
          const gradients = all.with(which % all.length, spoiled.with(at % spoiled.length, value));
          const { networks, updated } = apply(gradients, isSparse);
          assert.equal(updated, undefined);
          assert.ok(networks.every(({ weights }) => weights.every((each) => each === 0)));
        },
      ),
    );
  });
});
