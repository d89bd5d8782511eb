/**
 * Options that change an opened data set: other names for its fields (`--fields`), and a held-out
 * share of its samples (`--hold-out`, `--validation`).
 */
import { permutation, sha256, streams, validationName } from '@lockstep/shared';
import { type Dataset, distinguished, type Field, fieldBytes, type Split } from './dataset.ts';
import { checkedField } from './file-dataset.ts';
import { grouped } from './file-list.ts';
import { decisionOnGroups, groupsTopic, heldOutGroups } from './groups.ts';
import { expectedTrainingCount, hashOfContent, heldOutByContent } from './private-reading.ts';
import { readField } from './reading.ts';
import { refuseData } from './refuse-data.ts';
import { named } from './samples.ts';
import type { Decision } from './understanding.ts';

/**
 * Renames fields: `image=x` reads the field x as `image`. They come first, since recipes read the
 * first images as `real`. An array of strings can only become `label`.
 */
export function withNames(dataset: Dataset, renames: string): Dataset {
  const { source, fields, unusable = [], stringArrays = [] } = dataset;
  const stored = new Map<string, string>();
  const ofStrings = new Map<string, string>();
  const renamed = renames.split(',').flatMap((pair): Field | [] => {
    const [name, from] = pair.split('=') as [string, string];
    const field = named(from, fields);
    const strings = field === undefined && name === 'label' ? named(from, stringArrays) : undefined;
    if (strings !== undefined) {
      stored.set(name, strings.name);
      ofStrings.set(strings.name, name);
      return [];
    }
    if (field === undefined) {
      const there = fields.map((each) => each.name).join(', ');
      const reason = unusable.find((each) => each.name === from)?.reason;
      refuseData(reason ?? `--fields: ${source} has no field '${from}', but ${there}.`);
    }
    stored.set(name, field.name);
    return {
      ...field,
      name,
      ...(field.isTarget && { storedName: field.storedName ?? field.name }),
    };
  });
  const others = fields.filter(
    ({ name }) => !stored.has(name) && ![...stored.values()].includes(name),
  );
  const renameStrings = <Named extends { readonly name: string }>(all: readonly Named[]): Named[] =>
    all
      .filter(({ name }) => ofStrings.has(name) || !stored.has(name))
      .map((each) => ({ ...each, name: ofStrings.get(each.name) ?? each.name }));
  return {
    ...distinguished(dataset, `with ${renames}`),
    fields: [...renamed, ...others],
    decisions: [...(dataset.decisions ?? []), ...warnOfEqualImages(renamed, stored)],
    // `--fields` says which array holds the images, so it is none of the damaged ones.
    unusable: renameStrings(unusable).map((each) => ({ ...each, mayBeImages: false })),
    stringArrays: renameStrings(stringArrays),
    read: (name, ids, out, random) => dataset.read(stored.get(name) ?? name, ids, out, random),
  };
}

/** Warns if `--fields` makes two fields of images equal. `stored`: the source of each field. */
function warnOfEqualImages(
  fields: readonly Field[],
  stored: ReadonlyMap<string, string>,
): Decision[] {
  const images = fields.filter(({ dtype, shape }) => dtype === 'uint8' && shape.length > 1);
  return [...grouped(images, ({ name }) => stored.get(name))]
    .filter(([, equal]) => equal.length > 1)
    .slice(0, 1)
    .map(([from, equal]) => ({
      topic: 'equal fields',
      isWarning: true,
      summary: `--fields reads '${from}' as ${equal.map(({ name }) => name).join(' and ')}, so these are the same image in every sample. For an input and its target, name two folders or arrays. For two views of one image, set augment.isIndependent in the recipe.`,
    }));
}

/**
 * Splits the training samples: `share` of them, chosen independently of the run's seed, are the
 * test split, and the others the training split. `isByContent`: each sample's split follows from
 * that sample alone, as privacy needs it, so the share is only met on average. The data set's
 * `groups` stay whole, and a time series gives its latest samples.
 */
