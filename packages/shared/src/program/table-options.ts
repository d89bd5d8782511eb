/** Options on how tables and texts are read, which the coordinator and a worker with --data both take. */
import { isEncoding } from './decode-text.ts';
import { choice, matching, type OptionTable, refuseValue, text } from './option-table.ts';

function encodingName(flag: string, value: unknown): string {
  const name = text(flag, value);
  if (isEncoding(name)) return name;
  return refuseValue(
    flag,
    'the name of an encoding, such as utf-8, windows-1252, windows-1250, windows-1251, cp932, gbk or utf-16le',
    value,
  );
}

export const tableOptions = {
  encoding: {
    defaultDescription: 'utf-8',
    describe:
      'Encoding of the tables, texts, chats and labels that have no byte-order mark, such as windows-1252 or cp932',
    placeholder: 'NAME',
    check: encodingName,
  },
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
