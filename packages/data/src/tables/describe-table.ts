/**
 * Says how a table is read: the decisions about its target and its columns, and remarks on cells
 * that people could expect otherwise.
 */
import { commandFor, shellWord } from '@lockstep/shared';
import { grouped } from '../common/file-list.ts';
import { refuseData, shortList } from '../common/refuse-data.ts';
import type { Decision } from '../common/understanding.ts';
import { counted, present } from '../common/wording.ts';
import { quoted, type Table } from '../rows/table.ts';
import { dateFeatures } from '../rows/table-dates.ts';
import type { ColumnTableSpec, PixelTableSpec } from '../specs/tables.ts';
import type { ColumnSchema, TableSchema } from '../specs/table-schema.ts';
import type { TableColumn, TableColumns } from './table-columns.ts';
import { fieldNames, targetOf } from './table-schema.ts';

const separatorNames: Readonly<Record<string, string>> = {
  ',': 'commas',
  ';': 'semicolons',
  '\t': 'tabs',
  ' ': 'spaces',
};

export function decisionsOnLayout(table: Table): Decision[] {
  const { layout } = table.format;
  if (layout === undefined) return [];
  const { width, separator, hasNames, topLine, firstLine } = layout;
  const between =
    separator === undefined ? '' : ` with ${separatorNames[separator] ?? separator} between them`;
  const names = hasNames ? `their names in ${table.locationOf(topLine)}` : 'no names';
  const summary = `The table has ${counted(width, 'column')}${between}, ${names}, and data from ${table.locationOf(firstLine)} on.`;
  return [{ topic: 'table layout', summary, isObvious: true }];
}

export function decisionsOnPixels(
  { names }: Table,
  { furtherColumns, isLabelLast }: Pick<PixelTableSpec, 'furtherColumns' | 'isLabelLast'>,
): Decision[] {
  if (furtherColumns.length > 0) {
    const shown = furtherColumns.map((column) => `${column + 1} (${quoted(names[column]!)})`);
    const subject = furtherColumns.length === 1 ? 'column' : 'columns';
    const summary = `Left out, as neither pixels nor their label: ${subject} ${shortList(shown)}.`;
    return [{ topic: 'further columns', summary }];
  }
  const summary =
    'The label is the last column, since the first is the same in every row. A first row of names, with one called label, chooses another.';
  return isLabelLast ? [{ topic: 'pixel label', summary }] : [];
}

export function decisionOnPixelNames(
  { names }: Table,
  { label, pixels }: { readonly label: number | undefined; readonly pixels: readonly number[] },
): Decision {
  const [first, second, last] = [0, 1, -1].map((at) => quoted(names[pixels.at(at)!]!));
  const labels = label === undefined ? '' : `, and the label is ${quoted(names[label]!)}`;
  const summary = `By their names, the pixels are ${first}, ${second} and so on to ${last}${labels}.`;
  return { topic: 'pixel names', summary };
}

export function decisionsOnColumns(
  table: Table,
  { schema, doubts, totals }: ColumnTableSpec,
  { columns }: TableColumns,
): Decision[] {
  const { rivalTarget, leadingZeros, isMostLeftOut, ambiguousDates } = doubts;
  const { otherSheets = [] } = table;
  const target = columns.find((column) => column.schema.role === 'target');
  const ignored = schema.columns
    .filter(({ role }) => role === 'ignored')
    .map(({ name, why }) => `${quoted(name)} ${why}`);
  const read = new Map(columns.map((column) => [column.schema, column]));
  return present<Decision>([
    otherSheets.length > 0 && {
      topic: 'sheet',
      summary: `The sheet ${quoted(table.format.sheet!)} is read, and not ${shortList(otherSheets.map(quoted))}.`,
      option: '--sheet NAME',
    },
    target && aboutTarget(target),
    rivalTarget !== undefined && {
      topic: 'other target',
      isWarning: true,
      summary: `The column ${quoted(rivalTarget)} holds classes, and may be the target instead. To predict it, give --target ${shellWord(rivalTarget)}.`,
    },
    {
      topic: 'columns',
      summary: `${target ? 'Inputs' : 'Columns'}: ${inputsByType(schema).join('; ')}.`,
      details: schema.columns.map((column) => aboutColumn(column, read.get(column))),
      option: '--columns NAME=number|category|date|ignore',
    },
    ambiguousDates !== undefined && aboutDateOrder(table, ambiguousDates),
    leadingZeros.length > 0 && {
      topic: 'leading zeros',
      summary: `These columns are read as numbers, without their leading zeros: ${shortList(leadingZeros.map(quoted))}.`,
      option: '--columns NAME=category',
    },
    ignored.length > 0 && {
      topic: 'ignored columns',
      isWarning: isMostLeftOut,
      summary: `${isMostLeftOut ? 'Most of the table is left out' : 'Left out'}: ${[...ignored.slice(0, mostRemarks), ...andMore(ignored)].join('; ')}.`,
    },
    totals && decisionOnTotals(table, totals.line, !totals.isLeftOut),
  ]);
}

