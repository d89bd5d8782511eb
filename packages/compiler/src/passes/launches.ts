/** Groups ops into launches, between which the host has its turn. */
import type { ExternalOp, Op } from '../ir/nest.ts';
import type { TiledOp } from '../ir/tiling.ts';

export type OpGroup = ({ readonly nests: TiledOp[] } | ExternalOp) & {
  readonly completes: number[];
};

/**
 * A launch ends before and after each external op, and once one of `pausesAfter`, outputs, is
 * complete. It also ends after the first lookup, usually an embedding's, so that the host learns of a
 * bad index before all else is computed. With `isEachAlone`, it ends after every op.
 */
export function groupLaunches(
  ops: readonly (TiledOp | ExternalOp)[],
  pausesAfter: readonly number[],
  isEachAlone = false,
): OpGroup[] {
  const lastWrites = new Map<number, Op>();
  const outputOf = ({ places: [result] }: Op): number =>
    result!.buffer.kind === 'output' ? result!.buffer.index : -1;
  for (const op of ops) lastWrites.set(outputOf(op), op);
  const firstLookup = ops.find((op) => 'nest' in op && op.nest.rows !== undefined);
  const groups: OpGroup[] = [];
  let open: Extract<OpGroup, { nests: unknown }> | undefined;
  for (const op of ops) {
    if (!('nest' in op)) {
      groups.push({ ...op, completes: [] });
      open = undefined;
      continue;
    }
    if (open === undefined || isEachAlone) groups.push((open = { nests: [], completes: [] }));
    open.nests.push(op);
    const output = outputOf(op);
    const isComplete = output !== -1 && lastWrites.get(output) === op;
    if (isComplete) open.completes.push(output);
    if (op === firstLookup || (isComplete && pausesAfter.includes(output))) open = undefined;
  }
  return groups;
}
