/** Options on how a table is read, which the coordinator and a worker with --data both take. */
import { choice, matching, type OptionTable, text } from './option-table.ts';

export const tableOptions = {
  columns: {
    defaultDescription: 'by what their cells hold',
    describe:
      'Types of columns of a table: number, category, date, date-dmy (day first), date-mdy, or ignore to leave one out',
    placeholder: 'COLUMN=TYPE,...',
    check: matching(
      /^.+=(number|category|date|date-dmy|date-mdy|ignore)$/s,
      'COLUMN=TYPE, or several with commas between them, such as zip=category,Id=ignore. Types are number, category, date, date-dmy, date-mdy and ignore',
    ),
  },
  sheet: {
    defaultDescription: 'the one with the most cells',
    describe: 'Sheet of a workbook to read',
    placeholder: 'NAME',
    check: text,
  },
  decimal: {
    defaultDescription: 'by the numbers in it',
    describe: 'Mark before the decimals in a CSV file',
    check: choice(['point', 'comma'] as const),
  },
} as const satisfies OptionTable;
