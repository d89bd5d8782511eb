/** The columns of a table as the inputs of an exported model. */
import { featuresOfDate, type InputOrigin } from '@lockstep/data/inputs';
import type { DataSpec, NumberSpec } from '@lockstep/shared';
import {
  classInput,
  type Input,
  madeUp,
  missingNote,
  numberInput,
  prepared,
  preparedIn,
  typicalNumber,
} from '../../common/onnx/inputs.ts';
import { dateFeaturesIn } from './dates.ts';

/** The input for a field of the data. Undefined if that is no column. */
export function columnInput(spec: DataSpec, origin: InputOrigin): Input | undefined {
  if ('range' in spec || !('column' in origin)) return undefined;
  const { name } = origin.column;
  if (spec.dtype === 'int32')
    return classInput(name, spec, origin.kind === 'category' ? origin.spellings : undefined);
  return origin.kind === 'date' ? dateInput(name, spec) : numberInput(name, spec);
}

/** A model's metadata `table`: the schema, and as `inputs` the column that each input is read from. */
export function tableMetadata(
  schema: object | undefined,
  inputs: readonly Input[],
  origins: readonly InputOrigin[],
): { table?: string } {
  const read = origins.flatMap((origin, index) =>
    'column' in origin ? [[inputs[index]!.port.name, origin.column] as const] : [],
  );
  if (schema === undefined && read.length === 0) return {};
  return { table: JSON.stringify({ ...schema, inputs: Object.fromEntries(read) }) };
}

function dateInput(name: string, spec: NumberSpec): Input {
  return {
    port: {
      name,
      type: 'float64',
      shape: ['batch'],
      description: `a date, in seconds since 1970${missingNote(spec)}`,
    },
    convert(graph, input) {
      const isMissing = graph.reshape(graph.op('IsNaN', [graph.cast(input, 'float32')]), [-1, 1]);
      return preparedIn(graph, name, spec, dateFeaturesIn(graph, input, spec.unvaried), isMissing);
    },
    // The first feature of a date is its day.
    example: madeUp(
      name,
      ['batch'],
      (random) => Math.round(typicalNumber(spec, random, 0)) * 86_400,
    ),
    read: (elements: readonly number[]) =>
      prepared(
        spec,
        elements.flatMap((seconds) => featuresOfDate(seconds * 1000)),
      ),
    shape: spec.shape,
  };
}
