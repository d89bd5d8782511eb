/**
 * Products with a matrix whose rows have 512, 1024, 1536, ... numbers, in up to 40 % less time:
 * zeros are appended to each row. oneDNN's products for AVX2 read the matrix down its columns if the
 * other factor has few rows, and numbers that lie a multiple of 2 KB apart compete for a few lines of
 * the processor's cache. XLA, bfloat16 and AVX-512 have other products. A product keeps its bits,
 * but a layer with a bias does not, since the two are fused. So weights depend on the padding.
 */
import type { Tensor, Tf } from '@lockstep/shared';
import type { BatchMatMulAttrs } from '@tensorflow/tfjs';
import type { Backend } from '../backend/backend.ts';
import { readProcessorFlags } from './instruction-set.ts';
import { replaceKernel } from './kernels/node-op.ts';

const collidingNumbers = 512;
/** Number of zeros appended to each row of a matrix: one line of the cache. */
const paddingLength = 16;
/**
 * Fewest numbers in a result for which rows are padded: for a smaller one, the copy takes longer
 * than the padding saves.
 */
const smallestResult = 2 ** 15;
/**
 * Least 1 / rows + 1 / columns of a result for which rows are padded: below this bound, oneDNN
 * copies the matrix itself.
 */
const smallestUncopied = 0.0038;

/**
 * Whether products of matrices with padded rows are faster here: the processor has AVX2 and no
 * AVX-512, as far as Linux reports it.
 */
export function gainsFromPadding(): boolean {
  const flags = readProcessorFlags();
  return flags.includes('avx2') && !flags.includes('avx512f');
}

/**
 * The backend with faster products of matrices, whose rows it pads. `backend` must run on
 * tfjs-node.
 */
export function withPaddedProducts(backend: Backend): Backend {
  const padded = (computing: Backend): Backend => ({
    ...computing,
    compile: (eager) =>
      computing.compile((inputs) => paddingProducts(computing.tf, () => eager(inputs))),
    withThreads: computing.withThreads && ((count) => padded(computing.withThreads!(count))),
  });
  return {
    ...padded(backend),
    withPrecision(precision) {
      const computing = backend.withPrecision?.(precision) ?? backend;
      return precision === 'bf16' || precision === 'half' ? computing : padded(computing);
    },
  };
}

/**
 * Pads matrices that are multiplied while `run` runs. Compiling a phase runs it, so its graph has
 * the padded products.
 */
function paddingProducts<T>(tf: Tf, run: () => T): T {
  type Inputs = { readonly a: Tensor; readonly b: Tensor };
  const restore = replaceKernel(
    tf,
    'BatchMatMul',
    (_, { a, b }: Inputs, { transposeA, transposeB }: BatchMatMulAttrs) =>
      transposeA || transposeB || !collides(a, b)
        ? undefined
        : tf.tidy(() => paddedProduct(tf, a, b)),
  );
  try {
    return run();
  } finally {
    restore();
  }
}

function collides(a: Tensor, b: Tensor): boolean {
  const rows = a.shape.at(-2)!;
  const columns = b.shape.at(-1)!;
  return (
    a.dtype === 'float32' &&
    [a, b].every(({ shape }) => shape.slice(0, -2).every((length) => length === 1)) &&
    columns % collidingNumbers === 0 &&
    rows * columns >= smallestResult &&
    1 / rows + 1 / (columns + paddingLength) >= smallestUncopied
  );
}

function paddedProduct(tf: Tf, a: Tensor, b: Tensor): Tensor {
  const wider = tf.concat([b, tf.zeros([...b.shape.slice(0, -1), paddingLength])], -1);
  const product = tf.matMul(a, wider);
  return tf.slice(
    product,
    product.shape.map(() => 0),
    [...product.shape.slice(0, -1), b.shape.at(-1)!],
  );
}
