/**
 * Moves ops that need no late input to the front, so that a host can run them while it waits for those
 * inputs. Each op computes what it did before, so no bit changes.
 */
import type { Buffer } from '../ir/layout.ts';
import type { ExternalOp, NestOp } from '../ir/nest.ts';

export interface EarlyStage {
  readonly lateInputs: readonly number[];
  /** The most cycles that the early ops may take together: a longer stage would outlast the wait. */
  readonly cycles: number;
}

/** An early stage that takes less than this share of `cycles` does not pay for its launch. */
const leastShare = 0.2;

/**
 * Chooses the ops that run before the late inputs have come. It goes through `ops` in order. An op
 * writes its first buffer and reads the others, and it is early unless one of these holds:
 *
 * - it is external, and so no generated code;
 * - it uses a late input, or an output, whose memory the host may not have yet;
 * - it uses a buffer that an earlier op which stays behind writes;
 * - it writes a buffer that an earlier op which stays behind uses;
 * - its cycles and those of the early ops so far exceed `cycles`. A cheaper op after it may still fit.
 *
 * If the early ops together take less than a fifth of `cycles`, the result is empty.
 *
 * Invariant: with the early ops first and the others after them, each in their order, every op reads
 * the values that it would have read without the change.
 *
 * Example: input 1 is late, `cycles` is 100, and each op takes 30. Early are the first and the fourth:
 *
 *     a = f(input 0)
 *     b = f(a, input 1)    uses a late input
 *     c = f(b)             uses what stays behind
 *     d = f(a)
 *     output = f(d)        uses an output
 */
export function findEarlyOps<Nested extends NestOp>(
  ops: readonly (Nested | ExternalOp)[],
  { lateInputs, cycles }: EarlyStage,
  cyclesOf: (op: Nested) => number,
): Set<Nested | ExternalOp> {
  const early = new Set<Nested>();
  /** The buffers that the ops which stay behind have written and read so far. */
  const written = new Set<Buffer>();
  const read = new Set<Buffer>();
  const isLate = (buffer: Buffer): boolean =>
    written.has(buffer) ||
    buffer.kind === 'output' ||
    (buffer.kind === 'input' && lateInputs.includes(buffer.index));
  let spent = 0;
  for (const op of ops) {
    const buffers = op.places.map(({ buffer }) => buffer);
    const mayMove = 'nest' in op && !read.has(buffers[0]!) && !buffers.some(isLate);
    if (mayMove && spent + cyclesOf(op) <= cycles) {
      early.add(op);
      spent += cyclesOf(op);
      continue;
    }
    written.add(buffers[0]!);
    for (const buffer of buffers) read.add(buffer);
  }
  return spent < leastShare * cycles ? new Set() : early;
}
