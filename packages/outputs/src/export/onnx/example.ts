/**
 * example.json: made-up inputs of an exported model, and the outputs that Lockstep computes for
 * them, without ONNX.
 */
import { splitRows, type Tensor, type Tf } from '@lockstep/shared';
import type { AxisSizes, OnnxModel, Port } from '@lockstep/tensorflow';
import type { ExportedFunction } from './functions.ts';
import { type Elements, tensorsOf } from '../../common/onnx/inputs.ts';

/** Not among the sizes that are traced, so the example shows that the axes are free. */
const sizes: AxisSizes = {
  batch: 4,
  length: 4,
  length2: 7,
  length3: 6,
  length4: 5,
  height: 5,
  width: 5,
};
/**
 * How far a runtime's float32 may be from Lockstep's, as a share of the largest: it adds in another
 * order.
 */
const relativeTolerance = 1e-4;

/**
 * A tensor, with the names that ONNX Runtime has for JavaScript. JSON has no NaN and no infinities,
 * so these are strings.
 */
function entryOf({ type }: Port, dims: readonly number[], elements: Elements) {
  const written = (each: number | string): number | string => {
    if (typeof each === 'string' || !Number.isFinite(each)) return String(each);
    return type === 'float32' ? Number(Math.fround(each).toPrecision(9)) : each;
  };
  return { type, dims, data: Array.from<number | string, number | string>(elements, written) };
}

function toleranceOf({ type }: Port, data: readonly (number | string)[]): number {
  // A pixel may be rounded to the other side.
  if (type !== 'float32') return type === 'uint8' ? 1 : 0;
  const largest = data.reduce<number>(
    (most, each) => (typeof each === 'number' ? Math.max(most, Math.abs(each)) : most),
    0,
  );
  return Number((relativeTolerance * largest).toPrecision(1));
}

export function exampleOf(tf: Tf, exported: ExportedFunction, model: OnnxModel): string {
  const inputs = Object.entries(model.inputs).map(([name, port]) => {
    const { shape, elements } = exported.inputs[name]!.example(sizes);
    return [port.name, entryOf(port, shape, elements)] as const;
  });
  const results = tf.tidy(() => ({ ...exported.run(tensorsOf(tf, exported.inputs, sizes)) }));
  const outputs = model.outputs.map((port, index) => {
    const write = exported.outputs?.[index]?.write;
    const elements =
      write === undefined
        ? results[port.name]!.dataSync()
        : rowsOf(results['result']!).flatMap((row) => Array.from<number | string>(write(row)));
    const dims =
      write === undefined
        ? results[port.name]!.shape
        : port.shape.map((size, axis) =>
            typeof size === 'string' ? results['result']!.shape[axis]! : size,
          );
    const entry = entryOf(port, dims, elements as Elements);
    return [port.name, { tolerance: toleranceOf(port, entry.data), ...entry }] as const;
  });
  tf.dispose(results);
  return `${JSON.stringify({ inputs: Object.fromEntries(inputs), outputs: Object.fromEntries(outputs) })}\n`;
}

const rowsOf = (result: Tensor): Float32Array[] =>
  splitRows(Float32Array.from(result.dataSync()), sizes.batch);
