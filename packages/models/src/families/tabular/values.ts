/**
 * Turns the cell that was sampled for a column into a value: the number of a category, or a number
 * or a date within the cell's bin.
 */
import type { GivenColumn, Tensor, Tf } from '@lockstep/shared';

/** The uniform random numbers that one value takes. */
export const dicePerValue = 3;

type Ranges = NonNullable<GivenColumn['ranges']>;
/** Looks up a number for the cell of each row. The missing value gets NaN. */
type Lookup = (values: readonly number[]) => Tensor;

/**
 * Draws a value of a column within each row's cell. `cell`: [n]. `dice`: `dicePerValue` tensors of
 * [n]. NaN stands for the missing value.
 */
export function valueIn(
  tf: Tf,
  column: GivenColumn,
  cell: Tensor,
  dice: readonly Tensor[],
): Tensor {
  const { ranges, counts, hasMissing, calendar } = column;
  const of: Lookup = (values) => tf.gather(tf.tensor1d([...values, NaN]), cell);
  if (ranges === undefined)
    return of([...counts!.keys()].slice(0, counts!.length - Number(hasMissing)));
  return calendar === undefined
    ? numberIn(tf, ranges, of, dice[0]!)
    : dateIn(tf, column, cell, of, dice);
}

/** One of the numbers of a bin that have the column's decimals. */
function numberIn(tf: Tf, { lows, highs, decimals }: Ranges, of: Lookup, dice: Tensor): Tensor {
  // Whole powers of ten are exact, and their inverses are not.
  const up = Number(`1e${Math.min(30, Math.max(0, decimals))}`);
  const down = Number(`1e${Math.max(0, -decimals)}`);
  const [firsts, lasts] = [lows, highs].map((ends) =>
    ends.map((end) => Math.round((end * up) / down)),
  ) as [number[], number[]];
  const lengths = of(lasts.map((last, bin) => last - firsts[bin]! + 1));
  const within = tf.mul(tf.div(tf.add(of(firsts), tf.floor(tf.mul(lengths, dice))), up), down);
  return tf.where(tf.greater(lengths, 1), within, of(lows));
}

/**
 * A date in a bin, as days since 1970. A week has slots: its 7 days, or its 168 hours if the column
 * has times. One slot is sampled by how common it is, then one of the weeks in which the bin has
 * that slot, and then a minute.
 */
function dateIn(
  tf: Tf,
  column: GivenColumn,
  cell: Tensor,
  of: Lookup,
  [forSlot, forWeek, forMinute]: readonly Tensor[],
): Tensor {
  const { lows, highs } = column.ranges!;
  const form = column.format!.date;
  const { weekdays, hours = form === 'day' ? [1] : Array<number>(24).fill(1) } = column.calendar!;
  // 1 January 1970 was a Thursday. No weight is 0, in case a bin has no common slot.
  const week = weekdays.flatMap((_, day) =>
    hours.map((count) => weekdays[(day + 3) % 7]! * count + 1e-6),
  );
  // float32 holds a time to three minutes, so a full hour may lie just below itself.
  const [firsts, lasts] = [lows, highs].map((ends) =>
    ends.map((end) => Math.floor(end * hours.length + 0.03)),
  ) as [number[], number[]];
  const lengths = lasts.map((last, bin) => last - firsts[bin]! + 1);
  const shares = [...firsts.map((first, bin) => sharesUpTo(week, first, lengths[bin]!)), week];
  const slot = tf.sum(
    tf.cast(
      tf.greaterEqual(tf.expandDims(forSlot!, 1), tf.gather(tf.tensor2d(shares), cell)),
      'float32',
    ),
    1,
  );
  const weeks = tf.ceil(
    tf.div(tf.sub(of(lengths.map((length) => length - 0.5)), slot), week.length),
  );
  const start = tf.add(
    tf.add(of(firsts), slot),
    tf.mul(tf.floor(tf.mul(weeks, forWeek!)), week.length),
  );
  if (form === 'day') return start;
  const date = tf.div(
    form === 'hour' ? start : tf.add(start, tf.add(tf.mul(forMinute!, 0.93), 0.03)),
    24,
  );
  return tf.where(
    tf.greater(of(highs), of(lows)),
    tf.minimum(tf.maximum(date, of(lows)), of(highs)),
    of(lows),
  );
}

/**
 * The cumulative distribution over the slots of a bin's first week, which stand for those of its
 * other weeks too.
 */
function sharesUpTo(week: readonly number[], first: number, length: number): number[] {
  const offset = first - Math.floor(first / week.length) * week.length;
  let sum = 0;
  const sums = week.map(
    (_, slot) =>
      (sum +=
        week[(offset + slot) % week.length]! *
        Math.max(0, Math.ceil((length - slot) / week.length))),
  );
  return sums.map((each) => each / sum);
}
