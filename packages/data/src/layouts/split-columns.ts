/** Recognises the columns and lists of annotations that name splits. */
import { baseOf, withoutEnding } from '../common/file-list.ts';
import { type Part, partIn } from '../common/split-names.ts';
import type { Columns } from '../specs/layouts.ts';
import { lettersOf } from './annotations.ts';

export const splitColumns = ['split', 'partition', 'subset', 'set', 'dataset'];

/** The split that a list is of, by its name: `test.txt`, `val_list.txt`, `testlist01.txt`. */
export const partOfList = (name: string): Part | undefined =>
  partIn(withoutEnding(baseOf(name)).replace(/list|split|files|ids/i, ' '));

/**
 * The splits that the values of a column stand for, by the name of the column or of its list: in
 * CelebA, in CUB, and for fastai.
 */
const codes: readonly (readonly [RegExp, Readonly<Record<string, Part>>])[] = [
  [/:partition$|partition\.txt:column2$/i, { 0: 'train', 1: 'validation', 2: 'test' }],
  [
    /:is_?train(ing)?$|train_test_split\.txt:column2$/i,
    { 1: 'train', true: 'train', 0: 'test', false: 'test' },
  ],
  [/:is_?valid$/i, { 0: 'train', false: 'train', 1: 'validation', true: 'validation' }],
];

export const codesOf = ({ tables, columns }: Columns) =>
  codes.find(([name]) => name.test(`${tables[0]}:${columns[0]}`))?.[1];

/** Whether a column has the name of one that holds splits. */
export const tellsSplits = (source: Columns): boolean =>
  codesOf(source) !== undefined || splitColumns.includes(lettersOf(source.columns[0]!));
