/** Writes rows as CSV that a spreadsheet shows as they are, and does not compute. */

/** Matches what a spreadsheet takes for the beginning of a formula. */
const formula = /^\s*[=+\-@＝＋－＠]|^[\t\r]/;
/** Matches numbers with a sign, also amounts and percentages, and a dash for a missing one. */
const harmless = /^[+-]([$€£¥₹]?[\d.,]+(e[+-]?\d+)?( ?[%$€£¥₹])?)?$/i;

/**
 * A row as a line of CSV. Text that could be a formula gets an apostrophe before it, by which
 * spreadsheets know text.
 */
export function csvLine(cells: readonly string[], separator: string): string {
  const written = cells.map((cell) => {
    const text = formula.test(cell) && !harmless.test(cell) ? `'${cell}` : cell;
    // A spreadsheet of another country splits at another character.
    return text.includes(separator) || /[",;\t\r\n]|^\s|\s$/.test(text)
      ? `"${text.replaceAll('"', '""')}"`
      : text;
  });
  return `${written.join(separator)}\n`;
}