export function withHeldOut(
  dataset: Dataset,
  share: number,
  split: Split,
  isByContent = false,
): Dataset {
  const splits = splitsOf(dataset, share, isByContent);
  const heldOut = splits.test.length;
  if (heldOut === 0 || heldOut === dataset.count)
    refuseData(
      `--hold-out ${share} of ${dataset.count} samples leaves one split empty. Choose another share${dataset.groups === undefined ? '' : ', or --group-by none'}.`,
    );
  const isChosen = (dataset.groups ?? dataset.times) !== undefined;
  return {
    ...distinguished(
      selectSamples(dataset, splits[split]),
      heldOutVariant(share) + (isChosen ? ` in groups ${sha256(splits.test.join())}` : ''),
    ),
    source: `${dataset.source}, ${split === 'test' ? 'the' : 'without the'} ${heldOut} samples that are held out`,
    ...(isByContent &&
      split === 'train' && {
        expectedCount: expectedTrainingCount(dataset.expectedCount ?? dataset.count, share),
      }),
  };
}

/**
 * Sets aside `share` of a training split, as `withHeldOut` does, and returns the rest or, with
 * `readsValidation`, that share. Throws `data-invalid` if one of them is empty.
 */
export function withValidation(dataset: Dataset, share: number, readsValidation = false): Dataset {
  const { groups, times, count, source, decisions = [] } = dataset;
  const { train, test: validation } = validationSplitsOf(dataset, share);
  if (validation.length === 0 || train.length === 0)
    refuseData(
      `--validation ${share} of ${count} samples${groups === undefined ? '' : ' in their groups'} leaves one split empty. Choose another share, or train on all with --validation 0.`,
    );
  const which = times ? 'the latest' : groups ? 'in whole groups' : 'drawn at random';
  const summary = `${validation.length} of the ${count} training samples, ${which}, are set aside to choose the best model. --validation 0 trains on all.`;
  const part = readsValidation ? validationName : `without ${validationName}`;
  return {
    ...distinguished(
      selectSamples(dataset, readsValidation ? validation : train),
      `${part} ${sha256(validation.join())}`,
    ),
    source: readsValidation ? `the validation split of ${source}` : source,
    decisions: [...decisions, { topic: validationName, summary }],
  };
}

/** Whether groups and dates let `share` of the samples be set aside, and leave most for training. */
export function canSetAside(dataset: Dataset, share: number): boolean {
  const { train, test } = validationSplitsOf(dataset, share);
  return test.length > 0 && test.length <= Math.max(train.length, share * dataset.count);
}

/** A class that only the chosen groups or the latest rows have is trained on all the same. */
function validationSplitsOf(dataset: Dataset, share: number): Record<Split, Uint32Array> {
  if ((dataset.groups ?? dataset.times) === undefined)
    return splitsBy(chooseByClass(dataset, share));
  const splits = splitsOf(dataset, share, false);
  const target = findClassTarget(dataset);
  if (target === undefined) return splits;
  const learned = new Set(readField(dataset, target, splits.train));
  const classes = readField(dataset, target, splits.test);
  const isChosen = Array<boolean>(dataset.count).fill(false);
  splits.test.forEach((id, at) => (isChosen[id] = learned.has(classes[at]!)));
  return splitsBy(isChosen);
}

const findClassTarget = ({ fields }: Dataset): Field | undefined =>
  fields.find(({ isTarget, names }) => isTarget && names !== undefined);

/**
 * Draws `share` of the samples of each class of the target, rounded down: so the model learns every
 * class, and is judged on each that is not too rare.
 */
function chooseByClass(dataset: Dataset, share: number): boolean[] {
  const { count } = dataset;
  const order = permutation(0, streams.permutation, 0, count);
  const target = findClassTarget(dataset);
  const classes = target && readField(dataset, target, order);
  const seen = new Map<number, number>();
  const isChosen = Array<boolean>(count).fill(false);
  order.forEach((id, at) => {
    const label = classes?.[at] ?? 0;
    const before = seen.get(label) ?? 0;
    seen.set(label, before + 1);
    isChosen[id] = Math.floor(share * (before + 1)) > Math.floor(share * before);
  });
  // If all classes are too rare, they are drawn from together.
  return target === undefined || isChosen.includes(true)
    ? isChosen
    : chooseByClass({ ...dataset, fields: [] }, share);
}

/** What a held-out share adds to the data's SHA-256, if its samples are chosen one by one. */
export const heldOutVariant = (share: number): string => `without ${share}`;

