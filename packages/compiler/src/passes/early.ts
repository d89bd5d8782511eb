/**
 * Moves ops that need no late input to the front, so that a host can run them while it waits for those
 * inputs. Each op computes what it did before, so no bit changes.
 */
import type { Buffer } from '../ir/layout.ts';
import type { ExternalOp } from '../ir/nest.ts';
import type { TiledOp } from '../ir/tiling.ts';

export interface EarlyStage {
  readonly lateInputs: readonly number[];
  /** The most cycles of its ops together: a longer stage would outlast the wait. */
  readonly cycles: number;
}

/** A stage that takes less of its cycles does not pay for its launch. */
const leastShare = 0.2;

/** No early op writes an output, whose memory the host may not have yet. */
export function findEarlyOps(
  ops: readonly (TiledOp | ExternalOp)[],
  { lateInputs, cycles }: EarlyStage,
): Set<TiledOp | ExternalOp> {
  const early = new Set<TiledOp>();
  /** The buffers that the ops which stay behind have written and read so far. */
  const [written, read] = [new Set<Buffer>(), new Set<Buffer>()];
  const isLate = (buffer: Buffer): boolean =>
    written.has(buffer) ||
    buffer.kind === 'output' ||
    (buffer.kind === 'input' && lateInputs.includes(buffer.index));
  let spent = 0;
  for (const op of ops) {
    const buffers = op.places.map(({ buffer }) => buffer);
    const mayMove = 'nest' in op && !read.has(buffers[0]!) && !buffers.some(isLate);
    if (mayMove && spent + op.tiling.cycles <= cycles) {
      early.add(op);
      spent += op.tiling.cycles;
      continue;
    }
    written.add(buffers[0]!);
    for (const buffer of buffers) read.add(buffer);
  }
  return spent < leastShare * cycles ? new Set() : early;
}
