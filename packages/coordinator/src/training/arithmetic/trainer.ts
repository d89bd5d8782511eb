/**
 * Executes those effects of the core that touch tensors: the model's, and those of the current
 * round.
 */
import {
  answerLength,
  type Clock,
  createArena,
  createFlatPool,
  createMakeDense,
  type FlatPool,
  type GenerateRequest,
  type Manifests,
  type ModelSegment,
  oneThread,
  type Chunked,
  type Recipe,
  type Replay,
  type Threads,
} from '@lockstep/shared';
import { changeRates } from './lower-rates.ts';
import type { Cursor, EvaluationBatch } from '../core/cursor.ts';
import type { Do, TaskKind } from '../core/events.ts';
import type { Plan } from '../core/plan.ts';
import type { Batches } from '../data/batches.ts';
import type { HeldOut } from '../data/held-out.ts';
import { createEvaluation, type EvaluationLine } from './evaluation.ts';
import { explainNonfinite, sizeOfWeights } from './explain-nonfinite.ts';
import { generatedLength, inputSamplesOf, previewRequestOf } from './generation.ts';
import { segmentsOfModel, takeBack } from './lent-model.ts';
import type { Model } from './model.ts';
import {
  beginRound,
  type CommittedRound,
  gatherShards,
  type NotFinite,
  type Round,
} from './round.ts';

export interface TrainerOptions {
  readonly plan: Plan;
  readonly recipe: Recipe;
  readonly batches: Batches;
  readonly heldOut?: Omit<HeldOut, 'counts' | 'close'> | undefined;
  readonly restored: Model | undefined;
  readonly createModel: (manifests: Manifests) => Chunked<Model>;
  /** The threads that share the work on long arrays. Default: the caller's alone. */
  readonly threads?: Threads | undefined;
  readonly clock: Clock;
}

/**
 * The norm of an update is measured on a single thread, so it is sampled: at most this often, and
 * for at most this fraction of the time.
 */
const measureEveryMs = 5000;
const measureShare = 1 / 50;

export type Trainer = ReturnType<typeof createTrainer>;

const noSamples = new Uint8Array(0);

export function createTrainer(options: TrainerOptions) {
  const { plan, recipe, batches, heldOut, threads = oneThread, clock } = options;
  let model = options.restored;
  const evaluation = heldOut && createEvaluation(recipe, heldOut, plan);
  /** The training round under way. Undefined for tasks without a batch, and in a loan. */
  let round: Round | undefined;
  let pool: FlatPool | undefined;
  const makeDense = createMakeDense();
  const segments: { lend?: ModelSegment[]; return?: ModelSegment[] } = {};
  /** The buffer in which the samples of each WORK are gathered in turn. */
  const sampleMemory = new Uint8Array(Math.max(batches.bytes, heldOut?.bytes ?? 0));
  /** What the task under way generates, if it is a `generate`. */
  let request = previewRequestOf(plan);
  let firstSize: number | undefined;
  const commit = createCommit(clock);
  const join = createJoin();

  return {
    /** The networks in training. Undefined until the first worker is ready. */
    model: (): Model | undefined => model,
    *initialise(manifests: Manifests): Chunked<void> {
      model = yield* options.createModel(manifests);
    },
    begin(effect: Do<'begin'>): void {
      round = undefined;
      request = (effect.request as GenerateRequest | undefined) ?? previewRequestOf(plan);
      if (effect.evaluation !== undefined) evaluation!.begin(effect.evaluation);
      if (effect.task === 'gradient') firstSize ??= sizeOfWeights(model!);
      if ((effect.task !== 'gradient' && effect.task !== 'replay') || effect.isLent) return;
      changeRates(model!, plan, effect.cursor.step);
      pool ??= createSumPool(plan, model!);
      const memory = { sampleMemory, pool, makeDense };
      const parts = { recipe, batches, run: plan.run, model: model!, threads, nowMs: clock.nowMs };
      round = beginRound({ ...parts, ...memory }, effect.cursor);
    },
    /** Says why the round under way is not finite, and what to do. */
    explain: (replay: Replay | undefined): string =>
      explainNonfinite({
        replay,
        ids: round!.ids(),
        weights: { first: firstSize!, last: sizeOfWeights(model!) },
        isFromScript: recipe.isFromScript === true,
      }),
    sampleMemory,
    request: (): GenerateRequest => request,
    batchSize: () => round?.batchSize,
    poisson: () => round?.poisson,
    takesSparse: (): boolean => round?.takesSparse === true,
    /** The samples that a WORK carries. */
    samplesOf({ task, shards, hasData }: Do<'assign'>): Uint8Array {
      if (task === 'return' || hasData) return noSamples;
      if (task === 'evaluate') return evaluation!.samples(shards, sampleMemory);
      if (task === 'replay') return round!.samples([...Array(plan.run.shardCount).keys()]);
      return round?.samples(shards) ?? inputSamplesOf(request);
    },
    /** The samples of these shards of rounds that are handed out in a loan, once `batches` has them. */
    samplesAt: (cursors: readonly Cursor[], shards: readonly number[]): JoinedSamples =>
      join(cursors, (cursor) => gatherShards(batches.at(cursor), shards, plan.run, sampleMemory)),
    /** The segments in which the model is lent or returned. */
    segments: (direction: 'lend' | 'return'): readonly ModelSegment[] =>
      (segments[direction] ??= segmentsOfModel(model!, direction, plan.lending!.modelSegmentBytes)),
    takeBack: ({ payload, ...effect }: Do<'take-back'>): Chunked<void> =>
      takeBack(model!, { ...effect, flats: payload as readonly Float32Array[] }, threads),
    /**
     * Copies any partial sums that are still in a worker's shared memory, which it may overwrite
     * once it gets its next WORK.
     */
    *detach(): Chunked<void> {
      if (round !== undefined) yield* round.detach();
    },
    /**
     * Lengths of the arrays with which a worker answers the task under way. `nodes`: the number of
     * its sums of gradients.
     */
    answerLengths(task: TaskKind, nodes: number, outcomes: Do<'accept'>['outcomes']): number[] {
      if (task === 'gradient') return Array<number>(nodes).fill(round!.length);
      if (task === 'evaluate') return evaluation?.answerLengths(outcomes) ?? [];
      if (task === 'return' || task === 'replay') return [];
      return [generatedLength(recipe, request)];
    },
    /**
     * Allocates memory for an array of a worker's answer. `accept` takes it over; otherwise
     * `release` it.
     */
    allocate: (length: number): Float32Array =>
      round === undefined ? new Float32Array(length) : pool!.take(length),
    release: (flat: Float32Array): void => pool?.give(flat),
    /**
     * Adds a worker's answer to the round or evaluation under way. Its arrays must stay as they are
     * until `detach` or `commit`.
     */
    *accept({ nodes, outcomes, payload }: Do<'accept'>): Chunked<void> {
      if (round === undefined) evaluation!.accept(outcomes, payload as readonly Float32Array[]);
      else yield* round.accept(nodes, payload as readonly Float32Array[], outcomes);
    },
    commit: (effect: Do<'commit'>) => commit(round!, effect),
    /**
     * Ends a batch of an evaluation. Returns the evaluation's results, once its last batch is
     * complete.
     */
    tally: ({ isLast, step }: Do<'tally'>): EvaluationLine | undefined =>
      evaluation!.complete(isLast, step),
    /**
     * Resolves when the samples that are needed at this cursor are in memory, those of an
     * evaluation too; undefined if they are.
     */
    until: (next: Cursor): Promise<void> | undefined =>
      untilBoth(batches.until(next), evaluation?.untilFirst(next)),
    /** The same for a batch of an evaluation. */
    untilBatch: (batch: EvaluationBatch | undefined): Promise<void> | undefined =>
      evaluation!.until(batch),
  };
}

