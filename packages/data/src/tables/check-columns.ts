/** Refuses the columns of which so much is unread that a model, or its answers, would be wrong. */
import { refuseData, shortList } from '../common/refuse-data.ts';
import { quoted } from '../rows/table.ts';
import {
  type ColumnSource,
  mostKinds,
  type TableColumn,
  type TableColumns,
} from './table-columns.ts';

/**
 * Refuses a target with digits that are no number. Its rows would be left out because of their
 * target, such as all the large ones. `tolerated`: the share of such rows that may be.
 */
export function checkTarget(
  { path, locationOf }: ColumnSource,
  { columns, count, withUnreadTarget: unread }: TableColumns,
  tolerated = 0,
): void {
  if (unread === undefined || unread.count <= tolerated * count) return;
  const { name } = columns.find(({ schema }) => schema.role === 'target')!.schema;
  const more = unread.count === 1 ? '' : `, and the like in ${unread.count - 1} more`;
  refuseData(
    `${path}: the target ${quoted(name)} holds ${quoted(unread.cell)} in ${locationOf(unread.line)}${more}, which is not a number like the others. Write it as one, or empty the cell to leave its row out.`,
  );
}

/** Refuses rows for a trained model if one of its inputs is written in another way than it learned. */
export function checkInputsRead(
  { path, locationOf }: ColumnSource,
  { columns, count }: TableColumns,
): void {
  const column = columns.find((each) => each.schema.role !== 'target' && isUnreadable(each, count));
  if (column === undefined) return;
  const { schema, field, unread } = column;
  const { name, type, unit } = schema;
  const learned =
    field.names === undefined
      ? `${type}s${unit === undefined ? '' : ` in ${unit}`}`
      : shortList(field.names.map(quoted));
  refuseData(
    `${path}: the model cannot read the column ${quoted(name)} in ${unread!.count} of ${count} rows, first ${quoted(unread!.cell)} in ${locationOf(unread!.line)}. It has learned ${learned}. Write the cells like that, or empty them if the values are unknown.`,
  );
}

/** So many cells of new categories, with hardly a known one among them, are no coincidence. */
const fewestUnknown = 10;

/**
 * Whether the unread cells are more than training rows have too: a few new or rare categories, or
 * among numbers a few words such as `unknown`, `<5` and `90+`.
 */
function isUnreadable({ field, unread, unreadKinds }: TableColumn, rows: number): boolean {
  if (unread === undefined) return false;
  const { names, missing } = field;
  const read = rows - missing!.count;
  if (names !== undefined)
    return (
      Math.min(unreadKinds, names.length) > 1 &&
      unread.count > 9 * read &&
      unread.count >= Math.min(fewestUnknown, names.length) &&
      !areFurtherOnes(unread.cell, unreadKinds, names)
    );
  return read === 0
    ? unreadKinds > 1 || /^[^<>≤≥\d]*\d(?!.*\+$)/.test(unread.cell)
    : unread.count > read && unreadKinds >= mostKinds;
}

/** Up to so many words are a closed set, such as yes and no, or the seasons. */
const mostClosed = 5;

/**
 * Whether `count` unknown categories, such as `first`, continue the learned ones, as later months
 * and other shops do. Otherwise they are taken for other spellings of them: `1` and `0`, `M` and `F`.
 */
function areFurtherOnes(first: string, count: number, learned: readonly string[]): boolean {
  const own = charactersOf(first);
  return (
    learned.some((name) => charactersOf(name) === own) &&
    (own.includes('0') || learned.length > Math.max(mostClosed, count))
  );
}

/** The kinds of characters in a name: A for capitals, a for other letters, 0 for digits, and signs. */
function charactersOf(name: string): string {
  const kinds = name
    .replaceAll(/[^\P{L}\p{Lu}]/gu, 'a')
    .replaceAll(/\p{Lu}/gu, 'A')
    .replaceAll(/\p{Nd}/gu, '0');
  return [...new Set(kinds)].toSorted().join('');
}
