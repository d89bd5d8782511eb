/**
 * Computes the state of a piece after each of its tokens, from these and earlier ones alone. Times
 * are whole steps, exact in float32.
 */
import type { MediumFormat, Tensor, Tf } from '@lockstep/shared';

/** The tokens from `first` on stand for these values. */
interface TokenRange {
  readonly first: number;
  readonly values: readonly number[];
}

/**
 * The fields of the format of music that the recipe reads. Waits are 1, 2, 3 and so on steps, and
 * pitches 0 to 127.
 */
export interface NoteTokens extends MediumFormat {
  readonly context: number;
  readonly stepsPerBeat: number;
  readonly tokens: Readonly<
    Record<'wait' | 'pitch' | 'drum' | 'length' | 'velocity' | 'instrument', TokenRange>
  >;
}

export const marks = { end: 0, bar: 2 } as const;

/** Longer times since a bar line, or until a note ends, are not told apart. */
const mostBeats = 6;

/** The kinds of tokens that hold until the next of their kind, if the data has them. */
const attributesOf = ({ tokens }: NoteTokens) =>
  (['length', 'velocity', 'instrument'] as const).filter((kind) => tokens[kind].values.length > 0);

/**
 * The parts of a situation, in their order, with their sizes. The first two have a number for each
 * pitch; the others are one-hot, or unknown.
 */
export function situationSizes(format: NoteTokens): Record<string, number> {
  const times = mostBeats * format.stepsPerBeat;
  const attributes = attributesOf(format).map(
    (kind) => [kind, format.tokens[kind].values.length] as const,
  );
  return {
    sounds: 128,
    recency: 128,
    sinceBar: times,
    untilRelease: times,
    ...Object.fromEntries(attributes),
  };
}

/**
 * From tokens [n, length] to [n, length, the sum of `situationSizes`]. In float32, since a GPU
 * would send int32 to its host and back.
 */
export function situationOf(tf: Tf, format: NoteTokens, tokens: Tensor): Tensor {
  const { wait, pitch, length } = format.tokens;
  const ids = tf.cast(tokens, 'float32');
  const longest = mostBeats * format.stepsPerBeat;
  /** 1 for the first token of a range, 2 for the second, and so on; 0 for other tokens. */
  const numberIn = (range: TokenRange): Tensor =>
    tf.mul(isOfKind(tf, ids, range), tf.sub(ids, range.first - 1));
  const oneHot = (numbers: Tensor, count: number): Tensor =>
    tf.cast(tf.equal(tf.expandDims(numbers, 2), tf.range(1, count + 1)), 'float32');

  // Steps count from 1, so that 0 can stand for never.
  const now = tf.add(tf.cumsum(numberIn(wait), 1), 1);
  const barLines = tf.mul(tf.cast(tf.equal(ids, marks.bar), 'float32'), now);
  // A token's number lies below its position, in units of 1024. So the maximum is the latest token
  // of a kind, and the remainder its number.
  const positions = tf.mul(tf.range(0, tokens.shape[1]!), 1024);
  const ranges = attributesOf(format).map((kind) => format.tokens[kind]);
  const marked = ranges
    .map(numberIn)
    .map((number) => tf.add(tf.mul(tf.sign(number), positions), number));
  const [barLine, ...latest] = tf.unstack(
    runningMaximum(tf, tf.stack([barLines, ...marked], 2), format.context),
    2,
  );
  const remainder = (each: Tensor): Tensor =>
    tf.sub(each, tf.mul(tf.floor(tf.mul(each, 1 / 1024)), 1024));
  const attributes = latest.map((each, index) =>
    oneHot(remainder(each), ranges[index]!.values.length),
  );
  const sinceBar = tf.mul(tf.sign(barLine!), tf.minimum(tf.add(tf.sub(now, barLine!), 1), longest));

  const steps = tf.sum(tf.mul(attributes[0]!, [...length.values]), 2);
  const ends = runningMaximum(
    tf,
    tf.mul(oneHot(numberIn(pitch), 128), tf.expandDims(tf.add(now, steps), 2)),
    format.context,
  );
  const left = tf.sub(ends, tf.expandDims(now, 2));
  const sounds = tf.sign(tf.relu(left));
  const untilRelease = tf.sub(longest, tf.max(tf.mul(sounds, tf.relu(tf.sub(longest, left))), 2));
  // 1 for a note that ends now, 1/2 a sixteenth later, then 1/3, and so on.
  const recency = tf.div(
    tf.sub(tf.sign(ends), sounds),
    tf.add(tf.mul(tf.abs(left), 4 / format.stepsPerBeat), 1),
  );
  return tf.concat(
    [sounds, recency, oneHot(sinceBar, longest), oneHot(untilRelease, longest), ...attributes],
    2,
  );
}

/** 1 for the tokens of a range, and 0 for others. */
export function isOfKind(tf: Tf, ids: Tensor, { first, values }: TokenRange): Tensor {
  return tf.cast(
    tf.logicalAnd(tf.greaterEqual(ids, first), tf.less(ids, first + values.length)),
    'float32',
  );
}

/** Moves values [n, length, ...] to later positions, behind zeros. */
export function delayed(tf: Tf, values: Tensor, positions: number): Tensor {
  const padding = values.shape.map((_, axis): [number, number] => [axis === 1 ? positions : 0, 0]);
  return tf.slice(tf.pad(values, padding), [0, 0], [-1, values.shape[1]!]);
}

/**
 * The largest value up to each position, for values from 0 on. Each pass doubles how far it looks
 * back (Hillis & Steele 1986).
 */
function runningMaximum(tf: Tf, values: Tensor, context: number): Tensor {
  let most = values;
  for (let reach = 1; reach < context; reach *= 2)
    most = tf.maximum(most, delayed(tf, most, reach));
  return most;
}
