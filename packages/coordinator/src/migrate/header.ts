/** Turns the checkpoint.json that any release has written into one of this release. */
import { withoutFormerTf32 } from './device.ts';
import { fieldsOf, migrateSettings, type Stored } from './settings.ts';

export const oldestFormat = 1;

/** Each function turns a format into the next, from the oldest on. */
const migrations: readonly ((header: Stored) => Stored)[] = [
  // Format 1 had the fields of `run` at the top level.
  ({ recipe, seed, batchSize, shardCount, ...others }) => ({
    ...others,
    run: { recipe, seed, batchSize, shardCount },
  }),
  (header) => ({ ...header, run: migrateSettings(fieldsOf(header['run'])) }),
];

/** `format`: the header's format version, which is at least `oldestFormat`. */
export function migrateHeader(header: Stored, format: number): Stored {
  const due = migrations.slice(format - oldestFormat);
  const migrated = due.reduce((before, migrate) => migrate(before), header);
  return { ...withoutFormerTf32(migrated), formatVersion: format + due.length };
}
