/**
 * The zero-copy passes of a round on `jit`, on either device. Kernels read the weights and the inputs where
 * they lie, and write the gradient where it is needed next. The interfaces call this "in place".
 */
import { childrenOf, free, shardsUnder, type TreeNode } from '@lockstep/shared';
import type { InPlacePass, InPlacePhase, Source, WeightSources } from '@lockstep/tensorflow';
import type { ComputeContext } from '../compute-context.ts';
import { createDataRows, type DataRows } from '../inputs/rows.ts';
import { withNoise } from '../recipe/phase-pass.ts';
import type { CompiledPhase } from '../recipe/phases.ts';
import { areEqual } from './ahead.ts';
import type { PreparedRound, Round } from './round-device.ts';
import type { StageCache } from './stage-cache.ts';

/** One forward and backward pass over all shards of a subtree, whose inputs have been made. */
export interface ShardPass extends PreparedRound {
  readonly shards: readonly number[];
  /** Has a device compute all that is left, in the way that suits its memory, and closes the pass. */
  readonly finish: <Sum>(compute: (pass: InPlacePass, weights: WeightSources) => Sum) => Sum;
}

/** Returns the inputs of a shard, if a GPU has made them. By default, the host makes them as arrays. */
export type InputsOf = (shard: number) => Readonly<Record<string, Source>>;

type Program = ReturnType<InPlacePhase['compile']>;

export type ZeroCopy = ReturnType<typeof createZeroCopy>;

const keyOf = ({ phase, sizes, late }: Round, shards: readonly number[]): string =>
  `${phase} ${sizes[shards[0]!]} ${shards.length} ${late.join()}`;

/** Whether these shards, a subtree, are computed fastest in one pass. */
function areOnePass(round: Round, shards: readonly number[], { inPlace }: CompiledPhase): boolean {
  const { sizes, rounded, isRegular } = round;
  if (inPlace === undefined) return false;
  if (shards.length === 1) return true;
  // `--wire` rounds each gradient and each sum, which a plan for several shards would not do. A
  // short batch is too rare to be worth a plan.
  if (rounded.count > 0 || !isRegular) return false;
  return (
    shards.every((shard) => sizes[shard] === sizes[shards[0]!]) && inPlace.joins(shards.length)
  );
}

