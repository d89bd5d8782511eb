import type { NumberFormat } from '@lockstep/shared';
import type { DecimalMark } from '../rows/table-numbers.ts';

/** Finds out whether a column fills its numbers with zeros to one length, as in 04109 and 19.90. */
export class ZeroFilling {
  readonly #mark: DecimalMark;
  /** The length of all numbers so far before the mark and behind it; NaN once two differ. */
  #digits: number | undefined;
  #decimals: number | undefined;
  #hasLeading = false;
  #hasTrailing = false;

  constructor(mark: DecimalMark) {
    this.#mark = mark;
  }

  add(cell: string): void {
    if (Number.isNaN(this.#digits) && Number.isNaN(this.#decimals)) return;
    // Without the sign and the unit: 5% has one digit, and 1.50 kg two decimals.
    let start = 0;
    let end = cell.length;
    while (start < end && !isDigit(cell, start) && cell[start] !== this.#mark) start += 1;
    while (end > start && !isDigit(cell, end - 1)) end -= 1;
    const at = cell.indexOf(this.#mark, start);
    const [digits, decimals] = at < 0 || at >= end ? [end - start, 0] : [at - start, end - at - 1];
    this.#digits = (this.#digits ?? digits) === digits ? digits : NaN;
    this.#decimals = (this.#decimals ?? decimals) === decimals ? decimals : NaN;
    this.#hasLeading ||= digits > 1 && cell[start] === '0';
    this.#hasTrailing ||= decimals > 0 && cell[end - 1] === '0' && !/\de[-+]?\d/i.test(cell);
  }

  /** Undefined if there are no such zeros. */
  format(): NumberFormat | undefined {
    const digits = this.#hasLeading && this.#digits! <= longest && { digits: this.#digits! };
    const decimals = this.#hasTrailing &&
      this.#decimals! <= longest && { decimals: this.#decimals! };
    return digits || decimals ? { ...digits, ...decimals } : undefined;
  }
}

const longest = 20;
const isDigit = (text: string, at: number): boolean => text[at]! >= '0' && text[at]! <= '9';
