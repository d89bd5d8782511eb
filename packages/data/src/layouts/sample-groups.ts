/**
 * Decides which files are a group, and so are held out together: the slices of a recording, the
 * versions of a song, the images of a patient.
 */
import type { DataChoices } from '../common/data-request.ts';
import { baseOf, grouped, type ListedFile, withoutEnding } from '../common/file-list.ts';
import { decisionOnGroups, fewestGuessedGroups, groupByOf, noGroups } from '../common/groups.ts';
import { refuseData } from '../common/refuse-data.ts';
import type { Decision } from '../common/understanding.ts';
import { valuesIn } from './annotations.ts';
import { allColumns, columnsNamed, describeColumns } from './columns.ts';
import { areShards, type LabelMap, labelsOf } from './labels.ts';
import type { Samples } from './splits.ts';

export interface Grouping {
  /** The value of `--group-by` that gives these groups. */
  readonly groupBy: string;
  /** The property that the samples of a group share, in words. */
  readonly shared: string;
  /** The key of each sample's group. It depends on that sample alone. */
  readonly keys: readonly string[];
  /** The annotations that give the groups. */
  readonly tables: readonly string[];
}

/** Matches the letters of columns that name groups, the best first. */
const groupColumns = [
  /^(group|fold)(id)?$/,
  /^(patient|subject|person|participant|speaker|client|user)(id|name)?$/,
  /^(lesion|session|song|recording|source|src)(id|file)?$/,
];

/** The fewest groups that are held out where names or a column leave no doubt about them. */
const fewestGroups = 3;
/** The most folders, or parts of a name, that are tried as a group's key. */
const mostParts = 6;

/**
 * The groups of the training samples: as the run has stored them, as `--group-by` says, or guessed.
 * A private run makes no guess, since one sample could tip it. Throws `data-invalid`.
 */
export function groupingOf(
  split: Samples,
  labels: LabelMap,
  choices: DataChoices,
): Grouping | undefined {
  const groupBy = groupByOf(choices);
  if (groupBy !== undefined) return groupBy === noGroups ? undefined : named(split, groupBy);
  const mayGuess = choices.understood === undefined && choices.isPrivate !== true;
  return mayGuess ? guessGroups(split, labels) : undefined;
}

export function onGroups(grouping: Grouping | undefined, { samples }: Samples): Decision {
  if (grouping === undefined) return decisionOnGroups(noGroups, 'Groups: none.');
  const { groupBy, shared, keys } = grouping;
  const groups = [...grouped(samples.keys(), (index) => keys[index]).values()];
  const [one, other] = groups.find(({ length }) => length > 1) ?? [];
  const example =
    other === undefined ? '' : `, such as ${samples[one!]!.name} and ${samples[other]!.name}`;
  return decisionOnGroups(
    groupBy,
    `Groups: ${groups.length.toLocaleString('en')}. Files with the same ${shared} are held out together${example}.`,
  );
}

/** Reads `--group-by`: `folder`, `name`, either with a number of parts, or `[FILE:]COLUMN`. */
function named(split: Samples, groupBy: string): Grouping {
  const [, source, parts] = /^(folder|name)(?::([1-9]\d*))?$/.exec(groupBy) ?? [];
  if (source === 'folder') return byFolders(split, parts === undefined ? undefined : Number(parts));
  if (source === 'name') return byNames(split, Number(parts ?? 1));
  if (split.annotations.length === 0)
    refuseData(
      `--group-by ${groupBy}: no table beside the samples names them. Give --group-by folder, name or none.`,
    );
  return byColumn(split, groupBy);
}

const first = (count: number, noun: string): string =>
  count === 1 ? `first ${noun}` : `first ${count} ${noun}s`;

const byFolders = ({ samples, foldersOf }: Samples, depth: number | undefined): Grouping => ({
  groupBy: depth === undefined ? 'folder' : `folder:${depth}`,
  shared: depth === undefined ? 'folder' : `${first(depth, 'folder')} of their paths`,
  keys: samples.map((file) => foldersOf(file).slice(0, depth).join('/')),
  tables: [],
});

