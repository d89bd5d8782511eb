/** Loads a compiled plan into memory, and runs it. */
import {
  type Address,
  type ExternalCall,
  IndexOutOfRange,
  type Launch,
  type Lists,
  type Plan,
  type Region,
} from '@lockstep/compiler';
import { free } from '@lockstep/shared';
import type { TensorInfo } from '@tensorflow/tfjs';
import { mapCode, type Mapping, reserveScratch } from './memory.ts';
import { refuseExecutableMemory } from './processor.ts';
import type { SystemCalls } from './system-calls.ts';
import { createThreadChoice } from './thread-choice.ts';
import { threadPoolOf } from './threads.ts';

/** Memory that the caller provides. Its address is asked for again after each turn of the caller. */
export interface Bound {
  readonly address: () => number;
  /** In elements of 32 bits. */
  readonly size: number;
  /** The tensor whose elements these are. A GPU may have them, and then does not ask for their address. */
  readonly tensor?: TensorInfo;
}

/** An array that was freed has no elements any more, which a plan refuses. */
export const boundArray = (calls: SystemCalls, values: Float32Array | Int32Array): Bound => ({
  address: () => calls.addressOf(values),
  // V8 may move a short array until its buffer is asked for.
  get size() {
    return values.buffer.byteLength === 0 ? 0 : values.length;
  },
});

/** A call of the host, or generated code. */
export type TimedLaunch = (Pick<ExternalCall, 'id' | 'origin'> | object) & Pick<Launch, 'summary'>;

/** An entry of `inputs` or `outputs` has to be there only once a launch uses it. */
export interface Bindings {
  readonly inputs: readonly (Bound | undefined)[];
  readonly outputs: readonly (Bound | undefined)[];
  /** Computes an external node, from and to these addresses. */
  readonly callExternal?: (
    id: number,
    operands: readonly (() => number)[],
    result: () => number,
  ) => void;
  /** Is told how long each launch has taken. */
  readonly onLaunch?: ((launch: TimedLaunch, ms: number) => void) | undefined;
}

/** One run of a plan, which has to be closed. */
export interface Run {
  /** Computes until an output is complete, or else to the end. Throws `IndexOutOfRange`. */
  readonly compute: (output?: number) => void;
  /** Computes the launches that read no late input. Throws `IndexOutOfRange`. */
  readonly computeEarly: () => void;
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
  const locators = createLocators(plan, {
    ...Object.fromEntries(ownRegions.map((region) => [region, own[region].address])),
    code: code.address,
    yield: calls.yieldAddress,
    number: 0,
  });
  const runners = plan.launches.map((each): ((memory: RunMemory) => void) =>
    'table' in each ? openLists(calls, each, locators, own, entry) : openExternal(each, locators),
  );
  let isClosed = false;

