/** What Arrow, pandas and Hugging Face's `datasets` note in a Parquet file about its columns. */
import { valueIn } from '@lockstep/shared';
import type { FileMetaData } from 'hyparquet';
import { z } from 'zod';
import { type TimeUnit, timeUnits } from '../specs/table-schema.ts';

export interface ColumnNotes {
  /** The names that the column's numbers stand for, if it is a `ClassLabel`. */
  readonly classes?: readonly string[] | undefined;
  /** The unit that the column's numbers count, if they are durations. */
  readonly timeUnit?: TimeUnit | undefined;
  /** The zone of the column's times, which are stored in UTC: `Asia/Tokyo`, `+05:30`. */
  readonly timeZone?: string | undefined;
}

const classLabel = z.object({ _type: z.literal('ClassLabel'), names: z.array(z.string()) });
const huggingFace = z.object({ info: z.object({ features: z.record(z.string(), z.unknown()) }) });
const pandas = z.object({ columns: z.array(z.unknown()) });
const zonedColumn = z.object({ name: z.string(), metadata: z.object({ timezone: z.string() }) });

/** Returns the function that gives the notes on a column. Throws if Arrow's schema is damaged. */
export async function readNotes({
  key_value_metadata: notes = [],
}: FileMetaData): Promise<(name: string) => ColumnNotes> {
  const noteOf = (wanted: string): string | undefined =>
    notes.find(({ key }) => key === wanted)?.value;
  const { features = {} } =
    huggingFace.safeParse(valueIn(noteOf('huggingface') ?? '')).data?.info ?? {};
  const schema = noteOf('ARROW:schema');
  // fastparquet writes no schema of Arrow.
  const times = schema === undefined ? zonesOfPandas(noteOf('pandas')) : await timesOfArrow(schema);
  return (name) => ({
    classes: classLabel.safeParse(features[name]).data?.names,
    ...times.get(name),
  });
}

function zonesOfPandas(json = ''): Map<string, ColumnNotes> {
  const { columns = [] } = pandas.safeParse(valueIn(json)).data ?? {};
  const zoned = columns.flatMap((column) => zonedColumn.safeParse(column).data ?? []);
  return new Map(zoned.map(({ name, metadata }) => [name, { timeZone: metadata.timezone }]));
}

async function timesOfArrow(base64: string): Promise<Map<string, ColumnNotes>> {
  const { tableFromIPC, Type } = await import('@uwdata/flechette');
  const { fields } = tableFromIPC(withBoundsChecks(Buffer.from(base64, 'base64'))).schema;
  return new Map(
    fields.map(({ name, type: stored }): [string, ColumnNotes] => {
      const type = stored.typeId === Type.Dictionary ? stored.dictionary : stored;
      if (type.typeId === Type.Duration) return [name, { timeUnit: timeUnits[type.unit] }];
      return [name, type.typeId === Type.Timestamp ? { timeZone: type.timezone || undefined } : {}];
    }),
  );
}

/**
 * The library reads zeros beyond the end of a message, so a damaged length would have it fill the
 * memory. It takes each message as a `subarray`, which here throws instead.
 */
function withBoundsChecks(bytes: Uint8Array): Uint8Array {
  const subarray = (start: number, end: number): Uint8Array =>
    new Proxy(bytes.subarray(start, end), {
      get(message, key): unknown {
        const value: unknown = Reflect.get(message, key);
        if (value === undefined) throw new Error("Arrow's schema is damaged");
        return typeof value === 'function' ? value.bind(message) : value;
      },
    });
  return Object.assign(new Uint8Array(bytes), { subarray });
}
