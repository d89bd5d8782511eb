/**
 * Puts a run's runtime together from files, sockets and a clock, which are real in a session and
 * simulated in tests.
 */
import type { DatasetInfo } from '@lockstep/data';
import { atOnce, free, type Manifests, type Chunked, version } from '@lockstep/shared';
import { createRecorder, type RecorderOptions } from '../reporting/recorder.ts';
import type { Checkpoint } from '../storage/checkpoint/header.ts';
import type { CheckpointStore } from '../storage/checkpoint/store.ts';
import { type CheckpointWriter, createCheckpointWriter } from '../storage/checkpoint/writer.ts';
import { type InitialWeights, takeWeights } from '../setup/initial-weights/initial-weights.ts';
import { findBestCheckpoints } from '../storage/run/best-checkpoints.ts';
import type { Best } from '../storage/run/best.ts';
import type { CollapseWatch } from '../storage/run/collapse.ts';
import { checkpointManifests } from '../storage/checkpoint/header.ts';
import type { RunDirectory } from '../storage/run/run-directory.ts';
import { lowerRates } from '../training/arithmetic/lower-rates.ts';
import { manifestKeyOf } from '../training/arithmetic/manifest-key.ts';
import { createModel, type Model } from '../training/arithmetic/model.ts';
import { firstBatchOf, firstEvaluation, isGridDue, startOfRun } from '../training/core/cursor.ts';
import type { Plan } from '../training/core/plan.ts';
import type { Start } from '../training/core/state.ts';
import { Runtime, type RuntimeOptions } from '../training/runtime.ts';
import { followCollapse } from './collapse-warnings.ts';
import { unsuitableShards } from './warnings.ts';

type MadeHere = 'restored' | 'createModel' | 'recorder' | 'giveUpCheckpoint';

export interface ServeOptions
  extends
    Omit<RuntimeOptions, MadeHere>,
    Omit<RecorderOptions, 'checkpoints' | 'resumed' | 'identity'> {
  readonly dataset: DatasetInfo;
  /** The learning rate that replaces those of the recipe, if one does. */
  readonly learningRate: number | undefined;
  readonly checkpoint: Checkpoint | undefined;
  readonly initialWeights?: InitialWeights | undefined;
  readonly store: CheckpointStore;
  readonly best?: Best | undefined;
  readonly watch?: CollapseWatch | undefined;
}

export type RunServices = ReturnType<typeof serve>;

export function serve(options: ServeOptions) {
  const { plan, dataset, checkpoint, best, watch } = options;
  const checkpoints = createCheckpoints(options, () => runtime);
  const identity = { lockstepVersion: version, run: plan.run, datasetSha256: dataset.sha256 };
  const following = watch && followCollapse(watch, options);
  const sinks = following === undefined ? options.sinks : [...options.sinks, following];
  const recorder = createRecorder({
    ...options,
    sinks,
    checkpoints,
    resumed: checkpoint,
    identity,
  });
  const modelOf = (manifests: Manifests) => modelAtStart(options, manifests);
  const restored =
    checkpoint === undefined ? undefined : atOnce(modelOf(checkpointManifests(checkpoint)));
  // Learning rates that follow from evaluations after the checkpoint's last step are not in it yet.
  if (restored !== undefined && checkpoint?.roundsIntoStep === 0)
    for (const line of options.directory.evaluated)
      lowerRates(restored, options.recipe, plan.run, line);
  // The model has copied these arrays, which are as large as itself. The rest of the checkpoint is
  // still needed.
  for (const { weights, optimizer } of checkpoint?.networks ?? [])
    [weights, ...Object.values(optimizer.slots)].forEach(free);
  const runtime = new Runtime({
    ...options,
    restored,
    createModel: modelOf,
    recorder,
    best: { take: (line) => ({ ...following?.take(line), ...best?.take(line) }) },
    giveUpCheckpoint: checkpoints.giveUp,
  });
  return { runtime, recorder, checkpoints };
}

