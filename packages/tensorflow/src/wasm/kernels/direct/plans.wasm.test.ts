/** Direct convolutions against plain loops that add in the same order, bit for bit. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { elementCount, type Tensor } from '@lockstep/shared';
import type { backend_util } from '@tensorflow/tfjs';
import fc from 'fast-check';
import { normal } from '../../../backend/testing/evaluate.ts';
import { loadWasm } from '../../wasm.ts';
import { geometryOf } from '../../../repairs/geometry.ts';

function reference(
  geometry: backend_util.Conv2DInfo,
  x: Float32Array,
  filter: Float32Array,
  dy: Float32Array,
) {
  const { inHeight, inWidth, inChannels, outChannels, outWidth, filterWidth, padInfo } = geometry;
  const pixels = geometry.outHeight * outWidth;
  const y = new Float32Array(dy.length);
  const dx = new Float32Array(x.length);
  const dFilter = new Float32Array(filter.length);
  const addTap = (inX: number, inFilter: number, inY: number): void => {
    for (let from = 0; from < inChannels; from += 1) {
      let sum = 0;
      for (let to = 0; to < outChannels; to += 1) {
        const weight = inFilter + from * outChannels + to;
        y[inY + to]! += Math.fround(x[inX + from]! * filter[weight]!);
        dFilter[weight]! += Math.fround(x[inX + from]! * dy[inY + to]!);
        sum = Math.fround(sum + Math.fround(dy[inY + to]! * filter[weight]!));
      }
      dx[inX + from]! += sum;
    }
  };
  for (let pixel = 0; pixel < pixels; pixel += 1)
    for (let tap = 0; tap < geometry.filterHeight * filterWidth; tap += 1) {
      const top = Math.floor(pixel / outWidth) * geometry.strideHeight - padInfo.top;
      const left = (pixel % outWidth) * geometry.strideWidth - padInfo.left;
      const row = top + Math.floor(tap / filterWidth) * geometry.dilationHeight;
      const column = left + (tap % filterWidth) * geometry.dilationWidth;
      if (row < 0 || row >= inHeight || column < 0 || column >= inWidth) continue;
      for (let image = 0; image < geometry.batchSize; image += 1)
        addTap(
          ((image * inHeight + row) * inWidth + column) * inChannels,
          tap * inChannels * outChannels,
          (image * pixels + pixel) * outChannels,
        );
    }
  return { y, dx, dFilter };
}

const upTo = (max: number, min = 1) => fc.noBias(fc.integer({ min, max }));
const pair = (each: fc.Arbitrary<number>) => fc.tuple(each, each);
const none = fc.constant<[number, number]>([0, 0]);
const convolutions = fc.record({
  batch: upTo(9),
  size: pair(upTo(9)),
  from: fc.oneof(upTo(3), upTo(19), fc.constantFrom(8, 16)),
  to: upTo(24),
  taps: pair(upTo(4)),
  strides: pair(upTo(3)),
  dilations: fc.option(pair(upTo(3)), { freq: 2 }),
  // Explicit padding may be wider than the filter.
  pad: fc.oneof(
    fc.constantFrom('same', 'valid'),
    fc.tuple(none, pair(upTo(3, 0)), pair(upTo(3, 0)), none),
  ),
  /** Which of the three tensors gets an unusual number, where, and which. */
  planted: fc.array(
    fc.tuple(upTo(2, 0), fc.nat(), fc.constantFrom(NaN, Infinity, -Infinity, -0, 1e-42, 3e38)),
    { maxLength: 4 },
  ),
});

describe('direct convolution', () => {
  test('outputs and gradients are bit-identical to plain loops, including Infinity and NaN', async () => {
    const { tf } = await loadWasm();
    const property = fc.property(
      convolutions,
      ({ batch, size, from, to, taps, planted, ...given }) => {
        const inputShape = [batch, ...size, from];
        const filterShape = [...taps, from, to];
        const attributes = { ...given, dilations: given.dilations ?? 1, inputShape, filterShape };
        const geometry = geometryOf(tf, inputShape, filterShape, attributes);
        fc.pre(geometry.outHeight > 0 && geometry.outWidth > 0);
        const before = tf.backend().numDataIds();
        tf.tidy(() => {
          const [x, filter, dy] = [inputShape, filterShape, geometry.outShape].map(
            (shape, index) => {
              const values = normal(tf, shape, index).dataSync();
              for (const [which, at, value] of planted)
                if (which === index) values[at % elementCount(shape)] = value;
              return tf.tensor(values, shape);
            },
          ) as [Tensor, Tensor, Tensor];
          const wanted = reference(
            geometry,
            x.dataSync<'float32'>(),
            filter.dataSync<'float32'>(),
            dy.dataSync<'float32'>(),
          );
          const check = (
            name: string,
            inputs: Record<string, Tensor>,
            values: Float32Array,
          ): void => {
            const found = tf.engine().runKernel<Tensor>(name, inputs, attributes).dataSync();
            assert.equal(found.length, values.length, name);
            assert.equal(
              values.findIndex((value, index) => !Object.is(value, found[index])),
              -1,
              name,
            );
          };
          check('Conv2DBackpropInput', { dy, filter }, wanted.dx);
          // XNNPACK computes those with fewer channels.
          if (to < 8) return;
          check('Conv2D', { x, filter }, wanted.y);
          if (given.dilations === null) check('Conv2DBackpropFilter', { x, dy }, wanted.dFilter);
        });
        assert.equal(tf.backend().numDataIds(), before);
      },
    );
    fc.assert(property, { numRuns: process.env['LOCKSTEP_LONG'] === '1' ? 2000 : 60 });
  });
});
