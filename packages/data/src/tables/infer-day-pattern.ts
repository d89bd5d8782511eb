/** Guesses how a table writes its days, so that synthetic rows write them alike. */
import { dateOf, type DateOrder, formatDay } from '../rows/table-dates.ts';

/** Of two patterns that fit all cells, the earlier one is taken. */
const patterns = [
  ...['-', '/', '.'].flatMap((mark) =>
    ['YYYY MM DD', 'DD MM YYYY', 'MM DD YYYY', 'DD MM YY', 'MM DD YY']
      .flatMap((parts) => [parts, parts.replace('MM', 'M').replace('DD', 'D')])
      .map((parts) => parts.replaceAll(' ', mark)),
  ),
  'YYYYMMDD',
  'YYYY-MM',
  'YYYY/MM',
  'DD-MMM-YY',
  'D-MMM-YY',
  'DD-MMM-YYYY',
  'DD MMM YYYY',
  'D MMM YYYY',
  'D MMMM YYYY',
  'MMM D, YYYY',
  'MMMM D, YYYY',
  'MMM YYYY',
  'MMMM YYYY',
];

/** The pattern that writes the days of all these dates as they are. Undefined if none does. */
export function dayPatternOf(cells: readonly string[], order: DateOrder): string | undefined {
  const dates = cells.flatMap((cell) => {
    const milliseconds = dateOf(cell, order);
    return milliseconds === undefined ? [] : [{ cell, date: new Date(milliseconds) }];
  });
  const fits = (pattern: string): boolean =>
    dates.every(({ cell, date }) => {
      const day = formatDay(date, pattern);
      return cell.startsWith(day) && /^([ ,T]|$)/.test(cell.slice(day.length));
    });
  return dates.length > 0 ? patterns.find(fits) : undefined;
}
