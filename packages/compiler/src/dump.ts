/** Shows what each pass has made, to whoever asks for it. */
import { sumOf } from './graph/shape.ts';
import type { Kernel } from './ir/kernel.ts';
import type { Op } from './ir/nest.ts';
import type { Lists, Plan } from './ir/plan.ts';
import { createBufferNames, indent, printGraph, printKernel, printOp } from './ir/print.ts';
import type { TiledOp } from './ir/tiling.ts';
import type { OpGroup } from './passes/launches.ts';
import type { ScratchPlan } from './passes/memory.ts';
import { summarize } from './passes/summarize.ts';

/** Is called after each pass: once for a graph, a launch or a kernel. Only `print` takes time. */
export type Dump = (pass: PassName, print: () => string) => void;

export type PassName = keyof ReturnType<typeof createPrinters>;

function createPrinters() {
  const nameOf = createBufferNames();
  const titleOf = (op: TiledOp): string => summarize(op).name;
  const ops = (list: readonly Op[]): string[] => list.flatMap((op) => printOp(op, nameOf));
  const kernel = (statements: Kernel, op: TiledOp): string[] => [
    `kernel ${titleOf(op)}:`,
    ...indent(printKernel(statements)),
  ];
  return {
    cse: printGraph,
    hoist: printGraph,
    fuse: ops,
    tile: ops,
    pack: ops,
    memory: ({ size, offsets }: ScratchPlan): string[] => [
      `${size} elements of scratch memory`,
      ...[...offsets].map(([buffer, start]) => `${nameOf(buffer)}: ${buffer.size} at ${start}`),
    ],
    launches: (groups: readonly OpGroup[]): string[] =>
      groups.flatMap((group) => [
        `launch${group.completes.map((output) => `, completes output${output}`).join('')}:`,
        ...indent('nests' in group ? group.nests.map(titleOf) : ops([group])),
      ]),
    split: (all: readonly (readonly TiledOp[])[][]): string[] =>
      all.flatMap((queues) =>
        queues.map((parts, thread) => `thread ${thread}: ${parts.map(titleOf).join(', ')}`),
      ),
    unroll: kernel,
    transpose: kernel,
    registers: kernel,
    dispatch: ({ table, starts }: Lists): string[] => [
      `${table.length} words of calls for ${starts.length === 1 ? 'one thread' : `${starts.length} threads`}`,
    ],
    emit: (kernels: Plan['kernels']): string[] => [
      `${sumOf(kernels.map(({ bytes }) => bytes))} bytes of kernels`,
      ...kernels.map(({ name, position, bytes }) => `${name}: ${bytes} bytes at ${position}`),
    ],
  };
}

export const passNames = Object.keys(createPrinters()) as readonly PassName[];

/** For each pass, the function that offers its result to `dump`, and returns it. */
export type Dumper = {
  readonly [Name in PassName]: ReturnType<typeof createPrinters>[Name] extends (
    form: infer Form,
    ...more: infer More
  ) => string[]
    ? <Given extends Form>(form: Given, ...more: More) => Given
    : never;
};

export function createDumper(dump: Dump | undefined): Dumper {
  const entries = Object.entries(createPrinters()).map(([pass, print]) => [
    pass,
    (...given: [never, never]) => (
      dump?.(pass as PassName, () => print(...given).join('\n')),
      given[0]
    ),
  ]);
  return Object.fromEntries(entries) as Dumper;
}
