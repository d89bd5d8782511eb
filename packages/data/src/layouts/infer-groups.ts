/**
 * Guesses which files are a group, and so are held out together: the slices of a recording, the
 * versions of a song, the images of a patient.
 */
import { grouped } from '../common/file-list.ts';
import { fewestGuessedGroups } from '../common/groups.ts';
import { allColumns } from './columns.ts';
import { areShards } from './infer-labels.ts';
import { type LabelMap, labelsOf } from './labels.ts';
import { byColumn, byFolders, byNames, type Grouping, stemOf } from './sample-groups.ts';
import type { Samples } from './splits.ts';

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

/** Tries columns, folders and the starts of names. Of each, the largest groups come first. */
export function guessGroups(split: Samples, labels: LabelMap): Grouping | undefined {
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