  function begin(bindings: Bindings): Run {
    /** A run that has only been prepared takes no memory from others. */
    let mapping: Mapping | undefined;
    const memory = { bindings, scratch: () => (mapping ??= scratch.take()).address };
    const completed = new Set<number | undefined>();
    let next = 0;
    let isOpen = true;
    function computeUntil(end: number, output?: number): void {
      if (isClosed || !isOpen) throw new Error('a plan cannot run after it was closed');
      while (next < end && !completed.has(output)) {
        const launch = plan.launches[next]!;
        const startMs = performance.now();
        runners[next++]!(memory);
        bindings.onLaunch?.(launch, performance.now() - startMs);
        for (const each of launch.completes) completed.add(each);
      }
    }
    return {
      compute: (output) => computeUntil(plan.launches.length, output),
      computeEarly: () => computeUntil(plan.earlyLaunches),
      close() {
        if (isOpen) mapping?.release();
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

/** The memory that differs between the runs of a plan. */
interface RunMemory {
  readonly bindings: Bindings;
  readonly scratch: () => number;
}

/** For each region but `table`, the function that returns its present address. */
type Locators = ReadonlyMap<Region, (memory: RunMemory) => number>;

/** For the region of each input and output, the function that finds its memory among the bindings. */
export function createBinders(
  plan: Pick<Plan, 'inputSizes' | 'outputSizes'>,
): Map<Region, (bindings: Bindings) => Bound> {
  const binders = new Map<Region, (bindings: Bindings) => Bound>();
  function bind(kind: 'input' | 'output', index: number, size: number): void {
    binders.set(`${kind} ${index}`, ({ inputs, outputs }) => {
      const given = (kind === 'input' ? inputs : outputs)[index];
      // The plan's proof of safety holds for memory of this size.
      if (given?.size !== size)
        throw new Error(`the ${kind} ${index} of a plan has ${size} elements, not ${given?.size}`);
      return given;
    });
  }
  for (const [index, size] of plan.inputSizes) bind('input', index, size);
  plan.outputSizes.forEach((size, index) => bind('output', index, size));
  return binders;
}

function createLocators(plan: Plan, fixed: Readonly<Record<string, number>>): Locators {
  const locators = new Map<Region, (memory: RunMemory) => number>();
  for (const [region, find] of createBinders(plan))
    locators.set(region, ({ bindings }) => find(bindings).address());
  for (const [region, address] of Object.entries(fixed))
    locators.set(region as Region, () => address);
  return locators.set('scratch', ({ scratch }) => scratch());
}

function openExternal({ id, operands, result }: ExternalCall, locators: Locators) {
  return (memory: RunMemory): void => {
    const find =
      ({ region, bytes }: Address) =>
      (): number =>
        locators.get(region)!(memory) + bytes;
    memory.bindings.callExternal!(id, operands.map(find), find(result));
  };
}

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
  locators: Locators,
  own: ReturnType<typeof createOwnMemory>,
  entry: Entry,
): (memory: RunMemory) => void {
  const table = createTable(calls, lists, locators);
  const startThread = threadPoolOf(calls);
  const choice = createThreadChoice(lists.starts.length);
  const [first, ...others] = lists.starts.map(
    (_, thread) => own.frames.address + thread * entry.frameBytes,
  );
  return (memory) => {
    const address = table.update(memory);
    own.barrier.words.fill(0, 0, lists.barrierBytes / 4);
    lists.starts.forEach((start, thread) =>
      writeAddress(own.frames.words, (thread * entry.frameBytes) / 4, address + start),
    );
    const startMs = performance.now();
    const joins = choice.startsThreads()
      ? others.map((frame) => startThread(entry.address, frame))
      : [];
    entry.call(first!);
    for (const [index, frame] of others.entries()) if (!joins[index]) entry.call(frame);
    for (const join of joins) join?.();
    choice.note(performance.now() - startMs);
    throwReported(own.report.words);
  };
}

/** Throws for the first index that a copy of the plan has found out of range. */
function throwReported(reports: Int32Array): void {
  for (let at = 0; at < reports.length; at += lineBytes / 4) {
    if (reports[at] === 0) continue;
    const [height, index, isScatter] = reports.slice(at);
    reports.fill(0);
    throw new IndexOutOfRange(isScatter === 1 ? 'scatterAdd' : 'gather', index!, height!);
  }
}

const lineBytes = 64;
const ownRegions = ['constants', 'barrier', 'report', 'frames'] as const;

/** The memory that belongs to a plan alone, in one array. Each part begins at a cache line. */
function createOwnMemory(calls: SystemCalls, plan: Plan) {
  const lists = plan.launches.filter((each) => 'table' in each);
  const most = (bytesOf: (each: Lists) => number): number =>
    lists.reduce((bytes, each) => Math.max(bytes, bytesOf(each)), 0);
  const sizes = {
    constants: plan.constantBytes,
    barrier: most(({ barrierBytes }) => barrierBytes),
    report: lineBytes * plan.reportCount,
    frames: most(({ starts }) => starts.length * plan.frameBytes),
  };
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

/** The table of a launch. `update` writes the addresses of those regions that have moved, and returns its own. */
function createTable(calls: SystemCalls, { table }: Lists, locators: Locators) {
  const words = new Int32Array(new ArrayBuffer(8 * table.length));
  const address = calls.addressOf(words);
  /** By region, pairs of a position in `words` and the bytes into the region that it names. */
  const uses = new Map<Region, number[]>();
  table.forEach(({ region, bytes }, at) =>
    (uses.get(region) ?? uses.set(region, []).get(region)!).push(2 * at, bytes),
  );
  const regions = [...uses].map(([region, pairs]) => ({
    locate: locators.get(region) ?? (() => address),
    pairs: Float64Array.from(pairs),
    base: -1,
  }));
  return {
    update(memory: RunMemory): number {
      for (const region of regions) {
        const { locate, pairs, base } = region;
        if ((region.base = locate(memory)) === base) continue;
        for (let at = 0; at < pairs.length; at += 2)
          writeAddress(words, pairs[at]!, region.base + pairs[at + 1]!);
      }
      return address;
    },
  };
}