interface JoinedSamples {
  /** The samples of all rounds. Those of each begin at a multiple of four bytes. */
  readonly samples: Uint8Array;
  /** The bytes of each round's samples. */
  readonly lengths: readonly number[];
}

/** Creates the function that puts the samples of several rounds into one memory, which its next call reuses. */
function createJoin() {
  let memory = noSamples;
  return (cursors: readonly Cursor[], gather: (cursor: Cursor) => Uint8Array): JoinedSamples => {
    const lengths: number[] = [];
    let end = 0;
    for (const cursor of cursors) {
      const samples = gather(cursor);
      if (cursors.length === 1) return { samples, lengths: [samples.length] };
      const start = end;
      end += 4 * Math.ceil(samples.length / 4);
      if (memory.length < end) {
        const former = memory;
        memory = new Uint8Array(2 * end);
        memory.set(former);
      }
      memory.set(samples, start);
      lengths.push(samples.length);
    }
    return { samples: memory.subarray(0, end), lengths };
  };
}

/** Creates the function that commits a round, and now and then measures the norm of its update. */
function createCommit(clock: Clock) {
  /** When the norm of a phase's next update is measured, by the index of the phase. */
  const measureDueMs = new Map<number, number>();
  return function* (
    round: Round,
    { cursor: { phase, round: index }, isBeingSent }: Do<'commit'>,
  ): Chunked<CommittedRound | NotFinite> {
    const startMs = clock.nowMs();
    // Each model of a pool begins with a round 0.
    const isMeasured = index === 0 || startMs >= (measureDueMs.get(phase) ?? -Infinity);
    const committed = yield* round.commit({ isMeasured, isBeingSent });
    if (isMeasured)
      measureDueMs.set(
        phase,
        startMs + Math.max(measureEveryMs, (clock.nowMs() - startMs) / measureShare),
      );
    return committed;
  };
}

/** Combines two optional promises. Returns undefined if there is nothing to wait for. */
function untilBoth(
  first: Promise<void> | undefined,
  second: Promise<void> | undefined,
): Promise<void> | undefined {
  return first === undefined || second === undefined
    ? (first ?? second)
    : Promise.all([first, second]).then(() => {});
}

function createSumPool({ run, phases }: Plan, model: Model): FlatPool {
  // One buffer for each partial sum that can wait in the tree, and one for the next to arrive.
  const count = Math.ceil(run.shardCount / 2) + 1;
  const longest = Math.max(
    ...phases.map(({ updates }) => answerLength(updates.map((name) => model.get(name)!.manifest))),
  );
  return createFlatPool(count, createArena(count, longest), longest);
}
