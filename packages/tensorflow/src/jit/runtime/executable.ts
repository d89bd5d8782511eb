/** Loads a compiled plan into memory, and runs it. */
import {
  type Address,
  type ExternalCall,
  IndexOutOfRange,
  type Launch,
  type Lists,
  type Plan,
  type Region,
  reportFields,
} from '@lockstep/compiler';
import { free } from '@lockstep/shared';
import { mapCode, reserveScratch } from './memory.ts';
import { refuseExecutableMemory } from './processor.ts';
import type { SystemCalls } from './system-calls.ts';
import { createThreadChoice } from './thread-choice.ts';

/** Memory that the caller provides. Its address is asked for again after each turn of the caller. */
export interface Bound {
  readonly address: () => number;
  /** In elements of 32 bits. */
  readonly size: number;
}

export interface Bindings {
  readonly inputs: readonly (Bound | undefined)[];
  readonly outputs: readonly Bound[];
  /** Computes an external node, from and to these addresses. */
  readonly callExternal?: (
    id: number,
    operands: readonly (() => number)[],
    result: () => number,
  ) => void;
  /** Is told how long each launch has taken. */
  readonly onLaunch?: ((launch: Launch, ms: number) => void) | undefined;
}

/** One run of a plan, which has to be closed. */
export interface Run {
  /** Computes until an output is complete, or else to the end. Throws `IndexOutOfRange`. */
  readonly compute: (output?: number) => void;
  readonly close: () => void;
}

export interface Executable {
  /** Where the code lies. */
  readonly address: number;
  readonly begin: (bindings: Bindings) => Run;
  /** Frees the code and the buffers. */
  readonly close: () => void;
}

export function loadPlan(calls: SystemCalls, plan: Plan): Executable {
  const code = mapCode(calls, plan.code) ?? refuseExecutableMemory();
  const address = code.address + plan.entry;
  const entry = { address, call: calls.functionAt(address), frameBytes: plan.frameBytes };
  const own = createOwnMemory(calls, plan);
  const scratch = reserveScratch(calls, plan.scratchBytes);
  const runners = new Map<Launch, RunLists>(
    plan.launches.flatMap((each) =>
      'table' in each ? [[each, openLists(calls, each, own, entry)]] : [],
    ),
  );
  let isClosed = false;

  function begin(bindings: Bindings): Run {
    const bound = checkBindings(plan, bindings);
    const memory = scratch.take();
    const fixed: Partial<Record<Region, number>> = {
      ...Object.fromEntries(ownRegions.map((region) => [region, own[region].address])),
      code: code.address,
      scratch: memory.address,
      yield: calls.yieldAddress,
      number: 0,
    };
    const baseOf = (region: Region): number => fixed[region] ?? bound.get(region)!.address();
    const find =
      ({ region, bytes }: Address) =>
      (): number =>
        baseOf(region) + bytes;
    const callExternal = ({ id, operands, result }: ExternalCall): void =>
      bindings.callExternal!(id, operands.map(find), find(result));
    const completed = new Set<number | undefined>();
    let next = 0;
    let isOpen = true;
    return {
      compute(output) {
        if (isClosed || !isOpen) throw new Error('a plan cannot run after it was closed');
        while (next < plan.launches.length && !completed.has(output)) {
          const launch = plan.launches[next++]!;
          const startMs = performance.now();
          if ('table' in launch) runners.get(launch)!(baseOf);
          else callExternal(launch);
          bindings.onLaunch?.(launch, performance.now() - startMs);
          for (const each of launch.completes) completed.add(each);
        }
      },
      close() {
        if (isOpen) memory.release();
        isOpen = false;
      },
    };
  }

  return {
    address: code.address,
    begin,
    close() {
      if (isClosed) return;
      isClosed = true;
      code.release();
      scratch.close();
      own.release();
    },
  };
}

type RunLists = (baseOf: (region: Region) => number) => void;

/** The function that each thread calls with its frame. */
interface Entry {
  readonly address: number;
  readonly call: (frame: number) => void;
  readonly frameBytes: number;
}

