/** Writes rows as CSV that a spreadsheet shows as they are, and does not compute. */

/** Matches what a spreadsheet takes for the beginning of a formula. */
const formula = /^\s*[=+\-@＝＋－＠]|^[\t\r]/;
/** Matches numbers with a sign, also amounts and percentages, and a dash for a missing one. */
const harmless = /^[+-]([$€£¥₹]?[\d.,]+(e[+-]?\d+)?( ?[%$€£¥₹])?)?$/i;
/** A spreadsheet of another country splits at another character. */
const needsQuotes = /[",;\t\r\n]|^\s|\s$/;

/**
 * A row as a line of CSV. Text that could be a formula gets an apostrophe before it, by which
 * spreadsheets know text.
 */
export function csvLine(cells: readonly string[], separator: string): string {
  const written = cells.map((cell) => {
    const text = formula.test(cell) && !harmless.test(cell) ? `'${cell}` : cell;
    return text.includes(separator) || needsQuotes.test(text)
      ? `"${text.replaceAll('"', '""')}"`
      : text;
  });
  return `${written.join(separator)}\n`;
}

/**
 * Makes a fast test for a line that has `width` cells, none of which needs an apostrophe or quotes. So
 * `csvLine` would write it as it is. Most rows are like that.
 */
export function createPlainCheck(width: number, separator: string): (line: string) => boolean {
  if (!/^[,;|\t]$/.test(separator)) return () => false;
  const cell = String.raw`(?:-[\d.]+|[\w.][^",;|\t\r\n]*(?<!\s))?`;
  const plainLine = new RegExp(`^${cell}(?:[${separator}]${cell}){${width - 1}}$`);
  return (line) => plainLine.test(line);
}

/** Python's `print_row`, which writes a row to standard output as `coordinator predict` does. */
export const printRowInPython = String.raw`sys.stdout.reconfigure(encoding="utf-8", errors="surrogateescape")
is_terminal = sys.stdout.isatty()
formula = re.compile(r"${formula.source}")
harmless = re.compile(r"${harmless.source}", re.I | re.A)
needs_quotes = re.compile(r'^$|${needsQuotes.source}')

def csv_cell(text):
    # Text that a spreadsheet would compute gets an apostrophe.
    text = "'" + text if formula.match(text) and not harmless.fullmatch(text) else text
    return '"' + text.replace('"', '""') + '"' if needs_quotes.search(text) else text

def print_row(cells):
    line = ",".join(map(csv_cell, map(str, cells))) + "\n"
    # A terminal gets no control characters.
    sys.stdout.write(re.sub(r"[\x00-\x08\x0b-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069]", "\ufffd", line) if is_terminal else line)`;