function aboutDateOrder({ path }: Table, name: string): Decision {
  const option = (order: string): string => `--columns ${shellWord(`${name}=date-${order}`)}`;
  const summary = `${path}: the dates of the column ${quoted(name)} could have the day or the month first. Give ${option('dmy')} for the day, or ${option('mdy')} for the month. If the column has both, write its dates as 2021-11-30.`;
  return { topic: 'order of dates', summary, isWarning: true, refusal: summary };
}

function inputsByType({ columns }: TableSchema): string[] {
  return (['number', 'category', 'date'] as const).flatMap((type) => {
    const names = columns
      .filter((column) => column.role === 'input' && column.type === type)
      .map(nameWithOrder);
    const count = names.length === 1 ? `a ${type}` : `${names.length} ${plurals[type]}`;
    return names.length === 0 ? [] : [`${shortList(names)} (${count})`];
  });
}

/** Refuses a test split without targets. `problem` stands between its path and the column. */
export function refuseUnanswered({ path }: Table, schema: TableSchema, problem: string): never {
  refuseData(
    `${path} ${problem} ${quoted(targetOf(schema)!.name)}, so the model cannot be evaluated on it. Evaluate on a share of the training rows instead: --hold-out 0.1. After training, '${commandFor('coordinator')} predict --data ${shellWord(path)}' predicts for these rows.`,
  );
}

/** `isKept`: whether the row is learned all the same. */
export const decisionOnTotals = (table: Table, line: number, isKept: boolean): Decision => ({
  topic: 'totals',
  summary: `The last row of ${table.path} (${table.locationOf(line)}) holds the sums of the others${isKept ? '. Remove it, or it is learned as one of them.' : ', and is left out.'}`,
  isWarning: isKept,
});

const plurals = { number: 'numbers', category: 'categories', date: 'dates' } as const;
/** The most columns of which the log says the same kind of thing. */
const mostRemarks = 5;

const andMore = ({ length }: readonly unknown[]): string[] =>
  length > mostRemarks ? [`and ${length - mostRemarks} more`] : [];
const nameWithOrder = ({ name, dateOrder, isSerial }: ColumnSchema): string =>
  quoted(name).slice(1, -1) +
  (isSerial ? ' as Excel counts days' : '') +
  (dateOrder === undefined ? '' : ` with the ${dateOrder === 'dmy' ? 'day' : 'month'} first`);

function aboutTarget(target: TableColumn): Decision {
  const { name, why, isNumeric } = target.schema;
  const asNumber = isNumeric ? `; --columns ${shellWord(`${name}=number`)} a quantity` : '';
  const summary = `The target is the column ${quoted(name)}, which ${why}. It holds ${contentOf(target)}.`;
  return { topic: 'target', summary, option: `--target COLUMN predicts another${asNumber}` };
}

function aboutColumn(schema: ColumnSchema, column: TableColumn | undefined): string {
  if (column === undefined) return `${quoted(schema.name)}: left out, since it ${schema.why}`;
  const { missing } = column.field;
  return `${quoted(schema.name)}: ${schema.role}, ${contentOf(column)}${missing === undefined ? '' : `; missing in ${rowsOf(missing.count)}`}`;
}

const rowsOf = (count: number): string => `${count} ${count === 1 ? 'row' : 'rows'}`;

/**
 * Describes the content of a column: its classes with their shares, the commonest first, or the
 * range of its values.
 */
