/**
 * Recognizes the idioms in which `tf.range(0, n)` has each sample pick from its own row. The range
 * depends on a sample's place in the batch, but the result does not.
 */
import { elementCount } from '@lockstep/shared';
import type { Step, Use } from './trace.ts';

/**
 * Returns such a step as 'OwnRows', whose inputs and output all have one row for each sample, and
 * lack the range. Other steps are returned as they are.
 */
export function withoutPlaces(step: Step, makers: readonly Step[]): Step {
  const inputs = ownInputs(step, (use) => (use.slot === undefined ? undefined : makers[use.slot]));
  if (inputs === undefined) return step;
  return { ...step, name: 'OwnRows', inputs };
}

/** Whether each sample picks from its own row only as long as its indices are in range. */
export function picksByIndex({ name, inputs, attributes }: Step): boolean {
  return name === 'OwnRows' ? !('image' in inputs) : Boolean(attributes['batchDims']);
}

function ownInputs(
  { name, inputs, attributes }: Step,
  makerOf: (use: Use) => Step | undefined,
): Step['inputs'] | undefined {
  if (name === 'CropAndResize') {
    const { boxInd, ...others } = inputs;
    return isRange(boxInd!, inputs['image']!.shape[0]!, 1) ? others : undefined;
  }
  // tf.gatherND(x, tf.stack([range, labels], 1))
  if (name === 'GatherNd') {
    const { params, indices } = inputs as Record<'params' | 'indices', Use>;
    const maker = makerOf(indices);
    const joinsColumns =
      (maker?.name === 'Pack' || maker?.name === 'Concat') &&
      [1, -1].includes(maker.attributes['axis'] as number) &&
      indices.shape.length === 2 &&
      maker.outputs[0]!.shape.join() === indices.shape.join();
    if (!joinsColumns) return undefined;
    const { 0: first, ...others } = maker.inputs;
    const rows = params.shape[0]!;
    return indices.shape[0] === rows && isRange(first!, rows, 1)
      ? { params, ...others }
      : undefined;
  }
  // tf.gather(x.flatten(), range.mul(width).add(labels)), if no label reaches the next row.
  if (name === 'GatherV2' && attributes['axis'] === 0 && !attributes['batchDims']) {
    const { x, indices } = inputs as Record<'x' | 'indices', Use>;
    const maker = makerOf(indices);
    if (maker?.name !== 'Add' || indices.shape.length !== 1) return undefined;
    const { a, b } = maker.inputs as Record<'a' | 'b', Use>;
    const [starts, labels] = a.slot === undefined ? [a, b] : [b, a];
    const rows = indices.shape[0]!;
    const width = x.shape[0]! / rows;
    const classes = (makerOf(labels)?.attributes['classes'] as number | undefined) ?? Infinity;
    if (classes > width || !isRange(starts, rows, width)) return undefined;
    return { x: { ...x, shape: [rows, width, ...x.shape.slice(1)] }, labels };
  }
  return undefined;
}

function isRange({ shape, values }: Use, length: number, spacing: number): boolean {
  if (values?.length !== length || elementCount(shape) !== length) return false;
  return Array.from(values).every((value, index) => value === index * spacing);
}
