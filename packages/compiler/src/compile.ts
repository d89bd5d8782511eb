/** The passes, in their order: from a graph to a plan. */
import type { Graph } from './graph/graph.ts';
import { sizeOf, sumOf } from './graph/shape.ts';
import { frameSize } from './ir/kernel.ts';
import { describeNest, type ExternalOp, mostPointers, type NestOp } from './ir/nest.ts';
import type { Launch, Plan } from './ir/plan.ts';
import type { TiledOp, Tiling } from './ir/tiling.ts';
import { createDumper, type Dump, type Dumper } from './dump.ts';
import { type Copies, copyPlan } from './passes/copies.ts';
import { eliminateCommonSubexpressions } from './passes/cse.ts';
import { type Call, lineBytes, writeDispatch } from './passes/dispatch.ts';
import { type EarlyStage, findEarlyOps } from './passes/early.ts';
import { emit } from './passes/emit.ts';
import { fuse } from './passes/fuse/fuse.ts';
import { hoist } from './passes/hoist.ts';
import { groupLaunches, type OpGroup } from './passes/launches.ts';
import { createAddresses, planScratch } from './passes/memory.ts';
import { pack } from './passes/pack.ts';
import { allocateRegisters } from './passes/registers.ts';
import { split } from './passes/split.ts';
import { summarize } from './passes/summarize.ts';
import { tile } from './passes/tile.ts';
import { transposeLoads } from './passes/transpose.ts';
import { unroll } from './passes/unroll.ts';
import { findReach, type Reach, verifyCall, verifyParts, verifyScratch } from './passes/verify.ts';
import { frameHeader, type Target } from './targets/assembler.ts';
import { createCode } from './targets/code.ts';

/** None of these changes a bit of a result. */
export interface CompileOptions {
  readonly target: Target;
  /** The threads of each copy. */
  readonly threads?: number;
  readonly copies?: Copies | undefined;
  /** Asks for first launches that read no late input. They leave one of the threads' cores free. */
  readonly early?: EarlyStage | undefined;
  /** The outputs that the host wants as soon as they are complete. */
  readonly pausesAfter?: readonly number[];
  /** The fewest cycles that are worth a thread's while. */
  readonly leastCycles?: number;
  /** Gives each op a launch of its own, with a summary, so that the host can time it. */
  readonly isProfiled?: boolean;
  readonly dump?: Dump | undefined;
  /** What earlier plans for this target have left. Similar graphs have mostly the same nests. */
  readonly cache?: KernelCache;
}

interface CompiledKernel {
  readonly name: string;
  /** It holds its own constants, and runs at any address that begins a cache line. */
  readonly code: Uint8Array;
  readonly reach: Reach;
}

export type KernelCache = ReturnType<typeof createKernelCache>;

/** By the description of a nest. */
export const createKernelCache = () => ({
  tilings: new Map<string, Tiling>(),
  kernels: new Map<string, CompiledKernel>(),
});

/** Shapes that keep changing would fill a cache without end. */
const mostCachedKernels = 4000;

/** A launch has threads only if it takes so many times `leastCycles`, since they have to be woken. */
const partsWorthStarting = 200;