/** Returns a data set of the samples with the ids `chosen`. */
export function selectSamples(dataset: Dataset, chosen: Uint32Array): Dataset {
  const { groups, times } = dataset;
  const pick = <Value>(all: ArrayLike<Value>): Value[] => Array.from(chosen, (id) => all[id]!);
  return {
    ...dataset,
    count: chosen.length,
    groups: groups && { keys: pick(groups.keys), classes: groups.classes && pick(groups.classes) },
    times: times && pick(times),
    ...(dataset.nameOf && { nameOf: (id) => dataset.nameOf!(chosen[id]!) }),
    ...(dataset.fileOf && { fileOf: (id) => dataset.fileOf!(chosen[id]!) }),
    read(name, ids, out, random) {
      checkedField({ fields: dataset.fields, count: chosen.length }, name, ids, out);
      const stored = ids.map((id) => chosen[id]!);
      dataset.read(name, stored, out, random);
    },
  };
}

/**
 * Groups the samples of arrays by the field that `--group-by` names, such as `subject`. A data set
 * that has groups, or no such field, stays as it is.
 */
export function withGroupsOfField(dataset: Dataset, name: string | undefined): Dataset {
  const field = dataset.fields.find((each) => each.name === name && each.shape.length <= 1);
  const isDecided = dataset.decisions?.some(({ topic }) => topic === groupsTopic) === true;
  if (field === undefined || isDecided || dataset.groups !== undefined) return dataset;
  const value = Buffer.alloc(fieldBytes(field));
  const keys = Array.from({ length: dataset.count }, (_, id) => {
    dataset.read(field.name, Uint32Array.of(id), value);
    // In a private run, the number of a class may depend on the other samples.
    return field.names?.[value.readIntLE(0, Math.min(4, value.length))] ?? value.toString('hex');
  });
  const summary = `The samples with the same '${field.name}' are a group, which is held out whole.`;
  return {
    ...dataset,
    groups: { keys },
    decisions: [...(dataset.decisions ?? []), decisionOnGroups(field.name, summary)],
  };
}

function splitsOf(
  dataset: Dataset,
  share: number,
  isIndependent: boolean,
): Record<Split, Uint32Array> {
  const { groups, times, count } = dataset;
  if (times !== undefined) return splitsBy(findLatest(times, share));
  if (groups !== undefined)
    return splitsBy(heldOutGroups(groups.keys, share, { classes: groups.classes, isIndependent }));
  if (isIndependent) {
    const hashOf = hasherOf(dataset);
    const hashes = Float64Array.from({ length: count }, (_, id) => hashOf(id));
    return splitsBy(heldOutByContent(hashes, share));
  }
  const order = permutation(0, streams.permutation, 0, count);
  const heldOut = Math.round(share * count);
  return { train: order.subarray(heldOut).toSorted(), test: order.subarray(0, heldOut).toSorted() };
}

/**
 * Whether each row is among the latest, as near to `share` of all as it gets while rows of one time
 * stay together. Both sides get at least one time.
 */
export function findLatest(times: readonly number[], share: number): boolean[] {
  const falling = times.toSorted((left, right) => right - left);
  const missOf = (count: number): number => Math.abs(count - share * times.length);
  let best: number | undefined;
  for (let count = 1; count < falling.length; count += 1)
    if (
      falling[count] !== falling[count - 1] &&
      (best === undefined || missOf(count) < missOf(best))
    )
      best = count;
  return times.map((time) => best !== undefined && time > falling[best]!);
}

function splitsBy(isHeldOut: readonly boolean[]): Record<Split, Uint32Array> {
  const ids = Uint32Array.from(isHeldOut.keys());
  return { train: ids.filter((id) => !isHeldOut[id]), test: ids.filter((id) => isHeldOut[id]) };
}

/**
 * A sample with a file of its own is known by that file's name, so that nothing has to be decoded.
 */
function hasherOf({ hashOf, nameOf, fields, read }: Dataset): (id: number) => number {
  if (hashOf !== undefined) return hashOf;
  if (nameOf !== undefined) return (id) => hashOfContent(nameOf(id));
  const parts = fields.map((field) => new Uint8Array(fieldBytes(field)));
  return (id) => {
    fields.forEach(({ name }, index) => read(name, Uint32Array.of(id), parts[index]!));
    return hashOfContent(Buffer.concat(parts));
  };
}
