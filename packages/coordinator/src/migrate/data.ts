/** Turns `about.data` in the config.json of any release into the form that this one stores. Pure. */
import {
  isSplitByPosition,
  type KnownTable,
  newestReading,
  storedDataSchema,
} from '@lockstep/data/core';
import { z } from 'zod';

/**
 * The last release of each edition of the readers that stored no `about.data`. 0.7.0 had the edition
 * 5, 0.7.1 to 0.8.0 had 6, and 0.9.0 to 0.18.0 stored 7.
 */
const lastReleases = ['0.1.0', '0.4.2', '0.6.0', '0.6.1', '0.6.2'] as const;

/** The first edition that held out groups whole. */
const firstWithGroups = 7;
/** The first edition with specs: 0.10.0 to 0.18.0 had it, and stored 7 as 0.9.0 did. */
const firstWithSpecs = 8;
/** The edition of 0.19.0, the last that read Parquet's times in UTC. */
const lastInUtc = 9;

/** For each kind of reader, the first edition whose SHA-256 this release can compute from the files. */
const firstVerifiable = { images: 1, text: 5, chats: 7, media: 7 } as const;

/** Decisions that no opening of the data makes again. */
const lastingTopics = ['inherited', 'not inherited', 'class order', 'format'];

const readingSchema = z.int().min(0).max(firstWithGroups);
const { decisions } = storedDataSchema.shape;

/** Written by 0.7.0 to 0.9.0: the values of the decisions are all that a resume followed. */
const firstFormat = z.object({ reading: readingSchema, decisions });

/** Written by 0.10.0 to 0.18.0, also for the runs of earlier releases that they resumed. */
const secondFormat = z.object({
  format: z.literal(2),
  beganWith: readingSchema,
  spec: z.looseObject({ isIndependent: z.boolean() }),
  decisions,
});

/** The part of a recipe's arguments that has its classes. */
const givenSchema = z.object({
  data: z.record(
    z.string(),
    z.object({ classes: z.int().optional(), names: z.array(z.string()).optional() }),
  ),
});

type Values = Readonly<Record<string, unknown>>;
type Stored = z.infer<typeof storedDataSchema>;

/**
 * Returns the value of `about.data`. One that no release has written stays as it is, and is refused
 * where it is read.
 */
export function migrateData(about: Values): unknown {
  const data = about['data'] ?? { reading: readingOf(about['lockstepVersion']), decisions: [] };
  const found = 'format' in Object(data) ? fromFormatted(data) : fromFirstFormat(data);
  if (found === undefined) return data;
  if (found.reading === newestReading || found.earlier !== undefined) return found;
  // The edition after that of 0.19.0 corrects only tables.
  if (found.reading === lastInUtc && found.spec?.reader.kind !== 'table')
    return { ...found, reading: lastInUtc + 1 };
  const stored = {
    ...found,
    ...(found.spec?.reader.kind === 'table' && {
      spec: { ...found.spec, reader: inUtc(found.spec.reader) },
    }),
  };
  const migrated = {
    ...stored,
    earlier: earlierReadingOf(stored, about['given']),
    decisions: stored.decisions.filter(({ topic }) => lastingTopics.includes(topic)),
  };
  const parsed = storedDataSchema.safeParse(migrated).data;
  const table = parsed?.earlier?.table;
  return table === undefined
    ? (parsed ?? data)
    : { ...parsed, earlier: { ...parsed!.earlier, table: inUtc(table) } };
}

/** A model that has learned the times of a Parquet file in UTC goes on getting them so. */
function inUtc<Table extends KnownTable>(table: Table): Table {
  const { layout, schema } = table;
  if (layout !== undefined || schema === undefined) return table;
  const columns = schema.columns.map((column) =>
    column.type === 'date' || column.type === 'category' ? { ...column, isUtc: true } : column,
  );
  return { ...table, schema: { ...schema, columns } };
}

function readingOf(version: unknown): number {
  const index = lastReleases.findIndex(
    (release) => String(version).localeCompare(release, 'en', { numeric: true }) <= 0,
  );
  return index < 0 ? lastReleases.length - 1 : index;
}

