/**
 * Describes the origin of a trained model's input in the data, for an export that takes the user's
 * data as it is. `sample-source.ts` reads it so.
 */
import { type DataInput, LockstepError } from '@lockstep/shared';
import { scalingFor } from '../images/image-size.ts';
import type { TrainingRequest } from '../loading/new-samples.ts';
import { type ExportedColumn, exportedColumn } from '../tables/exported-schema.ts';
import { type ModelColumn, modelColumns } from '../tables/new-rows.ts';
import { categoryIn, findCategory } from '../tables/table-columns.ts';

export type InputOrigin =
  /** `shape`: [height, width, channels], to which images are scaled. */
  | {
      readonly kind: 'image';
      readonly shape: readonly [number, number, number];
      readonly isCropped: boolean;
    }
  /** `spellings`: the number of each category, by the usual ways to write it. */
  | {
      readonly kind: 'category';
      readonly column: ExportedColumn;
      readonly spellings: ReadonlyMap<string, number>;
    }
  | { readonly kind: 'number' | 'date'; readonly column: ExportedColumn }
  | { readonly kind: 'array' };

export function originOfInput(
  input: DataInput,
  { known, fields, pictureSize }: TrainingRequest,
): InputOrigin {
  const { spec } = input;
  if ('range' in spec) {
    const scaling = scalingFor(spec, pictureSize);
    return scaling === undefined ? { kind: 'array' } : { kind: 'image', ...scaling };
  }
  try {
    const column = modelColumns([input], known.schema, fields)[0]!;
    const { type } = column.schema;
    const exported = exportedColumn(column.schema);
    if (type === 'category')
      return { kind: type, column: exported, spellings: spellingsOf(column) };
    return { kind: type === 'date' ? 'date' : 'number', column: exported };
  } catch (error) {
    // It is no column of a table.
    if (error instanceof LockstepError) return { kind: 'array' };
    throw error;
  }
}

/** What a form must know of an input's column, beside the recipe. */
export type FormColumn = Omit<ModelColumn, 'spec'>;

/** The column of each input. Undefined unless all are columns of a table. */
export function formColumnsOf(
  inputs: readonly DataInput[],
  training: TrainingRequest,
): FormColumn[] | undefined {
  if (!inputs.every((input) => 'column' in originOfInput(input, training))) return undefined;
  return modelColumns(inputs, training.known.schema, training.fields).map(
    ({ schema, isAssumed, categories }) => ({
      schema: exportedColumn(schema),
      isAssumed,
      categories,
    }),
  );
}

function spellingsOf(column: ModelColumn): Map<string, number> {
  const capitalized = (name: string): string =>
    name.toLowerCase().replaceAll(/(?<!\p{L})\p{L}/gu, (letter) => letter.toUpperCase());
  const cells = column.spec.names!.flatMap((name) => [
    name.toLowerCase(),
    name.toUpperCase(),
    capitalized(name),
    name.normalize('NFD'),
    `${name}.0`,
  ]);
  const read = cells.map((cell) => {
    const name = categoryIn(column.schema, cell, true);
    return [cell, name === undefined ? -1 : (findCategory(column.categories, name) ?? -1)] as const;
  });
  return new Map([
    ...read.filter(([, index]) => index >= 0),
    ...column.spec.names!.map((name, index) => [name, index] as const),
  ]);
}