function contentOf({ schema, field: { names }, values }: TableColumn): string {
  if (names !== undefined) {
    const counts = names.map(() => 0);
    for (let row = 0; row < values.length; row += 1)
      if (values[row]! >= 0) counts[values[row]!]! += 1;
    const classes = names
      .map((name, index) => ({ name, count: counts[index]! }))
      .toSorted((left, right) => right.count - left.count);
    const shares = classes.map(
      ({ name, count }) =>
        `${quoted(name)} ${Number(((100 * count) / values.length).toPrecision(3))}%`,
    );
    return `${names.length} ${schema.role === 'target' ? 'classes' : 'categories'}: ${shortList(shares)}`;
  }
  const isDate = schema.type === 'date';
  const [least, greatest] = rangeOf(values, isDate ? dateFeatures.length : 1);
  if (least > greatest) return 'no values';
  const shown = (value: number): string =>
    isDate
      ? new Date(value * 86_400_000).toISOString().slice(0, 10)
      : String(Number(value.toPrecision(7)));
  const range = `from ${shown(least)} to ${shown(greatest)}`;
  return isDate
    ? `dates ${range}, as ${dateFeatures.join(', ')}`
    : `numbers ${range}${schema.unit === undefined ? '' : ` ${schema.unit}`}`;
}

/** The least and the greatest of every `step`-th value. */
function rangeOf(values: TableColumn['values'], step: number): [number, number] {
  let least = Infinity;
  let greatest = -Infinity;
  for (let index = 0; index < values.length; index += step) {
    const value = values[index]!;
    // NaN is neither.
    if (value < least) least = value;
    if (value > greatest) greatest = value;
  }
  return [least, greatest];
}

/** Remarks on a table, of either split. */
export function remarksOn(
  table: Table,
  schema: TableSchema,
  { columns, withoutTarget }: TableColumns,
): string[] {
  const { path, names, hasNames } = table;
  const remarks = [...table.notes];
  const fields = fieldNames(schema.columns);
  const withoutLetters = schema.columns.flatMap(({ name }, index) =>
    /[A-Za-z0-9]/.test(name) ? [] : [`${fields[index]} (${name})`],
  );
  if (withoutLetters.length > 0 && schema.maximumCategories === undefined)
    remarks.push(
      `Recipes name columns in Latin letters, so these columns are renamed: ${shortList(withoutLetters)}.`,
    );
  if (!hasNames)
    remarks.push(
      `The first row of ${path} has no names: its columns are called column1 to column${names.length}.`,
    );
  if (table.format.layout?.hasUnits)
    remarks.push(
      `The row below the names of ${path} has words above numbers, such as units, and is left out.`,
    );
  if (withoutTarget !== undefined) {
    const { count, line, cell } = withoutTarget;
    remarks.push(
      `${path}: the target is missing in ${rowsOf(count)}, first in ${table.locationOf(line)} (${quoted(cell)}). Such rows are left out.`,
    );
  }
  for (const remarkOn of [onUnread, onUnit, onRounded, onLetterCase]) {
    const all = columns.flatMap((column) => remarkOn(column, table) ?? []);
    remarks.push(
      ...all.slice(0, mostRemarks),
      ...andMore(all).map((more) => `The same holds for ${more.slice(4)} columns.`),
    );
  }
  return remarks;
}

function onUnread(
  { schema: { name, type, role }, unread }: TableColumn,
  table: Table,
): string | undefined {
  if (unread === undefined) return undefined;
  const what =
    type === 'category'
      ? `${role === 'target' ? 'classes' : 'categories'} that the model does not learn`
      : `no ${type}`;
  const effect = role === 'target' ? 'count as wrong answers' : 'are read as missing';
  return `${table.path}: the column ${quoted(name)} holds ${what} in ${rowsOf(unread.count)}, first ${quoted(unread.cell)} in ${table.locationOf(unread.line)}. Such cells ${effect}.`;
}

function onUnit({ schema: { name, unit } }: TableColumn): string | undefined {
  return (
    unit &&
    `The column ${quoted(name)} holds numbers with a unit, which are read without it: ${unit}.`
  );
}

function onRounded({ schema: { name }, rounded }: TableColumn, table: Table): string | undefined {
  return (
    rounded &&
    `The column ${quoted(name)} holds long numbers, which are rounded to 7 digits: ${rounded.cell} in ${table.locationOf(rounded.line)}. If the last digits matter, subtract the same number from all.`
  );
}

function onLetterCase({
  schema: { name },
  field: { names = [] },
}: TableColumn): string | undefined {
  const plain = (word: string): string => word.toLowerCase().replace(/\.$/, '');
  const spellings = grouped(names, plain);
  const alike = names.filter((word) => spellings.get(plain(word))!.length > 1);
  if (alike.length === 0) return undefined;
  return `In the column ${quoted(name)}, these classes differ only in letter case or a final point: ${shortList(alike.map(quoted))}. If they are the same, write them alike.`;
}