function fromFirstFormat(data: unknown): Stored | undefined {
  const first = firstFormat.safeParse(data).data;
  const beganIndependent = first?.decisions.some(({ topic }) => topic === 'independent samples');
  return first && { format: 3, ...first, beganIndependent, lacksEncoding: true };
}

/** Parsing drops the switches by which a spec of the second format kept the rules of its edition. */
function fromFormatted(data: unknown): Stored | undefined {
  const second = secondFormat.safeParse(data).data;
  if (second === undefined) return storedDataSchema.safeParse(data).data;
  const { beganWith, spec } = second;
  return storedDataSchema.safeParse({
    format: 3,
    reading: beganWith === firstWithGroups ? readingWithSpec(spec) : beganWith,
    spec,
    beganIndependent: spec.isIndependent,
    ...(readsText(spec) && { lacksEncoding: true }),
    decisions: second.decisions,
  }).data;
}

const kindOf = ({ reader }: Values): string => String((reader as Values | undefined)?.['kind']);

/**
 * The edition after the first with specs turns PNG files upright, and corrects the cells and layouts
 * of tables. It reads other data as before.
 */
const readingWithSpec = (spec: Values): number =>
  ['images', 'pairs', 'table'].includes(kindOf(spec)) ? firstWithSpecs : firstWithSpecs + 1;

/**
 * Up to 0.18.0, a table that was not UTF-8 was read as Windows-1252, and a file with a NUL in its
 * first two bytes as UTF-16. Such labels in an array were read as Latin-1. Only the files tell whether that happened.
 */
const readsText = (spec: Values): boolean =>
  ['table', 'pixel-table', 'text', 'chats'].includes(kindOf(spec)) ||
  (kindOf(spec) === 'arrays' && /\P{ASCII}/u.test(JSON.stringify(spec['labels'] ?? '')));

/** The model's interface, and what else tells whether the run's samples have changed. */
function earlierReadingOf(stored: Stored, given: unknown): Values {
  const { reading, spec, beganIndependent } = stored;
  const fields = givenSchema.safeParse(given).data?.data ?? {};
  const { label } = fields;
  const hadGroups = reading >= firstWithGroups && (valueOf(stored, 'groups') ?? 'none') !== 'none';
  return {
    ...(spec === undefined && fromDecisions(stored)),
    classes: Object.fromEntries(
      Object.entries(fields).flatMap(([field, { names }]) => (names ? [[field, names]] : [])),
    ),
    lacksLabels: label?.classes === 1 && label.names === undefined,
    wasSplitByPosition:
      spec === undefined || reading < firstWithSpecs
        ? !beganIndependent && !hadGroups
        : isSplitByPosition(spec),
    unverifiable: Object.entries(firstVerifiable).flatMap(([kind, first]) =>
      reading < first ? [kind] : [],
    ),
  };
}

const valueOf = (stored: Stored, wanted: string): unknown =>
  stored.decisions.find(({ topic }) => topic === wanted)?.value;

function fromDecisions(stored: Stored): Values {
  const has = (wanted: string): boolean => stored.decisions.some(({ topic }) => topic === wanted);
  const layout = {
    splits: valueOf(stored, 'splits'),
    labels: valueOf(stored, 'labels'),
    captions: valueOf(stored, 'captions') ?? 'none',
    groupBy: valueOf(stored, 'groups') ?? 'none',
  };
  return {
    table: {
      schema: valueOf(stored, 'columns'),
      layout: valueOf(stored, 'table layout'),
      isLabelLast: has('pixel label'),
    },
    chats: {
      system: (valueOf(stored, 'chats') as Values | undefined)?.['system'],
      hasCallsAsText: has('chats: tool calls as text'),
      hasReasoningInTags: has('chats: reasoning in tags'),
    },
    classOrder: valueOf(stored, 'class order'),
    ...(layout.splits !== undefined && layout.labels !== undefined && { layout }),
  };
}
