/**
 * Compares the samples of a run that has inferred its spec again with those that it has trained on.
 * Tells other files from another reading of the same files, and whether the test split is unseen.
 */
import { basename, dirname } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { DataInput } from '@lockstep/shared';
import { cachedSha256 } from './common/cache.ts';
import type { ClassOrder } from './common/class-order.ts';
import { type Dataset, withVariant } from './common/dataset.ts';
import { noGroups } from './common/groups.ts';
import type { Listings } from './common/listings.ts';
import { asRefusal } from './common/refuse-data.ts';
import { fieldOf, sha256AsRead } from './common/samples.ts';
import { heldOutVariant } from './common/selection.ts';
import { partIn } from './common/split-names.ts';
import { findFiles, planOf } from './loading/find-files.ts';
import type { DataPlan } from './loading/found.ts';
import { openDataset } from './loading/open-dataset.ts';
import type { DatasetSpec } from './loading/spec.ts';
import {
  type EarlierReading,
  knownTableOf,
  type ReadingChange,
  type StoredData,
} from './loading/stored-data.ts';
import { encodingOf, withEncodings } from './loading/spec-encodings.ts';

/** What a run has recorded of the data that it has trained on. */
export interface TrainedData {
  readonly stored: StoredData & { readonly earlier: EarlierReading };
  readonly sha256: string;
  /** The number of samples that its recipe was made for. */
  readonly samples: number | undefined;
  /** The inputs of its phases. */
  readonly inputs: readonly DataInput[];
  /** Whether these files are unlike the run's, by anything but the SHA-256. */
  areOtherFiles(paths: Dataset['paths']): Promise<boolean>;
}

/**
 * Returns the change, and the spec with which the run goes on. Undefined if the samples are the same,
 * and for other files, which their SHA-256 then shows. Throws `data-invalid` or `disk`.
 */
export async function compareReadings(
  plan: DataPlan,
  trained: TrainedData,
  listings: Listings,
): Promise<{ readonly change: ReadingChange; readonly spec: DatasetSpec } | undefined> {
  const { spec } = plan;
  const { stored, inputs } = trained;
  const { earlier } = stored;
  const { logLine = () => {} } = listings;
  const dataset = await openDataset(plan, { logLine });
  try {
    const after = {
      sha256: sha256AsRead(cachedSha256(dataset, false, logLine), dataset, inputs),
      samples: dataset.expectedCount ?? dataset.count,
    };
    // A text is described to its recipe before the length of its samples is known.
    const samples =
      stored.changes?.at(-1)?.after.samples ??
      (spec.reader.kind === 'text' ? undefined : trained.samples);
    const change = { before: { sha256: trained.sha256, samples }, after };
    if (after.sha256 === trained.sha256) {
      if (!hasUnhashedChange(spec, stored, change)) return undefined;
    } else if (!(await canBeHashedAsBefore(plan, dataset, trained, listings))) {
      const mayBeSame =
        earlier.unverifiable.includes(spec.reader.kind) &&
        !(await trained.areOtherFiles(dataset.paths));
      if (!mayBeSame) return undefined;
    }
    const classOrder = { ...spec.classOrder, ...classesToKeep(dataset, inputs, earlier.classes) };
    const isUnseen = !spec.hasLearnedTest && isTestUnseen(plan, earlier, change);
    return { change, spec: { ...spec, classOrder, hasLearnedTest: isUnseen ? undefined : true } };
  } finally {
    dataset.close();
  }
}

/**
 * Whether the samples have changed although their SHA-256 has not. It covers neither the split of a
 * private run, nor the first row of a table whose schema it covers.
 */
function hasUnhashedChange(
  { reader, isPrivate, holdOut }: DatasetSpec,
  stored: StoredData,
  { before, after }: ReadingChange,
): boolean {
  if (isPrivate && holdOut !== undefined && stored.earlier?.wasSplitByPosition) return true;
  if (reader.kind !== 'table') return false;
  const { layout } = knownTableOf(stored);
  return layout === undefined
    ? !isPrivate && (before.samples ?? after.samples) !== after.samples
    : layout.firstLine !== reader.layout?.firstLine;
}

/**
 * Whether the files give the SHA-256 that the run has stored, which proves that they are the same.
 * A correction adds a variant to that hash, or chooses among the files of samples otherwise.
 */
async function canBeHashedAsBefore(
  plan: DataPlan,
  dataset: Dataset,
  { stored, sha256, inputs }: TrainedData,
  listings: Listings,
): Promise<boolean> {
  const { spec } = plan;
  const { logLine = () => {} } = listings;
  const matches = (opened: Dataset): boolean =>
    hashesWithFewerVariants(opened, spec.holdOut, logLine).some(
      (hash) => hash === sha256 || sha256AsRead(hash, opened, inputs) === sha256,
    );
  if (matches(dataset)) return true;
  for (const other of earlierSpecs(spec, stored)) {
    const opened = await findFiles(other, plan, listings)
      .then((found) => found && openDataset(planOf(other, found, plan, listings), { logLine }))
      .catch(asRefusal);
    if (opened === undefined || opened instanceof Error) continue;
    try {
      if (matches(opened)) return true;
    } finally {
      opened.close();
    }
  }
  return false;
}

