import { elementCount } from '@lockstep/shared';
import { type Dataset, type Field, fieldBytes } from './dataset.ts';
import { numbersIn } from './reading.ts';

/** Reads a field in all rows. Returns an array of values for each element of the field. */
export function readColumns(
  table: Pick<Dataset, 'count' | 'read'>,
  field: Field,
): (Float32Array | Int32Array)[] {
  const bytes = new Uint8Array(table.count * fieldBytes(field));
  table.read(
    field.name,
    Uint32Array.from({ length: table.count }, (_, id) => id),
    bytes,
  );
  const values = numbersIn(field.dtype, bytes) as Float32Array | Int32Array;
  const width = elementCount(field.shape);
  return Array.from({ length: width }, (_, element) =>
    values.filter((_each, index) => index % width === element),
  );
}
