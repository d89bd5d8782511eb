/** Finds which kernels of a launch have to wait for which, so that the GPU may run the others side by side. */
import type { Buffer } from '../ir/layout.ts';
import type { NestOp } from '../ir/nest.ts';
import type { ScratchPlan } from '../passes/memory.ts';

/** So many kernels are compared with each other. Each such window waits for the one before it. */
const windowLength = 256;

/**
 * Returns, for each op, the earlier ones that it waits for, without those that these wait for themselves.
 * It waits for one that writes a buffer that it reads, and for one that uses the scratch memory which its
 * result takes over. Ops that write the same buffer write different elements, or also read it.
 */
export function findDependencies(ops: readonly NestOp[], { offsets }: ScratchPlan): number[][] {
  const uses = ops.map(({ nest, places }) => ({
    written: places[0]!.buffer,
    // A `scatterAdd` loads from its result.
    read: places
      .slice(nest.rows?.lookup.operation === 'scatterAdd' ? 0 : 1)
      .map(({ buffer }) => buffer),
  }));
  function takesOver(buffer: Buffer, other: Buffer): boolean {
    const [start, otherStart] = [offsets.get(buffer), offsets.get(other)];
    if (buffer === other || start === undefined || otherStart === undefined) return false;
    return start < otherStart + other.size && otherStart < start + buffer.size;
  }
  function mustWait(later: number, earlier: number): boolean {
    const [{ written, read }, before] = [uses[later]!, uses[earlier]!];
    return (
      read.includes(before.written) ||
      takesOver(written, before.written) ||
      before.read.some((each) => takesOver(written, each))
    );
  }

  const dependencies: number[][] = [];
  let lastEnds: number[] = [];
  for (let first = 0; first < ops.length; first += windowLength) {
    /** For each op of the window, a bit for every one that is complete before it begins. */
    const ancestors: bigint[] = [];
    const ends = new Set<number>();
    for (let op = first; op < Math.min(ops.length, first + windowLength); op += 1) {
      const own: number[] = [];
      let known = 0n;
      for (let earlier = op - 1; earlier >= first; earlier -= 1) {
        const bit = 1n << BigInt(earlier - first);
        if (!mustWait(op, earlier) || (known & bit) !== 0n) continue;
        own.push(earlier);
        known |= bit | ancestors[earlier - first]!;
        ends.delete(earlier);
      }
      ancestors.push(known);
      ends.add(op);
      dependencies.push(own.length > 0 ? own : lastEnds);
    }
    lastEnds = [...ends];
  }
  return dependencies;
}
