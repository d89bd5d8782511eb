/** Sums of gradients that a worker of a mesh keeps for the current round, by the WORK that they answer. */
import { createSendMemory, type Fence, inParts, type Parts } from '@lockstep/shared';
import { MissingSlices } from './inbox.ts';
import type { SlicesOf } from './mesh.ts';

export type KeptSums = ReturnType<typeof createKeptSums>;

export function createKeptSums() {
  let round = '';
  const sums = new Map<number, SlicesOf>();
  const memory = createSendMemory();
  const roundOf = ({ runId, term, round: number }: Fence): string => `${runId} ${term} ${number}`;
  return {
    /** Keeps a copy of a WORK's sums, over those of an earlier round: once that was committed, all members had them. */
    *keep(fence: Fence, workId: number, kept: SlicesOf): Parts<void> {
      if (roundOf(fence) !== round) sums.clear();
      round = roundOf(fence);
      const flats: Float32Array[] = [];
      for (const flat of kept.flats) {
        const copy = memory.take(flat.length, round);
        yield* inParts(flat.length, (start, end) => copy.set(flat.subarray(start, end), start));
        flats.push(copy);
      }
      sums.set(workId, { ...kept, flats });
    },
    /** Returns the sums that answer several WORKs. Throws `MissingSlices` if one is not kept. */
    of(fence: Fence, workIds: readonly number[]): SlicesOf {
      const found = roundOf(fence) === round ? workIds.flatMap((workId) => sums.get(workId) ?? []) : [];
      const flats = found.flatMap((each) => each.flats);
      if (found.length < workIds.length || flats.length === 0) throw new MissingSlices([]);
      return { ...found[0]!, nodes: found.flatMap((each) => each.nodes), flats };
    },
  };
}