/** The hashes of a data set with any choice of its variants, and with its samples held out singly. */
function hashesWithFewerVariants(
  dataset: Dataset,
  holdOut: number | undefined,
  logLine: (sentence: string) => void,
): string[] {
  const { variants, ...plain } = dataset.undistinguished ?? { ...dataset, variants: [] };
  const singly = holdOut === undefined ? [] : [heldOutVariant(holdOut)];
  return [...new Set([...variants, ...singly])].reduce(
    (hashes, variant) => [...hashes, ...hashes.map((hash) => withVariant(hash, variant))],
    [cachedSha256({ ...plain, source: dataset.source }, false, logLine)],
  );
}

/** Specs that are nearer to what the run read: its own, its layout, and that with masks and copies. */
function earlierSpecs(spec: DatasetSpec, stored: TrainedData['stored']): DatasetSpec[] {
  const encoding = encodingOf(spec);
  const own =
    stored.spec === undefined
      ? []
      : [withEncodings(stored.spec, { train: encoding, test: encoding })];
  const { files } = spec;
  if (files.kind !== 'samples') return own;
  const layout = stored.earlier.layout ?? files.layout;
  const selections = [
    files.selection,
    { ...files.selection, include: files.selection.include ?? '*' },
  ];
  return [
    ...own,
    ...selections.map((selection) => ({
      ...spec,
      groupBy: undefined,
      files: { ...files, layout, selection },
    })),
  ];
}

/**
 * The model's classes, for each field whose data now has others. A class that the model lacks must
 * be able to count as missing.
 */
function classesToKeep(
  dataset: Dataset,
  inputs: readonly DataInput[],
  classes: ClassOrder,
): ClassOrder {
  return Object.fromEntries(
    inputs.flatMap((input) => {
      const { name = '', names } = fieldOf(input, dataset) ?? {};
      const known = Object.hasOwn(classes, name) ? classes[name] : undefined;
      if (names === undefined || known === undefined || isDeepStrictEqual(names, known)) return [];
      const mayBeMissing = 'missing' in input.spec && input.spec.missing === -1;
      return mayBeMissing || new Set([...known, ...names]).size === known.length
        ? [[name, known]]
        : [];
    }),
  );
}

/** Whether the model cannot have trained on the test split, although its samples have changed. */
function isTestUnseen(
  { spec, found }: DataPlan,
  { wasSplitByPosition }: EarlierReading,
  { before, after }: ReadingChange,
): boolean {
  const { files, reader, holdOut } = spec;
  if (holdOut !== undefined)
    return (
      wasSplitByPosition &&
      isSplitByPosition(spec) &&
      before.samples === after.samples &&
      tellsTotal(after.samples, holdOut)
    );
  // These hold out a share by default.
  const cutsTest = ['text', 'chats', 'media'].includes(reader.kind);
  if (found.kind !== 'splits') {
    if (found.test === undefined) return !cutsTest;
    // A list or a table may name samples that were not recognised in it, and so were trained on.
    if (files.kind === 'pairs') return files.layout.splits === undefined;
    const { test = {} } = files.kind === 'samples' ? files.layout.splits : {};
    return 'folder' in test || 'folders' in test;
  }
  if (!cutsTest) return true;
  if ('refusal' in found.test || !found.train.isOfSplit) return false;
  // Texts of both splits that are spread over other folders may have been read as one text.
  const folders = new Set([...found.train.paths, ...found.test.paths].map(dirname));
  return (
    folders.size === 1 ||
    found.test.paths.every((path) => partIn(basename(dirname(path))) !== undefined)
  );
}

/** Whether `--hold-out` chooses samples by nothing but their number and their positions. */
export function isSplitByPosition({ files, reader, groupBy, isPrivate }: DatasetSpec): boolean {
  if (isPrivate || ['text', 'chats', 'media'].includes(reader.kind)) return false;
  if (reader.kind === 'table') return (reader.groupColumn ?? reader.timeOrder) === undefined;
  return (files.kind === 'samples' ? files.layout.groupBy : (groupBy ?? noGroups)) === noGroups;
}

/** Whether only one number of samples leaves so many for training. Rounding may give two. */
function tellsTotal(training: number, share: number): boolean {
  const trainingOf = (total: number): number => total - Math.round(share * total);
  const nearest = Math.round(training / (1 - share));
  return [-1, 0, 1].filter((step) => trainingOf(nearest + step) === training).length === 1;
}
