/** The passes for an NVIDIA GPU, in their order: from a graph to kernels in PTX, and their launches. */
import { createDumper, type Dump } from './dump.ts';
import { findDependencies } from './gpu/dependencies.ts';
import { type Card, type GpuKernel, misalignmentOf } from './gpu/kernel.ts';
import { writePlainKernel } from './gpu/plain-kernel.ts';
import { writeProductKernel } from './gpu/product-kernel.ts';
import { asProduct } from './gpu/product.ts';
import { describeTile, tilesFor } from './gpu/tiles.ts';
import type { Graph } from './graph/graph.ts';
import { sizeOf } from './graph/shape.ts';
import type { Place } from './ir/layout.ts';
import { describeNest, type Lookup, type NestOp } from './ir/nest.ts';
import type { Address, ExternalCall, OpSummary, Plan } from './ir/plan.ts';
import { eliminateCommonSubexpressions } from './passes/cse.ts';
import { findEarlyOps } from './passes/early.ts';
import { fuse } from './passes/fuse/fuse.ts';
import { hoist } from './passes/hoist.ts';
import { groupLaunches } from './passes/launches.ts';
import { createAddresses, planScratch } from './passes/memory.ts';
import { summarizeNest } from './passes/summarize.ts';
import { verifyScratch } from './passes/verify.ts';

/** None of these changes a bit of a result. */
export interface GpuOptions {
  readonly card: Card;
  /** Asks for a first launch that reads none of these inputs. */
  readonly lateInputs?: readonly number[] | undefined;
  readonly dump?: Dump | undefined;
}

/** One way to compute a nest. */
export interface Variant {
  /** For people: its tile, if it has one. */
  readonly name: string;
  /** Writes the kernel, and proves its bounds for every call of the plan. */
  readonly write: () => GpuKernel;
}

/** Equal nests share their kernel. */
export interface GpuNest extends Omit<OpSummary, 'tile' | 'origin'> {
  /** They all give the same bits. The likeliest to be the fastest comes first. */
  readonly variants: readonly Variant[];
  /** Whether a second call leaves the same result. */
  readonly isRepeatable: boolean;
}

export interface GpuExternalCall extends ExternalCall {
  /** The elements of the result, and then of each operand. */
  readonly sizes: readonly number[];
}

export interface KernelCall extends Pick<OpSummary, 'origin'> {
  readonly nest: GpuNest;
  /** One for each pointer. */
  readonly addresses: readonly Address[];
  /** The positions of the calls in the same launch that have to be complete before this one. */
  readonly after: readonly number[];
}

export interface GpuPlan extends Pick<
  Plan,
  'earlyLaunches' | 'constants' | 'constantBytes' | 'scratchBytes' | 'inputSizes' | 'outputSizes'
> {
  /** They run one after the other. The calls of one make a CUDA graph. */
  readonly launches: readonly ({ readonly calls: readonly KernelCall[] } | GpuExternalCall)[];
  /**
   * Each has two words in the region `report`, which begin as zeros. If the second is not, the first is an
   * index that was out of range.
   */
  readonly lookups: readonly Pick<Lookup, 'operation' | 'height'>[];
}

/** A kernel takes its pointers from a parameter, and one product is all that its threads have registers for. */
const fusion = { mostPointers: 24, joinsProducts: false, padsLoads: true };

export function compileForGpu(given: Graph, { card, lateInputs, dump }: GpuOptions): GpuPlan {
  const after = createDumper(dump);
  const graph = after.hoist(hoist(after.cse(eliminateCommonSubexpressions(given))));
  const fused = after.fuse(fuse(graph, fusion));
  // A GPU computes all that it can while it waits.
  const early = findEarlyOps(
    lateInputs ? fused : [],
    { lateInputs: lateInputs ?? [], cycles: 0 },
    () => 0,
  );
  const late = fused.filter((op) => !early.has(op));
  const ops = [...early, ...late];
  const scratch = after.memory(planScratch(ops));
  verifyScratch(ops, scratch);
  const memory = createAddresses(scratch);
  const nestOf = createNests(card);
  const lookups: Lookup[] = [];

  function addressesOf({ nest, places }: NestOp): Address[] {
    const reportBytes = nest.rows && 8 * (lookups.push(nest.rows.lookup) - 1);
    return places.map((place) =>
      place.buffer.kind === 'report'
        ? { region: 'report', bytes: reportBytes! }
        : memory.addressOf(place),
    );
  }
  const earlyGroups = groupLaunches([...early], []);
  const launches = [...earlyGroups, ...groupLaunches(late, [])].map(
    (group): GpuPlan['launches'][number] => {
      if (!('nests' in group)) {
        const [result, ...operands] = group.places.map(memory.addressOf);
        return {
          id: group.id,
          origin: group.origin,
          result: result!,
          operands,
          sizes: group.sizes,
        };
      }
      const dependencies = findDependencies(group.nests, scratch);
      return {
        calls: group.nests.map((op, at) => ({
          nest: nestOf(op),
          origin: op.origin ?? '',
          addresses: addressesOf(op),
          after: dependencies[at]!,
        })),
      };
    },
  );
  return {
    launches,
    earlyLaunches: earlyGroups.length,
    lookups,
    ...memory.describe(),
    scratchBytes: 4 * scratch.size,
    outputSizes: graph.outputs.map(({ shape }) => sizeOf(shape)),
  };
}

/** Returns the function that gives equal ops the same `GpuNest`. */
function createNests(card: Card): (op: NestOp) => GpuNest {
  const known = new Map<string, { readonly nest: GpuNest; readonly uses: (readonly Place[])[] }>();
  return (op) => {
    // The code has the alignment of each pointer, and the ends of each padded axis.
    const places = op.places.map(({ buffer, offset }) =>
      buffer.kind === 'axis' ? `${offset} of ${buffer.size}` : misalignmentOf(offset),
    );
    const description = `${describeNest(op.nest)} ${places.join()}`;
    if (!known.has(description)) {
      const uses: (readonly Place[])[] = [];
      const variantOf = (name: string, write: () => GpuKernel): Variant => ({
        name,
        write() {
          const kernel = write();
          uses.forEach(kernel.verify);
          return kernel;
        },
      });
      const product = asProduct(op.nest);
      const variants = product
        ? tilesFor(product, card).map((tile) =>
            variantOf(describeTile(tile), () => writeProductKernel(op, card, product, tile)),
          )
        : [variantOf('', () => writePlainKernel(op, card))];
      known.set(description, {
        nest: {
          ...summarizeNest(op),
          variants,
          isRepeatable: op.nest.rows?.lookup.operation !== 'scatterAdd',
        },
        uses,
      });
    }
    const { nest, uses } = known.get(description)!;
    uses.push(op.places);
    return nest;
  };
}
