/**
 * Files of music, sound or video as a data set: of their medium's field, and of `label` if they
 * have classes.
 */
import { nameFirst, sha256 } from '@lockstep/shared';
import { type Dataset, type Field, fieldBytes, type Split } from '../common/dataset.ts';
import { readRows, sha256Of } from '../common/data-file.ts';
import type { ReadOptions } from '../common/data-request.ts';
import { checkedField } from '../common/file-dataset.ts';
import { refuseData, shortList } from '../common/refuse-data.ts';
import { type Decision, formatTopic } from '../common/understanding.ts';
import { checkStillUsable, describeUnusable, namesOfUnusable } from '../common/unusable-files.ts';
import { counted } from '../common/wording.ts';
import { withLabels } from '../images/label-field.ts';
import { type SampleSet, type SampleSets, withoutFiles } from '../layouts/sample-set.ts';
import type { MediaSpec } from '../specs/media.ts';
import { type HeldOut, holdOut, defaultHoldOut } from './held-out.ts';
import type { Medium } from './medium.ts';
import { mediumNamed } from './recipe-medium.ts';
import { type Decoding, openRecords, problemsIn, type Records } from './records.ts';

/** Opens a split. Throws `data-invalid` or `disk`. */
export async function openMedia(
  spec: MediaSpec,
  sets: SampleSets,
  { split, holdOut: askedShare }: ReadOptions,
  opening: Pick<Decoding, 'recompute' | 'logLine'>,
): Promise<Dataset> {
  const { format } = spec;
  const medium = mediumNamed(format.kind);
  const noun = medium.nouns.source;
  const decoding = { reader: await medium.loadReader(), format, noun, ...opening };
  const share = askedShare ?? (sets.test === undefined ? defaultHoldOut : undefined);
  const { set, records } = await openUsable(
    spec,
    sets,
    share === undefined ? split : 'train',
    decoding,
  );
  try {
    checkStillUsable(problemsIn(records, set), set, spec.unusable, noun);
    const held = share === undefined ? undefined : holdOut(records.counts, set, share);
    const chosen = recordsOf(records, held, split);
    checkHasSamples(records, set, chosen.ids.length, share, noun);
    const field: Field = { ...medium.fieldOf(format), medium: format };
    const { labels } = set;
    const samples: Dataset = {
      source: `${noun}s in ${set.directory}${labels === undefined ? '' : ` (${labels.classes.length} classes: ${shortList(labels.classes)})`}`,
      count: chosen.ids.length,
      fields: [field],
      decisions: [
        ...onFormat(spec, medium),
        ...describeUnusable(spec.unusable, noun),
        onCutting(records, set, held, noun),
      ],
      notes: set.notes,
      hasTestSplit: held === undefined || sum(held.counts) > 0,
      isResident: records.file.isResident,
      stamp: `${records.file.stamp} ${split} ${share}`,
      nameOf: (id) => set.prefix + set.files[chosen.sources[id]!]!.name,
      computeSha256: () =>
        sha256(`${sha256Of([records.file])} ${sha256(new Uint8Array(chosen.ids.buffer))}`),
      read: createRecordReader(records, chosen.ids, field, decoding),
      close: () => records.file.close(),
    };
    const numbers = labels && Array.from(chosen.sources, (source) => labels.numbers[source]!);
    // The hash of records does not cover the names of their folders.
    return withLabels(samples, {
      ...set,
      labels: labels && { classes: labels.classes, numbers: numbers!, areFolders: false },
    });
  } catch (error) {
    records.file.close();
    throw error;
  }
}

/** `recordIds`: the record of each sample. */
function createRecordReader(
  { file }: Records,
  recordIds: Uint32Array,
  field: Field,
  { reader, format }: Decoding,
): Dataset['read'] {
  return (name, ids, out, random) => {
    checkedField({ fields: [field], count: recordIds.length }, name, ids, out);
    const bytes = fieldBytes(field);
    const stored = ids.map((id) => recordIds[id]!);
    if (reader.toField === undefined) return readRows(file, 0, bytes, stored, out);
    const record = new Uint8Array(reader.recordBytes?.(format) ?? bytes);
    stored.forEach((id, row) => {
      file.read(id * record.length, record);
      reader.toField!(record, format, out.subarray(row * bytes, (row + 1) * bytes), random?.[row]);
    });
  };
}

