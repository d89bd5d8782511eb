/**
 * Writes the list of calls that each thread runs (`../targets/assembler.ts`).
 *
 * The first thread runs all ops that are whole. An op in parts has a queue for each thread. A thread
 * takes parts from its own queue, and then from those of others (work stealing). So a slow core does
 * less, and a thread that the system keeps waiting holds nobody up before it has taken a part. One
 * counter orders it all: the first thread adds 1 to open an op, and each part adds 1 when it is done.
 */
import { range } from '../graph/shape.ts';
import type { Address, Lists } from '../ir/plan.ts';
import type { Control } from '../targets/assembler.ts';

/** The address of a routine, and its arguments. */
export type Call = readonly Address[];

/** What threads write has a cache line to itself. */
export const lineBytes = 64;

/**
 * The queues that a thread takes from, in their order. The first thread tries all, so that the op
 * gets done. The others try those that are 1, 2, 4 and so on further, which keeps their lists short.
 */
export const queuesOf = (thread: number, queueCount: number): number[] =>
  range(thread < queueCount ? queueCount : 0)
    .filter((distance) => thread === 0 || (distance & (distance - 1)) === 0)
    .map((distance) => (thread + distance) % queueCount);

/** `ops`: for each op, the calls in each queue. The counter is the first line of the region `barrier`. */
export function writeDispatch(
  ops: readonly (readonly (readonly Call[])[])[],
  control: Control,
): Lists {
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
  function append(words: readonly Address[]): Address {
    return { region: 'table', bytes: 8 * (table.push(...words) - words.length) };
  }

  const threads = ops.reduce((most, queues) => Math.max(most, queues.length), 1);
  const lists = range(threads).map((): Address[] => []);
  let [count, lineCount] = [0, 1];
  for (const queues of ops) {
    if (queues.length === 1) {
      lists[0]!.push(...queues[0]!.flat());
      continue;
    }
    const takes = queues.map((calls): Call => {
      const parts = calls.map((call) => append([...call, ...signal, routine('resume')]));
      return [routine('take'), line(lineCount++), number(calls.length), append(parts)];
    });
    const opened = count + 1;
    count = opened + queues.flat().length;
    lists.forEach((list, thread) => {
      const own = queuesOf(thread, queues.length).flatMap((queue) => takes[queue]!);
      if (thread === 0) list.push(...signal, ...own, ...waitFor(count));
      else if (own.length > 0) list.push(...waitFor(opened), ...own);
    });
  }
  const starts = lists.map((list) => {
    const start = 8 * table.length;
    for (const word of [...list, routine('leave')]) table.push(word);
    return start;
  });
  return { table, starts, barrierBytes: threads === 1 ? 0 : lineCount * lineBytes };
}
