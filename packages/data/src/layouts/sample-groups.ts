/** Reads the group of each file: from its folders, the start of its name, or a column. */
import { baseOf, grouped, type ListedFile, withoutEnding } from '../common/file-list.ts';
import { decisionOnGroups, noGroups } from '../common/groups.ts';
import { refuseData } from '../common/refuse-data.ts';
import type { Decision } from '../common/understanding.ts';
import { valuesIn } from './annotations.ts';
import { columnsNamed, describeColumns } from './columns.ts';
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

export function onGroups(grouping: Grouping | undefined, samples: readonly ListedFile[]): Decision {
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
export function groupingOf(split: Samples, groupBy: string): Grouping | undefined {
  if (groupBy === noGroups) return undefined;
  const [, source, parts] = /^(folder|name)(?::([1-9]\d*))?$/.exec(groupBy) ?? [];
  if (source === 'folder') return byFolders(split, parts === undefined ? undefined : Number(parts));
  if (source === 'name') return byNames(split, Number(parts ?? 1));
  if (split.annotations.length === 0)
    refuseData(
      `--group-by ${groupBy}: there is no annotation table that lists the samples' file names. Give --group-by folder, name or none.`,
    );
  return byColumn(split, groupBy);
}

const first = (count: number, noun: string): string =>
  count === 1 ? `first ${noun}` : `first ${count} ${noun}s`;

export const byFolders = (
  { samples, foldersOf }: Samples,
  depth: number | undefined,
): Grouping => ({
  groupBy: depth === undefined ? 'folder' : `folder:${depth}`,
  shared: depth === undefined ? 'folder' : `${first(depth, 'folder')} of their paths`,
  keys: samples.map((file) => foldersOf(file).slice(0, depth).join('/')),
  tables: [],
});

export const stemOf = ({ name }: ListedFile): string => withoutEnding(baseOf(name));
const partsOf = (file: ListedFile): string[] =>
  stemOf(file)
    .normalize('NFC')
    .split(/[ ._-]+/);

export const byNames = ({ samples }: Samples, count: number): Grouping => ({
  groupBy: `name:${count}`,
  shared: `${first(count, 'part')} of their names`,
  keys: samples.map((file) => partsOf(file).slice(0, count).join('_')),
  tables: [],
});

export function byColumn({ samples, annotations }: Samples, groupBy: string): Grouping {
  const source = columnsNamed(annotations, '--group-by', groupBy, []);
  const values = valuesIn(annotations, source);
  return {
    groupBy,
    shared: `value in ${describeColumns(source)}`,
    keys: samples.map((file) => values.get(file)?.[0] ?? file.name),
    tables: source.tables,
  };
}
