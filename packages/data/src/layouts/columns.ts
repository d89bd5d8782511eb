/** Chooses columns of annotations: by an option, or by their names. */
import { nameFirst } from '@lockstep/shared';
import { baseOf, grouped, matching } from '../common/file-list.ts';
import { refuseData, shortList } from '../common/refuse-data.ts';
import { shownName } from '../common/wording.ts';
import type { Columns } from '../specs/layouts.ts';
import { type Annotation, lettersOf, oneHotColumn } from './annotations.ts';

/**
 * All columns, those of one name together: `caption_0` and `caption_1`, in the tables of all
 * splits. Tables come before sidecars.
 */
export function allColumns(
  annotations: readonly Annotation[],
): (Columns & { readonly letters: string; readonly isSidecars: boolean })[] {
  const pairs = annotations.flatMap((annotation) =>
    annotation.columns.map((column) => ({ annotation, column })),
  );
  const keyOf = ({ annotation, column }: (typeof pairs)[number]): string =>
    `${annotation.isSidecars ? annotation.name : ''}:${/^(caption|sentence|text)/i.test(column) ? lettersOf(column) : column.toLowerCase()}`;
  const all = [...grouped(pairs, keyOf).values()].map((group) => ({
    tables: [...new Set(group.map(({ annotation }) => annotation.name))],
    columns: [...new Set(group.map(({ column }) => column))],
    letters: lettersOf(group[0]!.column),
    isSidecars: group[0]!.annotation.isSidecars,
  }));
  return all.toSorted((one, other) => Number(one.isSidecars) - Number(other.isSidecars));
}

/** The columns with these names, in the order of the names. */
export const columnsCalled = (
  annotations: readonly Annotation[],
  names: readonly string[],
): Columns[] =>
  allColumns(annotations)
    .filter(({ letters }) => names.includes(letters))
    .toSorted(
      (one, other) =>
        Number(one.isSidecars) - Number(other.isSidecars) ||
        names.indexOf(one.letters) - names.indexOf(other.letters),
    )
    .map(({ tables, columns }) => ({ tables, columns }));

/**
 * Finds what an option names: `COLUMN`, `FILE:COLUMN`, or a `FILE` with one column, or one of the
 * `defaultNames` names. Throws `data-invalid`.
 */
export function columnsNamed(
  annotations: readonly Annotation[],
  flag: string,
  value: string,
  defaultNames: readonly string[],
): Columns {
  const colon = value.lastIndexOf(':');
  // With `train.csv` come the tables of the other splits.
  const familyOf = ({ name }: Annotation): string =>
    name.replaceAll(/train(ing|val)?|test(ing)?|val(id(ation)?)?/gi, '*');
  const inFiles = (pattern: string): Annotation[] => {
    const families = new Set(
      annotations.filter(({ name }) => matching(pattern)(name)).map(familyOf),
    );
    return annotations.filter((each) => families.has(familyOf(each)));
  };
  const [among, column] =
    colon < 0 ? [annotations, value] : [inFiles(value.slice(0, colon)), value.slice(colon + 1)];
  const called = allColumns(among).find(({ columns }) =>
    columns.some((each) => each.toLowerCase() === column.toLowerCase()),
  );
  const ofFile = allColumns(inFiles(value));
  const found =
    called ?? (ofFile.length === 1 ? ofFile[0] : columnsCalled(inFiles(value), defaultNames)[0]);
  if (found !== undefined) return { tables: found.tables, columns: found.columns };
  const there = annotations.map(
    ({ name, columns }) => `${shownName(name)} (${shortList(columns)})`,
  );
  return refuseData(
    `${flag} ${value}: ${there.length === 0 ? 'there is no annotation file (such as a CSV table) that lists the files of the samples' : `there is no such column. The samples are described by ${nameFirst(there, 5)}. Give ${flag} FILE:COLUMN`}.`,
  );
}

/** Names columns in a sentence: "the column 'breed' of labels.csv". */
export function describeColumns({ tables, columns }: Columns): string {
  if (/\*\.(?!json)/.test(tables[0]!)) return `the files ${tables[0]}`;
  const names = tables.map(shownName);
  const shown =
    names.length > 3 && new Set(names.map(baseOf)).size === 1
      ? `${names.length} files ${baseOf(names[0]!)}`
      : nameFirst(names);
  if (columns[0] === oneHotColumn) return `the one-hot columns of ${shown}`;
  return `the column${columns.length === 1 ? '' : 's'} ${nameFirst(columns.map((column) => `'${column}'`))} of ${shown}`;
}
