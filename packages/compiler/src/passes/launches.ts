/** Groups ops into launches, between which the host has its turn. */
import type { ExternalOp, NestOp, Op } from '../ir/nest.ts';
import type { TiledOp } from '../ir/tiling.ts';

export type OpGroup<Nested = TiledOp> = ({ readonly nests: Nested[] } | ExternalOp) & {
  readonly completes: number[];
};

/**
 * A launch ends before and after each external op, and once one of `pausesAfter`, outputs, is
 * complete. It also ends after each op that `isLast`.
 */
export function groupLaunches<Nested extends NestOp>(
  ops: readonly (Nested | ExternalOp)[],
  pausesAfter: readonly number[],
  isLast: (op: Nested) => boolean = () => false,
): OpGroup<Nested>[] {
  const lastWrites = new Map<number, Op>();
  const outputOf = ({ places: [result] }: Op): number =>
    result!.buffer.kind === 'output' ? result!.buffer.index : -1;
  for (const op of ops) lastWrites.set(outputOf(op), op);
  const groups: OpGroup<Nested>[] = [];
  let open: { readonly nests: Nested[]; readonly completes: number[] } | undefined;
  for (const op of ops) {
    if (!('nest' in op)) {
      groups.push({ ...op, completes: [] });
      open = undefined;
      continue;
    }
    if (open === undefined) groups.push((open = { nests: [], completes: [] }));
    open.nests.push(op);
    const output = outputOf(op);
    const isComplete = output !== -1 && lastWrites.get(output) === op;
    if (isComplete) open.completes.push(output);
    if (isLast(op) || (isComplete && pausesAfter.includes(output))) open = undefined;
  }
  return groups;
}
