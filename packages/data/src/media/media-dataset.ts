/**
 * Files of music, sound or video as a data set: of their medium's field, and of `label` if they
 * have classes.
 */
import { nameFirst, sha256 } from '@lockstep/shared';
import { readRows, sha256Of } from '../common/data-file.ts';
import type { DataRequest } from '../common/data-request.ts';
import { type Dataset, type Field, fieldBytes } from '../common/dataset.ts';
import { checkedField } from '../common/file-dataset.ts';
import { refuseData, shortList } from '../common/refuse-data.ts';
import type { Decision } from '../common/understanding.ts';
import { counted } from '../common/wording.ts';
import { withLabels } from '../images/label-field.ts';
import type { SampleSet } from '../layouts/sample-set.ts';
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
  const set = share === undefined ? found[request.split]! : found.train;
  const records = await openRecords(set, { reader, format, noun, ...opening });
  try {
    const chosen = recordsOf(records, set, share, request, noun);
    const field: Field = { ...medium.fieldOf(format), medium: format };
    const { labels } = set;
    const samples: Dataset = {
      source: `${noun}s in ${set.directory}${labels === undefined ? '' : ` (${labels.classes.length} classes: ${shortList(labels.classes)})`}`,
      count: chosen.ids.length,
      fields: [field],
      decisions: [...decisions, onCutting(records, set, chosen.summary, noun)],
      notes: set.notes,
      hasTestSplit: share === undefined || chosen.heldOut > 0,
      isResident: records.file.isResident,
      stamp: `${records.file.stamp} ${request.split} ${share}`,
      nameOf: (id) => set.prefix + set.files[chosen.sources[id]!]!.name,
      computeSha256: () =>
        sha256(`${sha256Of([records.file])} ${sha256(new Uint8Array(chosen.ids.buffer))}`),
      read(name, ids, out, random) {
        checkedField({ fields: [field], count: chosen.ids.length }, name, ids, out);
        const [bytes, stored] = [fieldBytes(field), ids.map((id) => chosen.ids[id]!)];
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
  { split }: DataRequest,
  noun: string,
) {
  const { counts } = records;
  const held = share === undefined ? undefined : holdOut(counts, set.labels?.numbers, share);
  const [ids, sources] = [[] as number[], [] as number[]];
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
  const summary = `${counted(first, 'sample')}${heldOut === 0 ? '' : `, of which ${heldOut.toLocaleString('en')} are held out: ${which}`}`;
  return { ids: Uint32Array.from(ids), sources: Uint32Array.from(sources), heldOut, summary };
}

/** Says what the sources became. */
function onCutting(records: Records, set: SampleSet, samples: string, noun: string): Decision {
  const summary = [
    `Read: ${counted(set.files.length, noun)} as ${samples}.`,
    ...remarksOf(records, set),
  ].join(' ');
  return {
    topic: 'samples',
    summary,
    isWarning: 2 * records.counts.filter(Boolean).length < set.files.length,
  };
}

function remarksOf({ remarks }: Records, { files, prefix }: SampleSet): string[] {
  return Object.entries(remarks).map(([predicate, numbers]) => {
    const names = nameFirst(
      numbers.map((number) => prefix + files[number]!.name),
      2,
    );
    return numbers.length === files.length ? `All ${predicate}.` : `Some ${predicate}: ${names}.`;
  });
}
