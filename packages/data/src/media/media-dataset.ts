/**
 * Files of music, sound or video as a data set: of their medium's field, and of `label` if they
 * have classes.
 */
import { nameFirst, sha256 } from '@lockstep/shared';
import { readRows, sha256Of } from '../common/data-file.ts';
import type { DataRequest } from '../common/data-request.ts';
import { type Dataset, type Field, fieldBytes, type Split } from '../common/dataset.ts';
import { checkedField } from '../common/file-dataset.ts';
import { refuseData, shortList } from '../common/refuse-data.ts';
import type { Decision } from '../common/understanding.ts';
import { decideOnUnusable, storedUnusable } from '../common/unusable-files.ts';
import { counted } from '../common/wording.ts';
import { withLabels } from '../images/label-field.ts';
import { type SampleSet, type SampleSets, withoutFiles } from '../layouts/sample-set.ts';
import type { FoundMedia } from './find-media.ts';
import { holdOut, usualHoldOut } from './held-out.ts';
import { type Medium, type MediumReader, UnusableSource } from './medium.ts';
import { mediumNamed, mediumOf } from './recipe-medium.ts';
import { type Decoding, openRecords, type Records } from './records.ts';

/**
 * Opens a split. A recipe has the format in its field; for a recipe function that has yet to be
 * called, one is chosen.
 */
export async function openMedia(
  found: FoundMedia,
  request: DataRequest,
  opening: Pick<Decoding, 'recompute' | 'say'>,
): Promise<Dataset> {
  const medium = mediumNamed(found.kind);
  const noun = medium.nouns.source;
  if (request.isPrivate === true)
    refuseData(
      `--epsilon protects single samples, and one ${noun} of ${request.path} is cut into many. Train without --epsilon.`,
    );
  const reader = await medium.loadReader();
  const { format, decisions } = await formatOf(medium, reader, found.train, request);
  const share = request.holdOut ?? (found.test === undefined ? usualHoldOut : undefined);
  const own = share === undefined ? request.split : 'train';
  const decoding = { reader, format, noun, ...opening };
  const { set, records, onUnusable } = await openUsable(found, own, request, decoding);
  try {
    const chosen = recordsOf(records, set, share, request, noun);
    const field: Field = { ...medium.fieldOf(format), medium: format };
    const { labels } = set;
    const samples: Dataset = {
      source: `${noun}s in ${set.directory}${labels === undefined ? '' : ` (${labels.classes.length} classes: ${shortList(labels.classes)})`}`,
      count: chosen.ids.length,
      fields: [field],
      decisions: [...decisions, ...onUnusable, onCutting(records, set, chosen.summary, noun)],
      notes: set.notes,
      hasTestSplit: share === undefined || chosen.heldOut > 0,
      isResident: records.file.isResident,
      stamp: `${records.file.stamp} ${request.split} ${share}`,
      nameOf: (id) => set.prefix + set.files[chosen.sources[id]!]!.name,
      computeSha256: () =>
        sha256(`${sha256Of([records.file])} ${sha256(new Uint8Array(chosen.ids.buffer))}`),
      read(name, ids, out, random) {
        checkedField({ fields: [field], count: chosen.ids.length }, name, ids, out);
        const bytes = fieldBytes(field);
        const stored = ids.map((id) => chosen.ids[id]!);
        if (reader.toField === undefined) return readRows(records.file, 0, bytes, stored, out);
        const record = new Uint8Array(reader.recordBytes?.(format) ?? bytes);
        stored.forEach((id, row) => {
          records.file.read(id * record.length, record);
          reader.toField!(
            record,
            format,
            out.subarray(row * bytes, (row + 1) * bytes),
            random?.[row],
          );
        });
      },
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

/**
 * Decodes the split `own`, and decides about the sources that cannot be used. A new run decodes the
 * other split too, so that one decision covers both.
 */
async function openUsable(found: SampleSets, own: Split, request: DataRequest, decoding: Decoding) {
  const splits = request.understood === undefined ? (['train', 'test'] as const) : [own];
  const problems = new Map<string, string>();
  const open = async (set: SampleSet): Promise<Records> => {
    const records = await openRecords(set, decoding);
    for (const [number, problem] of records.damaged) problems.set(set.files[number]!.path, problem);
    return records;
  };
  const sets = splits.flatMap((split) => found[split] ?? []);
  let set = found[own]!;
  for (const other of sets) if (other !== set) (await open(other)).file.close();
  let records = await open(set);
  const stored = storedUnusable(request.understood);
  // A file that has been repaired since stays out. Otherwise the records in the cache still fit.
  if (set.files.some(({ name }, at) => stored.has(set.prefix + name) && records.counts[at]! > 0)) {
    records.file.close();
    set = withoutFiles(found, (_, name) => stored.has(name))[own]!;
    records = await open(set);
  }
  try {
    return { set, records, onUnusable: decideOnUnusable(problems, sets, decoding.noun, request) };
  } catch (error) {
    records.file.close();
    throw error;
  }
}

async function formatOf(
  medium: Medium,
  reader: MediumReader,
  { files, directory }: SampleSet,
  { recipe, medium: needed }: DataRequest,
) {
  const known = (recipe && mediumOf(recipe)?.format) ?? needed?.format;
  if (known !== undefined) return { format: known, decisions: [] };
  const settings = Object.entries(medium.settings).map(
    ([name, usual]) => [name, needed?.settings?.[name] ?? usual] as const,
  );
  const { format, summary } = await reader
    .chooseFormat(files, Object.fromEntries(settings))
    .catch((error: unknown) => {
      throw error instanceof UnusableSource
        ? refuseData(`${directory} cannot be used: ${error.message}.`, error)
        : error;
    });
  const option =
    settings.length === 0 ? undefined : `--set ${settings.map(([name]) => name).join(', ')}`;
  return { format, decisions: [{ topic: formatTopic, summary, option }] };
}

/** The topic of the decision on a format. Only the data set that chooses one has it. */
export const formatTopic = 'format';

/**
 * The records of the request's split, each with the number of its source. `share`: what is held out
 * of them.
 */
function recordsOf(
  records: Records,
  set: SampleSet,
  share: number | undefined,
  { split, understood }: DataRequest,
  noun: string,
) {
  const { counts } = records;
  const held = share === undefined ? undefined : holdOut(counts, set, share, understood);
  const ids = [] as number[];
  const sources = [] as number[];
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
  if (first === 0)
    refuseData(
      [
        `No ${noun} in ${set.directory} gives a sample.`,
        ...remarksOf(records, set),
        'Give --data others.',
      ].join(' '),
    );
  if (ids.length === 0)
    refuseData(
      `${set.directory} has ${counted(first, 'sample')}, too few to hold out ${share} of them. Add ${noun}s, or give another --hold-out.`,
    );
  const heldOut = held?.counts.reduce((sum, count) => sum + count, 0) ?? 0;
  const which =
    held?.areWhole === true
      ? `those of ${counted(held.counts.filter(Boolean).length, noun)}`
      : `the end of each ${noun}`;
  const isTooFew = held !== undefined && heldOut === 0;
  const rest = isTooFew
    ? `, too few to hold any out: add ${noun}s to evaluate the model`
    : `, of which ${counted(heldOut, 'is', 'are')} held out: ${which}`;
  const summary = `${counted(first, 'sample')}${held === undefined ? '' : rest}`;
  return { ids: Uint32Array.from(ids), sources: Uint32Array.from(sources), heldOut, summary };
}

/** Says what the sources became. */
function onCutting(records: Records, set: SampleSet, samples: string, noun: string): Decision {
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