/** Decodes a split. The sources that the spec leaves out have no records. */
async function openUsable(
  { unusable }: MediaSpec,
  sets: SampleSets,
  split: Split,
  decoding: Decoding,
): Promise<{ readonly set: SampleSet; readonly records: Records }> {
  const all = sets[split]!;
  const records = await openRecords(all, decoding);
  const leftOut = namesOfUnusable(unusable);
  // A file that has been repaired since stays out. Otherwise the records in the cache still fit.
  if (
    all.files.every(({ name }, at) => !leftOut.has(all.prefix + name) || records.counts[at] === 0)
  )
    return { set: all, records };
  records.file.close();
  const set = withoutFiles(sets, (_, name) => leftOut.has(name))[split]!;
  return { set, records: await openRecords(set, decoding) };
}

function onFormat({ formatSummary: summary }: MediaSpec, { settings }: Medium): Decision[] {
  const names = Object.keys(settings);
  const option = names.length === 0 ? undefined : `--set ${names.join(', ')}`;
  return summary === undefined ? [] : [{ topic: formatTopic, summary, option }];
}

const sum = (numbers: readonly number[]): number => numbers.reduce((all, each) => all + each, 0);

/** The records of a split, each with the number of its source. */
function recordsOf(
  { counts }: Records,
  held: HeldOut | undefined,
  split: Split,
): Record<'ids' | 'sources', Uint32Array> {
  const ids: number[] = [];
  const sources: number[] = [];
  let first = 0;
  counts.forEach((count, source) => {
    const cut = count - (held?.counts[source] ?? 0);
    const [from, to] = held !== undefined && split === 'test' ? [cut, count] : [0, cut];
    for (let id = first + from; id < first + to; id += 1) {
      ids.push(id);
      sources.push(source);
    }
    first += count;
  });
  return { ids: Uint32Array.from(ids), sources: Uint32Array.from(sources) };
}

/** Throws `data-invalid` if `count`, the number of a split's samples, is 0. */
function checkHasSamples(
  records: Records,
  set: SampleSet,
  count: number,
  share: number | undefined,
  noun: string,
): void {
  if (count > 0) return;
  const all = sum(records.counts);
  const none = `No ${noun} in ${set.directory} gives a sample.`;
  refuseData(
    all === 0
      ? [none, ...remarksOf(records, set), 'Give --data other files.'].join(' ')
      : `${set.directory} has ${counted(all, 'sample')}, too few to hold out ${share} of them. Add ${noun}s, or give another --hold-out.`,
  );
}

/** Says what is held out, as the end of a sentence about all samples. */
function describeHeldOut({ counts, areWhole }: HeldOut, noun: string): string {
  if (sum(counts) === 0) return `too few to hold any out: add ${noun}s to evaluate the model`;
  const which = areWhole
    ? `those of ${counted(counts.filter(Boolean).length, noun)}`
    : `the end of each ${noun}`;
  return `of which ${counted(sum(counts), 'is', 'are')} held out: ${which}`;
}

/** Says what the sources became. */
function onCutting(
  records: Records,
  set: SampleSet,
  held: HeldOut | undefined,
  noun: string,
): Decision {
  const all = counted(sum(records.counts), 'sample');
  const samples = held === undefined ? all : `${all}, ${describeHeldOut(held, noun)}`;
  const read = set.files.length - records.damaged.length;
  const summary = [`Read: ${counted(read, noun)} as ${samples}.`, ...remarksOf(records, set)];
  return {
    topic: 'samples',
    summary: summary.join(' '),
    details: emptyOf(records, set),
    isWarning: 2 * records.counts.filter(Boolean).length < read,
  };
}

const emptyOf = ({ empty }: Records, { files, prefix }: SampleSet): string[] =>
  empty.map(([number, problem]) => `${prefix}${files[number]!.name} (${problem})`);

function remarksOf(records: Records, set: SampleSet): string[] {
  const { files, prefix } = set;
  const remarks = Object.entries(records.remarks).map(([predicate, numbers]) => {
    const names = nameFirst(
      numbers.map((number) => prefix + files[number]!.name),
      2,
    );
    return numbers.length === files.length ? `All ${predicate}.` : `Some ${predicate}: ${names}.`;
  });
  const empty = emptyOf(records, set);
  return empty.length === 0 ? remarks : [`Without samples: ${nameFirst(empty, 2)}.`, ...remarks];
}
