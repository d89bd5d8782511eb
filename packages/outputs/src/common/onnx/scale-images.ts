/**
 * `scaleInto` in an ONNX graph: images are cropped and scaled as in training. A runtime's or a
 * library's own resizing would cost accuracy.
 */
import type { Graph, Value } from '@lockstep/tensorflow';

interface Scaling {
  readonly shape: readonly [height: number, width: number, channels: number];
  readonly isCropped: boolean;
}

/** From bytes [n, any height, any width, channels] to float32 from 0 to 255, [n, ...shape]. */
export function scaledIn(
  graph: Graph,
  images: Value,
  { shape: [height, width], isCropped }: Scaling,
): Value {
  const op = (operator: string, ...operands: (Value | number)[]): Value =>
    graph.op(operator, operands);
  const rounded = (x: Value): Value => op('Floor', op('Add', x, 0.5));
  const [rows, columns] = [1, 2].map((axis) =>
    graph.cast(graph.reshape(graph.sizeOf(images, axis), []), 'float32'),
  ) as [Value, Value];
  /** How many pixels of a side are used. */
  const used = (side: Value, to: number, otherSide: Value, otherTo: number): Value =>
    isCropped
      ? op('Max', op('Min', side, rounded(op('Div', op('Mul', otherSide, to), otherTo))), 1)
      : side;
  const usedRows = used(rows, height, columns, width);
  const usedColumns = used(columns, width, rows, height);

  /**
   * [to, side]: how much of each old pixel a new one covers, in whole `to`-ths of a pixel, so that
   * float32 adds them exactly.
   */
  const overlaps = (side: Value, from: Value, to: number): Value => {
    const starts = op(
      'Mul',
      op('Sub', op('Range', 0, side, 1), op('Floor', op('Div', op('Sub', side, from), 2))),
      to,
    );
    const ownStarts = op('Mul', graph.constant('float32', [to, 1], [...Array(to).keys()]), from);
    return op(
      'Relu',
      op(
        'Sub',
        op('Min', op('Add', starts, to), op('Add', ownStarts, from)),
        op('Max', starts, ownStarts),
      ),
    );
  };
  const planes = graph.cast(graph.op('Transpose', [images], { perm: [0, 3, 1, 2] }), 'float32');
  const sums = op(
    'MatMul',
    op('MatMul', overlaps(rows, usedRows, height), planes),
    op('Transpose', overlaps(columns, usedColumns, width)),
  );
  return graph.op('Transpose', [rounded(op('Div', sums, op('Mul', usedRows, usedColumns)))], {
    perm: [0, 2, 3, 1],
  });
}