const stemOf = ({ name }: ListedFile): string => withoutEnding(baseOf(name));
const partsOf = (file: ListedFile): string[] =>
  stemOf(file)
    .normalize('NFC')
    .split(/[ ._-]+/);

const byNames = ({ samples }: Samples, count: number): Grouping => ({
  groupBy: `name:${count}`,
  shared: `${first(count, 'part')} of their names`,
  keys: samples.map((file) => partsOf(file).slice(0, count).join('_')),
  tables: [],
});

function byColumn({ samples, annotations }: Samples, groupBy: string): Grouping {
  const source = columnsNamed(annotations, '--group-by', groupBy, []);
  const values = valuesIn(annotations, source);
  return {
    groupBy,
    shared: `value in ${describeColumns(source)}`,
    keys: samples.map((file) => values.get(file)?.[0] ?? file.name),
    tables: source.tables,
  };
}

/** Tries columns, folders and the starts of names. Of each, the largest groups come first. */
function guessGroups(split: Samples, labels: LabelMap): Grouping | undefined {
  const { samples, annotations } = split;
  const classes = samples.map((file) => labels.get(file));
  const countOf = ({ keys }: Grouping): number => new Set(keys).size;
  const isSplittable = (grouping: Grouping): boolean => canBeHeldOut(grouping.keys, classes);
  const column = groupColumns
    .flatMap((pattern) => allColumns(annotations).filter(({ letters }) => pattern.test(letters)))
    .map(({ columns: [name] }) => byColumn(split, name!))
    .find(isSplittable);
  if (column !== undefined) return column;

  const depths = Array.from({ length: mostParts }, (_, index) => index + 1);
  const stems = new Set(samples.map(stemOf)).size;
  // Folders whose files have the same names, such as `vocals.wav`, hold the parts of one thing.
  const areParts = 2 * stems <= samples.length && samples.every((file) => !/\d/.test(stemOf(file)));
  const folder = (): Grouping | undefined =>
    depths
      .map((depth) => byFolders(split, depth))
      .filter(isSplittable)
      .find((each) => countOf(each) >= fewestGuessedGroups || areParts);
  const name = (): Grouping | undefined => {
    const all = depths
      .map((count) => byNames(split, count))
      .filter((each) => countOf(each) <= 0.95 * stems && isSplittable(each));
    const areSlices =
      2 * samples.filter((file) => slice.test(stemOf(file))).length > samples.length;
    const areIds = ({ keys }: Grouping): boolean => keys.every((key) => /\d/.test(key));
    return (
      all.find((each) => countOf(each) >= fewestGuessedGroups) ??
      all.findLast((each) => areSlices || areIds(each))
    );
  };
  // Shards cut through groups.
  return areShards(labelsOf(split, 'folders')) ? (name() ?? folder()) : (folder() ?? name());
}

/** Matches the end of a name that numbers the pieces or versions of something. */
const slice = /[ ._-](part|slice|seg(ment)?|chunk|clip|crop|patch|take|v(ersion)?)[ ._-]?\d+$/i;

/**
 * Whether keys make groups of which a share can be held out: none has most of the samples, and more
 * samples are in groups within classes than in classes that are a single group.
 */
function canBeHeldOut(keys: readonly string[], classes: readonly unknown[]): boolean {
  const groups = grouped(keys, (key) => key);
  const keysByClass = [...grouped(keys.keys(), (index) => classes[index]).values()].map((members) =>
    members.map((index) => keys[index]!),
  );
  const divided = keysByClass.filter((own) => new Set(own).size > 1).flat();
  const related = divided.filter((key) => groups.get(key)!.length > 1);
  return (
    groups.size >= fewestGroups &&
    [...groups.values()].every(({ length }) => 2 * length <= keys.length) &&
    related.length > keys.length - divided.length
  );
}