export function createZeroCopy({ runner, held }: ComputeContext, stages: StageCache) {
  /** A reader of samples for each position in a pass, since each reader reuses its buffers. */
  const dataRows: DataRows[] = [];
  /** The plans for several shards or with an early stage that have been compiled, by `keyOf`. */
  const programs = new Map<string, Program>();

  function compiledFor(round: Round, shard: number): CompiledPhase {
    const count = round.sizes[shard]!;
    return (
      runner.findCompiled(round.phase, count) ??
      runner.compiledFor(round.phase, count, held.tensors(), () => round.readRows(shard).rows)
    );
  }

  function begin(
    round: Round,
    shards: readonly number[],
    program: Program,
    inputsOf: InputsOf | undefined,
  ): ShardPass {
    const { noise } = compiledFor(round, shards[0]!);
    const drawn: Float32Array[] = [];
    const pass = program(
      shards.map((shard, position) => {
        if (inputsOf !== undefined) return inputsOf(shard);
        const drawNoise = round.random.noiseOf(round.round, shard);
        const ofLayers = noise.map(({ spec }, index) => drawNoise(spec, index));
        const own = round.readRows(shard, (dataRows[position] ??= createDataRows()));
        drawn.push(...ofLayers, ...own.drawn);
        return withNoise(own.rows, ofLayers);
      }),
    );
    return openShardPass(pass, shards, held, drawn);
  }

  /**
   * Begins the pass of shards that `areOnePass`. A plan for several shards, or with an early stage, is
   * compiled at its fourth request. Until then, several shards get undefined, and a single shard gets
   * the plan without an early stage.
   */
  function beginIfCompiled(
    round: Round,
    shards: readonly number[],
    inputsOf: InputsOf | undefined,
  ): ShardPass | undefined {
    const { compile } = compiledFor(round, shards[0]!).inPlace!;
    const key = keyOf(round, shards);
    const isPlain = shards.length === 1 && (round.late.length === 0 || !round.isRegular);
    if (!isPlain && !programs.has(key))
      stages.compileIfRepeated(key, () => programs.set(key, compile(shards.length, round.late)));
    const program = programs.get(key) ?? (shards.length === 1 ? compile(1) : undefined);
    return program && begin(round, shards, program, inputsOf);
  }

  return {
    /**
     * Decides which shards of a round share a pass. Returns a function that is asked about the
     * worker's subtrees from left to right, and about a subtree's halves if it has answered undefined.
     * `begun`, a pass that was begun early, is the first answer if it has those very shards.
     *
     * - One shard always gets a pass, unless the phase runs eagerly.
     * - Several shards that are not `areOnePass` get undefined, and each half is judged on its own.
     * - Several shards that are `areOnePass` request their plan, which is compiled at its fourth
     *   request. From that request on they get a pass, and before it undefined. Requests are counted
     *   over all rounds, and subtrees with as many shards of the same size share a plan and its count.
     *
     * Invariant: no plan is compiled that a larger one will soon replace. So within a subtree that
     * still waits for its plan, several shards get undefined and request nothing, and single shards
     * get a pass without an early stage. The bits are the same whichever passes are chosen.
     *
     * Example: a worker has shards 0 to 3 of one phase, and all four can share a pass.
     *
     *     rounds 1 to 3   0-3: undefined, 0-1: undefined, 0: pass, 1: pass,
     *                     2-3: undefined, 2: pass, 3: pass
     *     from round 4    0-3: pass
     */
    passesOf(round: Round, begun: ShardPass | undefined, inputsOf?: InputsOf) {
      /** The last shard of the subtrees whose plans this round has requested. */
      let lastRequested = -1;
      return (shards: readonly number[]): ShardPass | undefined => {
        const awaitsLargerPlan = shards[0]! <= lastRequested;
        if (awaitsLargerPlan && shards.length > 1) return undefined;
        if (!areOnePass(round, shards, compiledFor(round, shards[0]!))) return undefined;
        lastRequested = Math.max(lastRequested, shards.at(-1)!);
        const first = begun;
        begun = undefined;
        if (first !== undefined && areEqual(first.shards, shards)) return first;
        // The early pass is for other shards, and the new pass will overwrite its inputs.
        first?.close();
        // Without late networks, a plan has no early stage.
        return beginIfCompiled(awaitsLargerPlan ? { ...round, late: [] } : round, shards, inputsOf);
      };
    },
    /** Makes the inputs of a round's first pass, if its plan has been compiled. */
    prepare(round: Round, inputsOf?: InputsOf): ShardPass | undefined {
      let node: TreeNode | undefined = round.nodes[0];
      while (node !== undefined) {
        const shards = shardsUnder(node, round.sizes.length);
        const program = programs.get(keyOf(round, shards));
        if (program !== undefined && areOnePass(round, shards, compiledFor(round, shards[0]!)))
          return begin(round, shards, program, inputsOf);
        node = node.level === 0 ? undefined : childrenOf(node, round.sizes.length)[0];
      }
      return undefined;
    },
  };
}

/**
 * Ties a backend's pass to a round's shards and weights. Closing it frees the random inputs in
 * `drawn`.
 */
function openShardPass(
  pass: InPlacePass,
  shards: readonly number[],
  held: ComputeContext['held'],
  drawn: Float32Array[],
): ShardPass {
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
        // The early stage is a guess at the next round, so its error counts only if that round comes.
        failure = { error };
      }
    },
    finish(compute) {
      try {
        if (failure !== undefined) throw failure.error;
        return compute(pass, held.sources());
      } finally {
        close();
      }
    },
  };
}
