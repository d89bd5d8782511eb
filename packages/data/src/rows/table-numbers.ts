/**
 * Parses numbers as people and spreadsheets write them: with a decimal point or comma, and perhaps
 * with marks between thousands.
 */

export type DecimalMark = '.' | ',';

/** Matches the cells of a table that stand for a missing number. */
export const missingNumber = /^(\?|[-–—]+|\.+|:|n[./]?a\.?|nan|null|none|\\n|<na>|#\p{L}\S*)?$/iu;

/** Matches the cells that stand for a missing word. NA may be one. */
export const missingWord = /^(\?|#N\/A)?$/;

/**
 * Normalizes a cell's Unicode: a letter can be stored in several ways, and digits can have the width
 * of Chinese characters.
 */
export const normalized = (cell: string): string =>
  /[^ -~]/.test(cell) ? cell.normalize('NFKC') : cell;

/** Matches spaces and apostrophes between thousands. */
const gaps =
  /(?<=^[+-]?\d{1,3}(?:[\s'’\u00a0\u2009\u202f]\d{3})*)[\s'’\u00a0\u2009\u202f](?=\d{3}(?!\d))/g;

/** The most characters of a number with gaps or a unit. Longer cells are not searched for them. */
const longestNumber = 1024;

/** Removes the sign of a number, and the gaps between thousands. */
function digitsOf(cell: string): string {
  const unsigned = cell.replace(/^[−–+-]/, '');
  return cell.length > longestNumber ? unsigned : unsigned.replaceAll(gaps, '');
}

const inParentheses = /^([$€£¥₹]?) *\( *([$€£¥₹]? ?[\d.,][^()]*)\)( *[$€£¥₹%])?$/;

/** Writes a loss of accounting with a sign: `(159)`, `$ (159)`, `($159)` or `(159) €`. */
function withSign(cell: string): string {
  const found = cell.length <= longestNumber && cell.includes('(') && inParentheses.exec(cell);
  return found ? `-${found[1]}${found[2]!.trim()}${found[3] ?? ''}` : cell;
}

/**
 * The decimal mark of a cell; `both` if the mark could also separate thousands; undefined if there
 * is none, or no number.
 */
export function markIn(cell: string): DecimalMark | 'both' | undefined {
  const digits = digitsOf(cell);
  const found = /^(\d*)([.,])(\d+)(e[+-]?\d+)?$/i.exec(digits);
  if (found !== null) {
    const [, whole = '', mark, rest = '', exponent] = found;
    return /^[1-9]\d{0,2}$/.test(whole) && rest.length === 3 && exponent === undefined
      ? 'both'
      : (mark as DecimalMark);
  }
  if (/^\d{1,3}(\.\d{3})+(,\d*)?$/.test(digits)) return ',';
  return /^\d{1,3}(,\d{3})+(\.\d*)?$/.test(digits) ? '.' : undefined;
}

const patterns: Readonly<Record<DecimalMark, RegExp>> = {
  '.': /^(\d+|\d{1,3}(,\d{3})+)?(\.\d*)?(e[+-]?\d+)?$/i,
  ',': /^(\d+|\d{1,3}(\.\d{3})+)?(,\d*)?(e[+-]?\d+)?$/i,
};

const zero = '0'.charCodeAt(0);
const minus = '-'.charCodeAt(0);

/**
 * Reads the usual cell, such as -12.5, several times as fast as `numberOf`; undefined for all
 * others. Up to 15 digits and their power of ten are exact, so that their quotient has the bits
 * that `Number` gives.
 */
export function shortNumberOf(cell: string, mark: DecimalMark): number | undefined {
  const first = cell.charCodeAt(0) === minus ? 1 : 0;
  if (cell.length === first || cell.length > first + 15) return undefined;
  let digits = 0;
  /** The power of ten of the decimals; 0 before the mark. */
  let scale = 0;
  for (let at = first; at < cell.length; at += 1) {
    const digit = cell.charCodeAt(at) - zero;
    if (digit >= 0 && digit <= 9) {
      digits = digits * 10 + digit;
      scale *= 10;
    } else if (cell[at] === mark && scale === 0 && at > first) scale = 1;
    else return undefined;
  }
  return (first === 1 ? -digits : digits) / (scale || 1);
}

export function numberOf(cell: string, mark: DecimalMark): number | undefined {
  // Most numbers are written as JavaScript writes them, and words begin with a letter.
  if ((mark === '.' ? /^-?\d+(\.\d+)?$/ : /^-?\d+$/).test(cell)) return Number(cell);
  if (/^[a-df-z]/i.test(cell)) return undefined;
  const signed = withSign(cell);
  const digits = digitsOf(signed);
  if (!/\d/.test(digits) || !patterns[mark].test(digits)) return undefined;
  const value = Number(digits.replaceAll(mark === '.' ? ',' : '.', '').replace(',', '.'));
  return /^[−–-]/.test(signed) ? -value : value;
}

/** Reads a number by its own mark. `fallback` holds where the cell does not tell, as in 1.234. */
export function numberByOwnMark(cell: string, fallback: DecimalMark): number | undefined {
  const short = shortNumberOf(cell, fallback);
  if (short !== undefined) return short;
  const own = markIn(cell);
  return numberOf(cell, own === '.' || own === ',' ? own : fallback);
}

const unitBefore = /^([−–+-]?)([$€£¥₹])\s*(\S.*\d|\d)$/;
const unitBehind = /^(.*\d)\s?([$€£¥₹%‰°]\S*|(?<=\s)\p{L}\S*)$/u;
/** Matches 0 in the accounting format of spreadsheets. */
const noAmount = /^([$€£¥₹]) *-$|^- *([$€£¥₹])$/;

/**
 * Splits '-$5', '5 %' or '70 kg' into what may be a number, and its unit. Undefined without a unit.
 * `known`: the unit of the cell's column, which needs no space. Other letters do: 5G is a name.
 */
export function splitUnit(
  cell: string,
  known?: string,
): { readonly number: string; readonly unit: string } | undefined {
  if (cell.length > longestNumber || /^[a-z]/i.test(cell)) return undefined;
  const text = withSign(cell);
  const [, sign, currency, amount] = unitBefore.exec(text) ?? [];
  if (currency !== undefined) return { number: `${sign}${amount}`, unit: currency };
  const [, number, unit] = unitBehind.exec(text) ?? [];
  if (unit !== undefined) return { number: number!, unit };
  const [, before, behind] = noAmount.exec(text) ?? [];
  const ofZero = before ?? behind;
  if (ofZero !== undefined) return { number: '0', unit: ofZero };
  return known !== undefined && text.endsWith(known)
    ? { number: text.slice(0, -known.length).trimEnd(), unit: known }
    : undefined;
}

/** Like `markIn`, also for a number with a unit or in parentheses. */
export const markInAmount = (cell: string, unit?: string): ReturnType<typeof markIn> =>
  markIn(splitUnit(cell, unit)?.number ?? withSign(cell));

/**
 * Whether a cell that was read as a number is written as in accounting, or has another gap before
 * its unit than one space.
 */
export const isOddNumber = (cell: string): boolean =>
  /^\D{0,9}\(|^\D+$|\s\s|\d(?!e[+-]?\d)\p{L}/iu.test(cell.replace(/(?<=\d)\s\p{L}.*/u, ''));
