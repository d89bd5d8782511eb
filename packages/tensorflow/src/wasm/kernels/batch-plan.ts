/** Which matrices a batched product multiplies. Batch axes broadcast as in NumPy's matmul. */
import { elementCount } from '@lockstep/shared';

export interface BatchPlan {
  readonly matrixA: readonly [number, number];
  readonly matrixB: readonly [number, number];
  /**
   * Which matrices are multiplied, for each matrix of the result: the index of its factor in A, and
   * in B.
   */
  readonly pairs: readonly (readonly [number, number])[];
  readonly outputShape: readonly number[];
}

/**
 * Plans a product of batches of matrices. Returns undefined for shapes that have no product, or no
 * elements.
 */
export function batchPlan(
  shapeA: readonly number[],
  shapeB: readonly number[],
  transposeA: boolean,
  transposeB: boolean,
): BatchPlan | undefined {
  const [rowsA = 0, columnsA = 0] = shapeA.slice(-2);
  const [rowsB = 0, columnsB = 0] = shapeB.slice(-2);
  const batchA = shapeA.slice(0, -2);
  const batchB = shapeB.slice(0, -2);
  const batch = broadcast(batchA, batchB);
  const sharedA = transposeA ? rowsA : columnsA;
  const sharedB = transposeB ? columnsB : rowsB;
  if (
    batch === undefined ||
    sharedA !== sharedB ||
    elementCount(shapeA) === 0 ||
    elementCount(shapeB) === 0
  )
    return undefined;
  const rows = transposeA ? columnsA : rowsA;
  const outputShape = [...batch, rows, transposeB ? rowsB : columnsB];
  // If all matrices of A have the same factor, they are multiplied as one tall matrix.
  if (elementCount(batchB) === 1 && !transposeA) {
    return {
      matrixA: [elementCount(batch) * rowsA, columnsA],
      matrixB: [rowsB, columnsB],
      pairs: [[0, 0]],
      outputShape,
    };
  }
  const pairs = batch.reduce<BatchPlan['pairs']>(
    (outer, length, axis) => {
      const [lengthA = 1, lengthB = 1] = [batchA, batchB].map((own) => own.at(axis - batch.length));
      return outer.flatMap(([a, b]) =>
        Array.from(
          { length },
          (_, at) => [a * lengthA + (at % lengthA), b * lengthB + (at % lengthB)] as const,
        ),
      );
    },
    [[0, 0]],
  );
  return { matrixA: [rowsA, columnsA], matrixB: [rowsB, columnsB], pairs, outputShape };
}

/** The shape that two shapes broadcast to. Returns undefined if they do not. */
function broadcast(a: readonly number[], b: readonly number[]): number[] | undefined {
  const rank = Math.max(a.length, b.length);
  const shape: number[] = [];
  for (let axis = 0; axis < rank; axis += 1) {
    const lengthA = a[axis - rank + a.length] ?? 1;
    const lengthB = b[axis - rank + b.length] ?? 1;
    if (lengthA !== lengthB && lengthA !== 1 && lengthB !== 1) return undefined;
    shape.push(lengthA === 1 ? lengthB : lengthA);
  }
  return shape;
}
