/**
 * A convolution and its two gradients, each as a few strided products: one for the inside of the
 * images, and some for their borders. x is [batch, height, width, in], the filter [height, width, in,
 * out], and y [batch, height, width, out].
 *
 * The bits of a run depend on the order of each sum, which is given with its function.
 */
import type { Slide } from '@lockstep/compiler';
import type { TensorInfo } from '@tensorflow/tfjs';
import { type Geometry, slidesOf } from '../../../repairs/geometry.ts';
import type { KernelHost } from '../kernel-host.ts';
import { copyStrided, stridesOf } from '../strided.ts';
import { type Span, spansOf } from './spans.ts';
import { type Axis, panelColumns } from './strided-product.ts';
import { range } from './tile-kernel.ts';

export type Plan = (first: TensorInfo, second: TensorInfo) => TensorInfo;
export type Planner = (host: KernelHost, geometry: Geometry) => Plan;

/** y from x and the filter. A sum runs over the filter's rows, columns and channels, as XNNPACK's. */
export const planForward: Planner = (host, geometry) => {
  const { batchSize, inChannels, outChannels, outShape } = geometry;
  const { down, across, x, y } = layoutOf(geometry);
  const packedRows = down.taps * across.taps * inChannels;
  // Without dilation, a row of the filter meets adjacent numbers, which take one loop.
  const alongFilterRow = ({ taps }: Span): Axis[] =>
    across.dilation === 1
      ? [{ count: taps * inChannels, a: 1, b: 1 }]
      : [
          { count: taps, a: across.dilation * x.pixel, b: inChannels },
          { count: inChannels, a: 1, b: 1 },
        ];
  const products = spansOf(down).flatMap((rows) =>
    spansOf(across).map((columns) =>
      host.planProduct({
        start: {
          a: rows.firstInput * x.row + columns.firstInput * x.pixel,
          b: (rows.firstTap * across.taps + columns.firstTap) * inChannels,
          c: rows.firstOutput * y.row + columns.firstOutput * y.pixel,
        },
        rowAxes: [
          { count: batchSize, a: x.image, c: y.image },
          { count: rows.outputs, a: down.stride * x.row, c: y.row },
          { count: columns.outputs, a: across.stride * x.pixel, c: y.pixel },
        ],
        sharedAxes: [
          { count: rows.taps, a: down.dilation * x.row, b: across.taps * inChannels },
          ...alongFilterRow(columns),
        ],
        packedRows,
        columns: outChannels,
        accumulation: 'overwrite',
      }),
    ),
  );
  const writesAll = [down, across].every(
    (slide) => spansOf(slide).reduce((sum, span) => sum + span.outputs, 0) === slide.positions,
  );
  return (images, filter) => {
    const result = writesAll ? host.allocate(outShape) : zeros(host, outShape);
    const packed = host.allocate([packedRows, outChannels]);
    const [a, b, c] = [host.address(images), host.address(packed), host.address(result)];
    host.kernels.packPanels(b, host.address(filter), 1, 0, packedRows, outChannels, outChannels, 1);
    for (const run of products) run(a, b, c);
    host.free(packed);
    return result;
  };
};

/**
 * The gradient of x, from that of y and the filter. Each pixel of y, in their order, adds a sum over
 * its channels to the pixels that it was computed from. For a pixel of x, that is from the last tap to
 * the first.
 */