export function compile(given: Graph, options: CompileOptions): Plan {
  const { target, threads = 1, pausesAfter = [], leastCycles = 5000, isProfiled = false } = options;
  const after = createDumper(options.dump);
  const cache = options.cache ?? createKernelCache();
  if (cache.kernels.size > mostCachedKernels) for (const each of Object.values(cache)) each.clear();
  const graph = after.hoist(hoist(after.cse(eliminateCommonSubexpressions(given))));
  const tiled = createTiler(target, cache);
  const fusion = { mostPointers, joinsProducts: true, padsLoads: false, machine: target };
  const fused = after.fuse(fuse(graph, fusion));
  const packed = after.pack(
    after.tile(fused.map((op) => ('nest' in op ? tiled(op) : op))).flatMap((op): Scheduled[] => {
      if (!('nest' in op)) return [op];
      const { copies, op: product } = pack(op, target);
      return [...copies.map((copy) => tiled({ ...copy, origin: op.origin })), product];
    }),
  );
  const early = options.early
    ? findEarlyOps(packed, options.early, ({ tiling }) => tiling.cycles)
    : new Set<Scheduled>();
  const late = packed.filter((op) => !early.has(op));
  const ops = [...early, ...late];
  const scratch = after.memory(planScratch(ops));
  verifyScratch(ops, scratch);
  const memory = createAddresses(scratch);
  const { control, kernelOf, finish } = createKernels(target, after, cache);

  function callsOf(queues: readonly (readonly TiledOp[])[]): Call[][] {
    const parts = queues.map((queue) => queue.map((op) => ({ ...op, ...kernelOf(op) })));
    verifyParts(parts.flat());
    return parts.map((queue) =>
      queue.map(({ position, places }) => [
        { region: 'code', bytes: position },
        ...places.map(memory.addressOf),
      ]),
    );
  }

  function groupsOf(some: readonly Scheduled[], pauses: readonly number[]): OpGroup[] {
    // That is usually an embedding's, and the host learns of a bad index before all else is computed.
    const firstLookup = some.find((op) => 'nest' in op && op.nest.rows !== undefined);
    return groupLaunches(some, pauses, (op) => isProfiled || op === firstLookup);
  }
  const earlyGroups = groupsOf([...early], []);
  const groups = after.launches([...earlyGroups, ...groupsOf(late, pausesAfter)]);
  const launches = groups.map(({ completes, ...group }, index): Launch => {
    if (!('nests' in group)) {
      const [result, ...operands] = group.places.map(memory.addressOf);
      return { id: group.id, origin: group.origin, result: result!, operands, completes };
    }
    const cycles = sumOf(group.nests.map(({ tiling }) => tiling.cycles));
    const allowed = index < earlyGroups.length ? threads - 1 : threads;
    const usedThreads = cycles >= partsWorthStarting * leastCycles ? allowed : 1;
    const queues = after.split(group.nests.map((op) => split(op, usedThreads, leastCycles)));
    const lists = after.dispatch(writeDispatch(queues.map(callsOf), control));
    return { ...lists, completes, ...(isProfiled && { summary: summarize(group.nests[0]!) }) };
  });
  const plan = {
    ...finish(),
    launches,
    earlyLaunches: earlyGroups.length,
    reportCount: 1,
    ...memory.describe(),
    scratchBytes: 4 * scratch.size,
    frameBytes: frameHeader.bytes + 4 * frameSize,
    outputSizes: graph.outputs.map(({ shape }) => sizeOf(shape)),
  };
  return options.copies ? copyPlan(plan, options.copies) : plan;
}

type Scheduled = TiledOp | ExternalOp;

/** Takes nests through the passes that end in machine code. Equal nests share their kernel. */
function createKernels(target: Target, after: Dumper, { kernels }: KernelCache) {
  const code = createCode();
  const control = target.createAssembler(code).writeControl();
  const positions = new Map<CompiledKernel, number>();

  function compileKernel(op: TiledOp): CompiledKernel {
    const { nest, places, tiling } = op;
    const unrolled = after.unroll(unroll(nest, tiling, target, places.length), op);
    const transposed = after.transpose(transposeLoads(unrolled, target), op);
    const kernel = after.registers(allocateRegisters(transposed, target), op);
    const reach = findReach(kernel);
    verifyCall(reach, places);
    const own = createCode();
    emit(kernel, places.length, target.createAssembler(own));
    own.placeConstants();
    return { name: summarize(op).name, code: own.bytes(), reach };
  }

  function kernelOf(op: TiledOp) {
    const description = `${describeNest(op.nest)} ${JSON.stringify(op.tiling)}`;
    const known = kernels.get(description);
    if (known !== undefined) verifyCall(known.reach, op.places);
    const kernel = known ?? kernels.set(description, compileKernel(op)).get(description)!;
    if (!positions.has(kernel)) {
      code.align(lineBytes);
      positions.set(kernel, code.position());
      code.append(kernel.code);
    }
    return { position: positions.get(kernel)!, reach: kernel.reach };
  }

  function finish(): Pick<Plan, 'code' | 'entry' | 'kernels'> {
    const symbols = [...positions].map(([{ name, code: own }, position]) => ({
      name,
      position,
      bytes: own.length,
    }));
    return { code: code.bytes(), entry: control.enter, kernels: after.emit(symbols) };
  }
  return { control, kernelOf, finish };
}

/** Equal nests are tiled once. */
function createTiler(target: Target, { tilings }: KernelCache): (op: NestOp) => TiledOp {
  return (op) => {
    const description = describeNest(op.nest);
    if (!tilings.has(description)) tilings.set(description, tile(op.nest, target));
    return { ...op, tiling: tilings.get(description)! };
  };
}
