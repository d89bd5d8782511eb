/** The passes, in their order: from a graph to a plan. */
import { frameSize } from './ir/kernel.ts';
import type { Buffer, Place } from './ir/layout.ts';
import { describeNest, type ExternalOp, type NestOp, type Op } from './ir/nest.ts';
import type { Address, Plan, Launch } from './ir/plan.ts';
import type { TiledOp, Tiling } from './ir/tiling.ts';
import type { Graph } from './graph/graph.ts';
import { sizeOf, sumOf } from './graph/shape.ts';
import { eliminateCommonSubexpressions } from './passes/cse.ts';
import { emit } from './passes/emit.ts';
import { fuse } from './passes/fuse/fuse.ts';
import { hoist } from './passes/hoist.ts';
import { type Call, lineBytes, writeDispatch } from './passes/dispatch.ts';
import { planScratch, type ScratchPlan } from './passes/memory.ts';
import { pack } from './passes/pack.ts';
import { allocateRegisters } from './passes/registers.ts';
import { groupLaunches } from './passes/launches.ts';
import { split } from './passes/split.ts';
import { tile } from './passes/tile.ts';
import { unroll } from './passes/unroll.ts';
import { findReach, type Reach, verifyCall } from './passes/verify.ts';
import { frameHeader, type Target } from './targets/assembler.ts';
import { createCode } from './targets/code.ts';

/** None of these changes a bit of a result. */
export interface CompileOptions {
  readonly target: Target;
  readonly threads?: number;
  /** The outputs that the host wants as soon as they are complete. */
  readonly pausesAfter?: readonly number[];
  /** The fewest cycles that are worth a thread's while. */
  readonly leastCycles?: number;
}

/** A launch has threads only if it takes so many times `leastCycles`, since they have to be started. */
const partsWorthStarting = 200;

export function compile(graph: Graph, options: CompileOptions): Plan {
  const { target, threads = 1, pausesAfter = [], leastCycles = 5000 } = options;
  const ops = schedule(fuse(hoist(eliminateCommonSubexpressions(graph)), target), target);
  const scratch = planScratch(ops);
  const memory = createAddresses(scratch);
  const code = createCode();
  const assembler = target.createAssembler(code);
  const control = assembler.writeControl();
  const kernels = new Map<string, { readonly position: number; readonly reach: Reach }>();

  function callOf({ nest, places, tiling }: TiledOp): Call {
    const description = `${describeNest(nest)} ${JSON.stringify(tiling)}`;
    const known = kernels.get(description);
    if (known !== undefined) verifyCall(known.reach, places);
    else {
      const kernel = allocateRegisters(unroll(nest, tiling, target, places.length), target);
      const reach = findReach(kernel);
      verifyCall(reach, places);
      code.align(lineBytes);
      kernels.set(description, { position: code.position(), reach });
      emit(kernel, places.length, assembler);
      code.placeConstants();
    }
    const { position } = kernels.get(description)!;
    return [{ region: 'code', bytes: position }, ...places.map(memory.addressOf)];
  }

  const launches = groupLaunches(ops, pausesAfter).map(({ completes, ...group }): Launch => {
    if (!('nests' in group)) {
      const [result, ...operands] = group.places.map(memory.addressOf);
      return { id: group.id, result: result!, operands, completes };
    }
    const cycles = sumOf(group.nests.map(({ tiling }) => tiling.cycles));
    const usedThreads = cycles >= partsWorthStarting * leastCycles ? threads : 1;
    const parts = group.nests.map((op) => split(op, usedThreads, leastCycles));
    const calls = parts.map((each) => each.map(callOf));
    return { ...writeDispatch(calls, control), completes };
  });
  return {
    code: code.bytes(),
    entry: control.enter,
    launches,
    ...memory.describe(),
    scratchBytes: 4 * scratch.size,
    frameBytes: frameHeader.bytes + 4 * frameSize,
    outputSizes: graph.outputs.map(({ shape }) => sizeOf(shape)),
  };
}

/** Tiles each nest, and packs the factors of large products. */
function schedule(ops: readonly Op[], target: Target): (TiledOp | ExternalOp)[] {
  const tilings = new Map<string, Tiling>();
  function tiled(op: NestOp): TiledOp {
    const description = describeNest(op.nest);
    if (!tilings.has(description)) tilings.set(description, tile(op.nest, target));
    return { ...op, tiling: tilings.get(description)! };
  }
  return ops.flatMap((op): (TiledOp | ExternalOp)[] => {
    if (!('nest' in op)) return [op];
    const { copies, op: product } = pack(tiled(op), target);
    return [...copies.map(tiled), product];
  });
}

/** Gives the places in buffers their addresses, and notes the inputs and constants that are used. */
function createAddresses(scratch: ScratchPlan) {
  const constants = new Map<Buffer, Plan['constants'][number]>();
  const inputSizes = new Map<number, number>();
  let constantBytes = 0;

  function startOf(buffer: Buffer): Address {
    if (buffer.kind === 'input') inputSizes.set(buffer.index, buffer.size);
    if ('index' in buffer) return { region: `${buffer.kind} ${buffer.index}`, bytes: 0 };
    if (buffer.kind !== 'constant')
      return { region: buffer.kind, bytes: 4 * (scratch.offsets.get(buffer) ?? 0) };
    if (!constants.has(buffer)) {
      constants.set(buffer, { words: buffer.words, bytes: constantBytes });
      constantBytes += Math.ceil((4 * buffer.size) / lineBytes) * lineBytes;
    }
    return { region: 'constants', bytes: constants.get(buffer)!.bytes };
  }
  return {
    addressOf({ buffer, offset }: Place): Address {
      const { region, bytes } = startOf(buffer);
      return { region, bytes: bytes + 4 * offset };
    },
    describe: () => ({ constants: [...constants.values()], constantBytes, inputSizes }),
  };
}