function* modelAtStart(
  {
    plan,
    recipe,
    checkpoint,
    initialWeights,
    directory,
    log,
    learningRate,
    carriers,
  }: ServeOptions,
  manifests: Manifests,
): Chunked<Model> {
  const taken = initialWeights && takeWeights(initialWeights, manifests);
  for (const sentence of unsuitableShards(manifests, plan.run)) log.warn(sentence);
  const { seed } = plan.run;
  const model = yield* createModel(
    recipe,
    manifests,
    seed,
    learningRate,
    checkpoint?.networks,
    taken?.fill,
    carriers.share,
  );
  if (taken === undefined) return model;
  for (const { name, optimizer } of model.values()) taken.restore(name, optimizer);
  taken.release();
  log[taken.isWhole ? 'info' : 'warn'](taken.sentence);
  directory.appendEvent({
    event: 'weights-taken',
    reason: taken.sentence,
    sha256: initialWeights!.sha256,
  });
  return model;
}

function createCheckpoints(
  { directory, store, metrics, best, watch, sinks, log, clock }: ServeOptions,
  runtime: () => Runtime,
): CheckpointWriter {
  return createCheckpointWriter({
    // A resume needs every line of losses.jsonl up to the checkpoint: lines first.
    write: (value, taking) =>
      directory.flush().then(() =>
        store.write(value, {
          ...taking,
          spare: (names) => findBestCheckpoints({ best, watch }, names).map(({ step }) => step),
        }),
      ),
    written: ({ path, bytes }, seconds) => {
      directory.appendEvent({ event: 'checkpoint', path });
      for (const sink of [metrics, ...sinks])
        sink.emit({ do: 'written-checkpoint', path, bytes, seconds });
      log.debug(`Checkpoint: ${path}`);
    },
    failed: (error, isLast) => {
      metrics.instruments.checkpointFailures.inc({});
      if (isLast) return;
      log.error(
        `A checkpoint could not be written; training continues: ${error instanceof Error ? error.message : String(error)}`,
      );
    },
    taken: () => runtime().emit({ type: 'checkpoint-taken' }),
    settled: () => runtime().emit({ type: 'checkpoint-settled' }),
    nowMs: clock.nowMs,
  });
}

/**
 * Where training begins, and which evaluation or grid of the last step is still due. `hasGrid`:
 * whether a step has its grid already. `initialEvaluation`: the index of an evaluation to run
 * before the first step, which has to be the last.
 */
export async function startOf(
  plan: Plan,
  checkpoint: Checkpoint | undefined,
  hasGrid: (step: number) => Promise<boolean>,
  { evaluated, wrongWorkers }: Pick<RunDirectory, 'evaluated' | 'wrongWorkers'> = {
    evaluated: [],
    wrongWorkers: [],
  },
  initialEvaluation?: number,
): Promise<Start> {
  const isUntouched = (checkpoint?.cursor.round ?? 0) === 0 && evaluated.length === 0;
  const initial = isUntouched &&
    initialEvaluation !== undefined && { evaluation: firstBatchOf(plan, initialEvaluation) };
  if (checkpoint === undefined)
    return {
      cursor: startOfRun,
      versions: Object.fromEntries(plan.networks.map((name) => [name, 0])),
      ...initial,
      gridDue: false,
      wrongWorkers,
    };
  const { cursor, fingerprint, skippedRounds = 0, networks } = checkpoint;
  return {
    cursor,
    versions: Object.fromEntries(networks.map(({ name, version }) => [name, version])),
    // If the run was stopped between the end of a step and its evaluations or its grid, these come
    // first.
    evaluation: firstEvaluation(plan, cursor, evaluated.length),
    ...initial,
    gridDue: isGridDue(plan, cursor) && !(await hasGrid(cursor.step)),
    manifestKey: manifestKeyOf(checkpointManifests(checkpoint)),
    fingerprint,
    skippedRounds,
    wrongWorkers,
  };
}