export const planInputGradient: Planner = (host, geometry) => {
  const { batchSize, inChannels, outChannels, inShape } = geometry;
  const { down, across, x, y } = layoutOf(geometry);
  const byTap = (slide: Slide): Span[] =>
    range(slide.taps)
      .toReversed()
      .flatMap((tap) => spansOf(slide, tap));
  // Channels that fill no whole tiles share them with those of the neighbouring taps.
  const joinsTaps = across.dilation === 1 && inChannels % panelColumns !== 0;
  const parts = byTap(down).flatMap((rows) =>
    (joinsTaps ? spansOf(across) : byTap(across)).map((columns) => ({
      firstWeight: (rows.firstTap * across.taps + columns.firstTap) * inChannels * outChannels,
      width: columns.taps * inChannels,
      run: host.planProduct({
        start: {
          a: rows.firstOutput * y.row + columns.firstOutput * y.pixel,
          b: 0,
          c: rows.firstInput * x.row + columns.firstInput * x.pixel,
        },
        rowAxes: [
          { count: batchSize, a: y.image, c: x.image },
          { count: rows.outputs, a: y.row, c: down.stride * x.row },
          { count: columns.outputs, a: y.pixel, c: across.stride * x.pixel },
        ],
        sharedAxes: [{ count: outChannels, a: 1, b: 1 }],
        packedRows: outChannels,
        columns: columns.taps * inChannels,
        accumulation: 'add',
      }),
    })),
  );
  return (dy, filter) => {
    const result = zeros(host, inShape);
    const packed = host.allocate([outChannels, across.taps * inChannels]);
    const [a, b, c] = [host.address(dy), host.address(packed), host.address(result)];
    const weights = host.address(filter);
    for (const { firstWeight, width, run } of parts) {
      // The weights of these taps, transposed.
      host.kernels.packPanels(
        b,
        weights + 4 * firstWeight,
        1,
        0,
        outChannels,
        1,
        width,
        outChannels,
      );
      run(a, b, c);
    }
    host.free(packed);
    return result;
  };
};

/**
 * The gradient of a filter without dilation, from x and the gradient of y. A sum runs over the rows,
 * columns and images of y. Images lie too far apart for the cache, so both factors are copied with the
 * batch as their fastest axis: x at once, and y row by row.
 */
export const planFilterGradient: Planner = (host, geometry) => {
  const { batchSize, inChannels, outChannels, filterShape } = geometry;
  const { down, across, x, y } = layoutOf(geometry);
  const [filterRow = 0, filterTap = 0] = stridesOf(filterShape);
  const packedRows = across.positions * batchSize;
  const overBatch = batchSize === 1 ? [] : [{ count: batchSize, a: 1, b: 1 }];
  const parts = spansOf(down).map((rows) => ({
    rows,
    products: spansOf(across).map((columns) =>
      host.planProduct({
        start: {
          a: (rows.firstInput * x.row + columns.firstInput * x.pixel) * batchSize,
          b: columns.firstOutput * batchSize,
          c: rows.firstTap * filterRow + columns.firstTap * filterTap,
        },
        rowAxes: [
          { count: columns.taps * inChannels, a: batchSize, c: outChannels },
          { count: rows.taps, a: x.row * batchSize, c: filterRow },
        ],
        sharedAxes: [
          { count: columns.outputs, a: across.stride * x.pixel * batchSize, b: batchSize },
          ...overBatch,
        ],
        packedRows,
        columns: outChannels,
        accumulation: 'continue',
      }),
    ),
  }));
  return (images, dy) => {
    const result = zeros(host, filterShape);
    const batchLast = copyStrided(host, images, [x.image, batchSize], [1, x.image]);
    const packed = host.allocate([packedRows, outChannels]);
    const [a, b, c] = [host.address(batchLast), host.address(packed), host.address(result)];
    for (const { rows, products } of parts)
      for (let row = 0; row < rows.outputs; row += 1) {
        const source = host.address(dy) + 4 * (rows.firstOutput + row) * y.row;
        host.kernels.packPanels(
          b,
          source,
          across.positions,
          y.pixel,
          batchSize,
          y.image,
          outChannels,
          1,
        );
        for (const run of products) run(a + 4 * row * down.stride * x.row * batchSize, b, c);
      }
    [batchLast, packed].forEach(host.free);
    return result;
  };
};

/** The two directions of a convolution, and the strides of x and y. */
function layoutOf(geometry: Geometry) {
  const [down, across] = slidesOf(geometry) as [Slide, Slide];
  const named = ([image = 0, row = 0, pixel = 0]: readonly number[]) => ({ image, row, pixel });
  return {
    down,
    across,
    x: named(stridesOf(geometry.inShape)),
    y: named(stridesOf(geometry.outShape)),
  };
}

function zeros(host: KernelHost, shape: readonly number[]): TensorInfo {
  const result = host.allocate(shape);
  host.view(result).fill(0);
  return result;
}