/** Returns the function that runs a launch on its threads. */
function openLists(
  calls: SystemCalls,
  lists: Lists,
  own: ReturnType<typeof createOwnMemory>,
  entry: Entry,
): RunLists {
  const writeTable = indexTable(lists);
  const choice = createThreadChoice(lists.starts.length);
  return (baseOf) => {
    writeTable(own.table.words, baseOf);
    own.barrier.words.fill(0, 0, lists.barrierBytes / 4);
    const [first, ...others] = lists.starts.map((start, thread) => {
      writeAddress(own.frames.words, (thread * entry.frameBytes) / 4, own.table.address + start);
      return own.frames.address + thread * entry.frameBytes;
    });
    const startMs = performance.now();
    // The first thread does the parts of any that is not started.
    const started = choice.startsThreads() ? others : [];
    const joins = started.map((frame) => calls.startThread(entry.address, frame));
    entry.call(first!);
    for (const join of joins) join?.();
    choice.note(performance.now() - startMs);
    const [height = 0, index, isScatter] = own.report.words;
    if (height === 0) return;
    own.report.words.fill(0);
    throw new IndexOutOfRange(isScatter === 1 ? 'scatterAdd' : 'gather', index!, height);
  };
}

/** The plan's proof of safety holds for memory of these sizes. */
function checkBindings(plan: Plan, { inputs, outputs }: Bindings): Map<Region, Bound> {
  const bound = new Map<Region, Bound>();
  function bind(region: Region, given: Bound | undefined, size: number): void {
    if (given?.size !== size)
      throw new Error(`the ${region} of a plan has ${size} elements, not ${given?.size}`);
    bound.set(region, given);
  }
  for (const [index, size] of plan.inputSizes) bind(`input ${index}`, inputs[index], size);
  plan.outputSizes.forEach((size, index) => bind(`output ${index}`, outputs[index], size));
  return bound;
}

const ownRegions = ['constants', 'table', 'barrier', 'report', 'frames'] as const;

/** The memory that belongs to a plan alone, in one array. Each part begins at a cache line. */
function createOwnMemory(calls: SystemCalls, plan: Plan) {
  const lists = plan.launches.filter((each) => 'table' in each);
  const most = (bytesOf: (each: Lists) => number): number =>
    lists.reduce((bytes, each) => Math.max(bytes, bytesOf(each)), 0);
  const sizes = {
    constants: plan.constantBytes,
    table: most(({ table }) => 8 * table.length),
    barrier: most(({ barrierBytes }) => barrierBytes),
    report: 4 * reportFields.length,
    frames: most(({ starts }) => starts.length * plan.frameBytes),
  };
  const lineBytes = 64;
  const memory = new Uint8Array(
    Object.values(sizes).reduce((sum, bytes) => sum + bytes + lineBytes, 0),
  );
  const start = calls.addressOf(memory);
  let end = start;
  const parts = ownRegions.map((region) => {
    const address = Math.ceil(end / lineBytes) * lineBytes;
    end = address + sizes[region];
    return [
      region,
      { address, words: new Int32Array(memory.buffer, address - start, sizes[region] / 4) },
    ] as const;
  });
  const own = Object.fromEntries(parts) as Record<
    (typeof ownRegions)[number],
    (typeof parts)[number][1]
  >;
  for (const { words, bytes } of plan.constants) own.constants.words.set(words, bytes / 4);
  return { ...own, release: () => free(memory) };
}

function writeAddress(words: Int32Array, at: number, address: number): void {
  const high = Math.floor(address / 2 ** 32);
  words[at] = address - high * 2 ** 32;
  words[at + 1] = high;
}

/** Returns the function that writes a table with the present addresses of its regions. */
function indexTable({
  table,
}: Lists): (words: Int32Array, baseOf: (region: Region) => number) => void {
  const regions = [...new Set(table.map(({ region }) => region))];
  const indices = new Map(regions.map((region, index) => [region, index]));
  const regionOf = Int32Array.from(table, ({ region }) => indices.get(region)!);
  const bytesOf = Float64Array.from(table, ({ bytes }) => bytes);
  return (words, baseOf) => {
    const bases = Float64Array.from(regions.map(baseOf));
    for (let at = 0; at < regionOf.length; at += 1)
      writeAddress(words, 2 * at, bases[regionOf[at]!]! + bytesOf[at]!);
  };
}
