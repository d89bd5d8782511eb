/**
 * The passes of a round on `jit`, without tensors. Kernels read the weights in shared memory or in their
 * message, and write the gradient into the answer.
 */
import {
  childrenOf,
  emptyFlat,
  free,
  type ShardOutcome,
  shardsUnder,
  type TreeNode,
} from '@lockstep/shared';
import type { InPlacePass, InPlacePhase } from '@lockstep/tensorflow';
import type { ComputeContext } from '../compute-context.ts';
import { createDataRows, type DataRows } from '../inputs/rows.ts';
import type { Offer, Rows } from '../inputs/tensors.ts';
import { holdShardSum, type HostSum, isLazy } from '../recipe/lazy-sum.ts';
import { withNoise } from '../recipe/phase-pass.ts';
import type { CompiledPhase } from '../recipe/phases.ts';
import { areEqual } from './ahead.ts';
import { hasCounted, readOutcome } from './outcomes.ts';
import type { PreparedRound, Round } from './round-device.ts';
import type { StageCache } from './stage-cache.ts';

/** The pass of a subtree's shards, whose inputs have been made. */
export interface Pass extends PreparedRound {
  readonly shards: readonly number[];
  /**
   * Computes the sum, and closes the pass. Undefined if all samples of a shard may be masked out, a case
   * that `RecipeRunner.lazyGradient` handles.
   */
  readonly finish: (
    offered: Offer,
  ) => { readonly sum: HostSum; readonly outcomes: ShardOutcome[] } | undefined;
}

type Program = ReturnType<InPlacePhase['compile']>;

export type InPlace = ReturnType<typeof createInPlace>;

export function createInPlace({ recipe, runner, held }: ComputeContext, stages: StageCache) {
  /** The shards of one pass need their own memories. */
  const dataRows: DataRows[] = [];
  const programs = new Map<string, Program>();

  function readRows(round: Round, shard: number, position: number, drawn: Float32Array[]): Rows {
    const declared = round.random.take(round.round, shard, recipe.phases[round.phase]!.inputs);
    drawn.push(...Object.values(declared));
    return { ...declared, ...(dataRows[position] ??= createDataRows())(round.fieldsOf(shard)) };
  }

  function compiledFor(round: Round, shard: number): CompiledPhase {
    const count = round.sizes[shard]!;
    return (
      runner.findCompiled(round.phase, count) ??
      runner.compiledFor(round.phase, count, held.tensors(), () => readRows(round, shard, 0, []))
    );
  }

  /** Whether these shards, a subtree, are computed fastest in one pass. */
  function areOnePass(round: Round, shards: readonly number[]): boolean {
    const { sizes, rounded, isRegular } = round;
    const { inPlace } = compiledFor(round, shards[0]!);
    if (inPlace === undefined || shards.length === 1) return inPlace !== undefined;
    // `--wire` rounds each gradient and each sum. Another size of batch is seldom worth compiling for.
    if (rounded.count > 0 || !isRegular) return false;
    return (
      shards.every((shard) => sizes[shard] === sizes[shards[0]!]) && inPlace.joins(shards.length)
    );
  }

  const keyOf = ({ phase, sizes, late }: Round, shards: readonly number[]): string =>
    `${phase} ${sizes[shards[0]!]} ${shards.length} ${late.join()}`;

  function begin(round: Round, shards: readonly number[], program: Program): Pass {
    const { noise } = compiledFor(round, shards[0]!);
    const drawn: Float32Array[] = [];
    const pass = program(
      shards.map((shard, position) => {
        const drawNoise = round.random.noiseOf(round.round, shard);
        const ofLayers = noise.map(({ spec }, index) => drawNoise(spec, index));
        drawn.push(...ofLayers);
        return withNoise(readRows(round, shard, position, drawn), ofLayers);
      }),
    );
    return completePass(pass, shards, held, drawn);
  }

  /**
   * Begins shards that `areOnePass`. A plan for several of them, or with an early stage, is compiled
   * once it has proved usual. Until then this returns undefined for several.
   */
  function beginIfUsual(round: Round, shards: readonly number[]): Pass | undefined {
    const { compile } = compiledFor(round, shards[0]!).inPlace!;
    const key = keyOf(round, shards);
    const isPlain = shards.length === 1 && (round.late.length === 0 || !round.isRegular);
    if (!isPlain && !programs.has(key))
      stages.onceUsual(key, () => programs.set(key, compile(shards.length, round.late)));
    const program = programs.get(key) ?? (shards.length === 1 ? compile(1) : undefined);
    return program && begin(round, shards, program);
  }

  return {
    /**
     * Returns the function that finds the pass for each subtree of a round, in ascending order. It returns
     * undefined where the shards are to be computed otherwise. `begun`: the round's first pass.
     */
    passesOf(round: Round, begun: Pass | undefined) {
      let lastTried = -1;
      return (shards: readonly number[]): Pass | undefined => {
        // The parts of shards that can be joined are neither joined nor given an early stage: that
        // would compile a plan for a few rounds.
        const isPart = shards[0]! <= lastTried;
        if ((isPart && shards.length > 1) || !areOnePass(round, shards)) return undefined;
        lastTried = Math.max(lastTried, shards.at(-1)!);
        const first = begun;
        begun = undefined;
        if (first !== undefined && areEqual(first.shards, shards)) return first;
        // Its inputs are about to be overwritten.
        first?.close();
        return beginIfUsual(isPart ? { ...round, late: [] } : round, shards);
      };
    },
    /** Makes the inputs of a round's first pass, if its plan has been compiled. */
    prepare(round: Round): Pass | undefined {
      let node: TreeNode | undefined = round.nodes[0];
      while (node !== undefined) {
        const shards = shardsUnder(node, round.sizes.length);
        const program = programs.get(keyOf(round, shards));
        if (program !== undefined && areOnePass(round, shards))
          return begin(round, shards, program);
        node = node.level === 0 ? undefined : childrenOf(node, round.sizes.length)[0];
      }
      return undefined;
    },
  };
}

/** Gives a pass its weights, and reads its results. It takes over the arrays that were `drawn` for it. */
function completePass(
  pass: InPlacePass,
  shards: readonly number[],
  held: ComputeContext['held'],
  drawn: Float32Array[],
): Pass {
  let failure: { readonly error: unknown } | undefined;
  function close(): void {
    pass.close();
    drawn.splice(0).forEach(free);
  }
  return {
    shards,
    close,
    beginEarly() {
      try {
        pass.computeEarly(held.sources());
      } catch (error) {
        // It is an error only if the round does come.
        failure = { error };
      }
    },
    finish(offered) {
      try {
        if (failure !== undefined) throw failure.error;
        const found = pass.finish(held.sources(), (length) => offered(length) ?? emptyFlat(length));
        const sum = holdShardSum(found);
        const outcomes = shards.map((shard, position) =>
          readOutcome(shard, found.metricNames, found.scalars[position]!),
        );
        if (outcomes.every(hasCounted)) return { sum, outcomes };
        if (isLazy(sum)) sum.release();
        return undefined;
      } finally {
        close();
      }
    },
  };
}
