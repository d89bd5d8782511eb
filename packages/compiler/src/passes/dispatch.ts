/**
 * Writes the list of calls that each thread runs (`../targets/assembler.ts`).
 *
 * The first thread runs all ops that are whole. Of an op in parts, each thread claims its own, and
 * the first thread then claims those that nobody has begun. So a thread that the system keeps waiting
 * holds nobody up. One counter orders it all: the first thread adds 1 to open an op, and each part
 * adds 1 when it is done.
 */
import type { Address, Lists } from '../ir/plan.ts';
import { range } from '../graph/shape.ts';
import type { Control } from '../targets/assembler.ts';

/** The address of a routine, and its arguments. */
export type Call = readonly Address[];

/** What threads write has a cache line to itself. */
export const lineBytes = 64;

/** The counter is the first line of the region `barrier`, and the flags follow it. */
export function writeDispatch(ops: readonly (readonly Call[])[], control: Control): Lists {
  const table: Address[] = [];
  const number = (bytes: number): Address => ({ region: 'number', bytes });
  const routine = (name: keyof Control): Address => ({ region: 'code', bytes: control[name] });
  const line = (index: number): Address => ({ region: 'barrier', bytes: index * lineBytes });
  const signal = [routine('signal'), line(0)];
  const waitFor = (count: number): Call => [
    routine('wait'),
    line(0),
    number(count),
    { region: 'yield', bytes: 0 },
  ];
  function pushClaimed(call: Call, flag: number): void {
    const after: Address = {
      region: 'table',
      bytes: 8 * (table.length + 3 + call.length + signal.length),
    };
    table.push(routine('claim'), line(flag), after, ...call, ...signal);
  }

  const threads = ops.reduce((most, parts) => Math.max(most, parts.length), 1);
  let count = 0;
  const starts = range(threads).map((thread) => {
    const start = 8 * table.length;
    count = 0;
    for (const parts of ops) {
      if (parts.length === 1) {
        if (thread === 0) table.push(...parts[0]!);
        continue;
      }
      const opened = count + 1;
      count += parts.length + 1;
      if (thread === 0) {
        table.push(...signal, ...parts[0]!, ...signal);
        parts.forEach((call, part) => part > 0 && pushClaimed(call, opened + part));
        table.push(...waitFor(count));
      } else if (thread < parts.length) {
        table.push(...waitFor(opened));
        pushClaimed(parts[thread]!, opened + thread);
      }
    }
    table.push(routine('leave'));
    return start;
  });
  return { table, starts, barrierBytes: threads === 1 ? 0 : (count + 1) * lineBytes };
}
