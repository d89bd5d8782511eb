/**
 * Caches the phases that are compiled in stages. An entry serves every shard of the same size, so
 * getting other shards needs no recompiling. A batch has at most two shard sizes, which bounds the
 * cache.
 *
 * Stages are used only after they have given the same bits as the whole graph. If they do not, or
 * cannot be compiled, the worker warns and runs that phase as one graph.
 */
import { systemClock } from '@lockstep/shared';
import {
  type Cut,
  gpuFailure,
  type PhaseInputs,
  type PhaseOutputs,
  type StageOptions,
  type Stages,
} from '@lockstep/tensorflow';
import type { ComputeContext } from '../compute-context.ts';
import { createProbe, hasEqualBits, takeReference } from './equal-bits.ts';
import type { Round } from './round-device.ts';

/** A shard whose inputs are on its device. The functions are called inside `tf.tidy`. */
export interface PreparedShard {
  readonly count: number;
  readonly inputs: PhaseInputs;
  /** Computes the same result as one graph, for comparison with the stages. */
  readonly computeWhole: (inputs: PhaseInputs) => PhaseOutputs;
  readonly compile: (options: StageOptions) => Stages;
}

export interface CheckedStages extends Stages {
  /** The names of the metrics that follow the loss. */
  readonly metricNames: readonly string[];
}

export type StageCache = ReturnType<typeof createStageCache>;

const purposes: Readonly<Record<Cut, string>> = {
  none: 'in one call for each shard',
  early: 'while the coordinator updates',
  buckets: 'in buckets',
};

/** The request at which `compileIfRepeated` compiles. */
const compilingRequest = 4;

export function createStageCache({ backend, recipe, warn }: ComputeContext) {
  const { tf } = backend;
  const cache = new Map<string, CheckedStages>();
  const refused = recipe.phases.map(() => new Set<Cut>());
  const requests = new Map<string, number>();
  let compileMs = 0;

  const allows = ({ phase, isRegular }: Round, cut: Cut): boolean =>
    backend.graphs?.hasStages === true && isRegular && !refused[phase]!.has(cut);
  const keyOf = (phase: number, count: number, { cut, late }: StageOptions): string =>
    `${phase} ${count} ${cut} ${late?.join()}`;

  function compile(phase: number, shard: PreparedShard, options: StageOptions): void {
    const probe = createProbe(tf, shard.inputs);
    const reference = takeReference(tf, () => shard.computeWhole(probe));
    // This shard cannot serve as a reference, so try again with the next.
    if (reference === undefined) return;
    let stages: Stages | undefined;
    let reason = 'that would change the last bits of the results; please report this as a bug';
    try {
      stages = shard.compile(options);
      if (hasEqualBits(tf, stages, probe, reference))
        return void cache.set(keyOf(phase, shard.count, options), {
          ...stages,
          metricNames: reference.metricNames,
        });
    } catch (error) {
      const { cause = error } = error as Error;
      reason =
        gpuFailure(cause, backend)?.code === 'gpu-unavailable'
          ? "the GPU's memory is too full"
          : (cause as Error).message.replaceAll(/\s+/g, ' ').slice(0, 200);
    }
    stages?.close();
    refused[phase]!.add(options.cut);
    warn?.(
      `Phase '${recipe.phases[phase]!.name}' cannot be computed ${purposes[options.cut]} (${reason}). The phase is computed in one piece instead, which is slower and gives the same weights.`,
    );
  }

  return {
    /** Whether this round's phase can be split in this way. False once an attempt has failed. */
    allows,
    /** Whether stages are compiled for a shard of so many samples. */
    has: ({ phase }: Round, count: number, options: StageOptions): boolean =>
      cache.has(keyOf(phase, count, options)),
    /** Returns the stages for a shard, which it may compile first. Undefined: compute it whole. */
    obtain(round: Round, shard: PreparedShard, options: StageOptions): CheckedStages | undefined {
      if (!allows(round, options.cut)) return undefined;
      const key = keyOf(round.phase, shard.count, options);
      if (!cache.has(key)) {
        const startMs = systemClock.nowMs();
        tf.tidy(() => compile(round.phase, shard, options));
        compileMs += systemClock.nowMs() - startMs;
      }
      return cache.get(key);
    },
    /**
     * Runs a function whose first call compiles a plan, from the fourth request of its key on. The
     * first three get undefined: a worker that helps out for a round or two would lose more time than
     * it gains.
     */
    compileIfRepeated<T>(key: string, run: () => T): T | undefined {
      const count = (requests.get(key) ?? 0) + 1;
      requests.set(key, count);
      if (count !== compilingRequest) return count > compilingRequest ? run() : undefined;
      const startMs = systemClock.nowMs();
      const result = run();
      compileMs += systemClock.nowMs() - startMs;
      return result;
    },
    /** Returns the time spent on compiling since the last call, if any. */
    takeCompileSeconds(): number | undefined {
      const seconds = compileMs / 1000;
      compileMs = 0;
      return seconds > 0 ? seconds : undefined;
    },
    close(): void {
      for (const { close } of cache.values()) close();
      cache.clear();
    },
  };
}
