/**
 * Products of matrices of float32 by Lockstep's own kernel (`shared/assembly/product.ts`), with the
 * bits of TF.js's. XNNPACK packs the right-hand matrix anew after each update of the weights, a
 * quarter of a training step, and keeps it under the tensor's id, also for other shapes. A naive
 * loop, some twenty times slower, computes transposed operands and batches, and adds the bias once
 * per block of 48 along the shared axis.
 */
import { elementCount } from '@lockstep/shared';
import type { _FusedMatMulAttrs, BatchMatMulAttrs, TensorInfo } from '@tensorflow/tfjs';
import { batchPlan } from './batch-plan.ts';
import type { Inputs, KernelHost, KernelTable } from './kernel-host.ts';

interface Matrix {
  readonly address: number;
  readonly rows: number;
  readonly columns: number;
  readonly rowStep: number;
  readonly columnStep: number;
}

/**
 * Matrix `index` of a batch that begins at the address `start`. `rows` and `columns` are those of
 * the stored matrix.
 */
function matrixAt(
  start: number,
  rows: number,
  columns: number,
  isTransposed = false,
  index = 0,
): Matrix {
  const address = start + 4 * index * rows * columns;
  return isTransposed
    ? { address, rows: columns, columns: rows, rowStep: 4, columnStep: 4 * columns }
    : { address, rows, columns, rowStep: 4 * columns, columnStep: 4 };
}

/**
 * Writes the product of two matrices to the address `target`. `bias`: address of the numbers that
 * columns' sums begin with; 0: none.
 */
function multiply(
  { kernels, productScratch }: KernelHost,
  target: number,
  a: Matrix,
  b: Matrix,
  bias = 0,
): void {
  const left = [a.address, a.rowStep, a.columnStep] as const;
  const right = [b.address, b.rowStep, b.columnStep] as const;
  kernels.multiply(target, bias, ...left, ...right, a.rows, a.columns, b.columns, productScratch);
}

const activationKernels: Readonly<Record<string, string>> = {
  linear: 'Identity',
  relu: 'Relu',
  relu6: 'Relu6',
  elu: 'Elu',
  sigmoid: 'Sigmoid',
  leakyrelu: 'LeakyRelu',
  prelu: 'Prelu',
};

interface FusedInputs extends Inputs<'a' | 'b'> {
  readonly bias?: TensorInfo | null;
  readonly preluActivationWeights?: TensorInfo;
}
type FusedAttributes = Partial<_FusedMatMulAttrs>;

export const productKernels: KernelTable = {
  BatchMatMul(host, { a, b }: Inputs<'a' | 'b'>, { transposeA, transposeB }: BatchMatMulAttrs) {
    const plan = batchPlan(a.shape, b.shape, transposeA, transposeB);
    if (plan === undefined || a.dtype !== 'float32' || b.dtype !== 'float32') return undefined;
    const { matrixA, matrixB, pairs, outputShape } = plan;
    const result = host.allocate(outputShape);
    const target = host.address(result);
    const left = host.address(a);
    const right = host.address(b);
    const bytes = (4 * elementCount(outputShape)) / pairs.length;
    pairs.forEach(([indexA, indexB], index) => {
      const factor = matrixAt(left, ...matrixA, transposeA, indexA);
      multiply(
        host,
        target + index * bytes,
        factor,
        matrixAt(right, ...matrixB, transposeB, indexB),
      );
    });
    return result;
  },

  _FusedMatMul(host, inputs: FusedInputs, attributes: FusedAttributes) {
    const kernelName = activationKernels[attributes.activation ?? 'linear'];
    if (inputs.a.dtype !== 'float32' || inputs.b.dtype !== 'float32' || kernelName === undefined)
      return undefined;
    const sum = fromBias(host, inputs, attributes) ?? withBias(host, inputs, attributes);
    const slopes = { alpha: inputs.preluActivationWeights };
    const result = host.run(
      kernelName,
      { x: sum, ...slopes },
      { alpha: attributes.leakyreluAlpha },
    );
    host.free(sum);
    return result;
  },
};

/**
 * Multiplies two matrices. Each sum begins with the bias, as in TF.js. Undefined for transposed,
 * empty and batched matrices.
 */
function fromBias(
  host: KernelHost,
  { a, b, bias }: FusedInputs,
  { transposeA, transposeB }: FusedAttributes,
): TensorInfo | undefined {
  const [batchA, rows = 0, depth = 0] = a.shape;
  const [batchB, , columns = 0] = b.shape;
  const isBiasOfColumns = !bias || (bias.shape.length === 1 && bias.shape[0] === columns);
  if (
    transposeA ||
    transposeB ||
    batchA !== 1 ||
    batchB !== 1 ||
    !isBiasOfColumns ||
    rows * depth * columns === 0
  )
    return undefined;
  const result = host.allocate([1, rows, columns]);
  const left = matrixAt(host.address(a), rows, depth);
  const right = matrixAt(host.address(b), depth, columns);
  multiply(host, host.address(result), left, right, bias ? host.address(bias) : 0);
  return result;
}

function withBias(
  host: KernelHost,
  { a, b, bias }: FusedInputs,
  { transposeA, transposeB }: FusedAttributes,
): TensorInfo {
  const product = host.run('BatchMatMul', { a, b }, { transposeA, transposeB });
  if (!bias) return product;
  const result = host.run('Add', { a: product, b: bias });
  host.free(product);
  return result;
}
