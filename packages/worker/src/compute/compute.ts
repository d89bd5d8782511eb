/**
 * A worker's computations: gradients of shards, pictures, and metrics of evaluations. A pure
 * function of (weights, samples, noise key).
 */
import type { Manifests, Recipe, RunSettings, ShardOutcome, Work } from '@lockstep/shared';
import {
  answerLength,
  dataInputsOf,
  evaluationName,
  evaluationShards,
  gpuArithmetic,
  LockstepError,
  maximumWeights,
  qualityIndex,
  qualityInputs,
  type Rounded,
  roundedPart,
  shardSizes,
  shardStarts,
  streams,
  textGenerator,
  updatedNetworks,
  withAugmentation,
} from '@lockstep/shared';
import { type Backend, useArithmetic } from '@lockstep/tensorflow';
import { openBases } from '../networks/base.ts';
import { buildNetworks, manifestsOf } from '../networks/networks.ts';
import { createDecode } from './generation/decode-texts.ts';
import { createDevice, type Device } from './device.ts';
import { createDescribe, createGenerate, createWrite } from './generation/generate.ts';
import { createFeaturesOf } from './generation/quality.ts';
import type { Rows } from './tensors.ts';
import { createEvaluator, type Evaluator } from './evaluate.ts';
import { computeFingerprint } from './fingerprint.ts';
import { type Averages, createHeldWeights, type HeldWeights } from './held-weights.ts';
import { type Clipping, createClipping, microBatchSize } from './privacy/clipping.ts';
import type { Networks } from './recipe-functions.ts';
import { gpuReplicas } from './replica/gpu-replicas.ts';
import type { LentNetwork, Replica, ReplicaCheck, ReplicaOptions } from './replica/replica.ts';
import { createDataRows, createDeclaredInputs, cutSamples, drawInputs } from './rows.ts';
import {
  ascending,
  createGradient,
  type GradientAnswer,
  type GradientJob,
  type ShardsJob,
  type SumMemory,
} from './shard-gradients.ts';
import { styledPictures } from './generation/styled-pictures.ts';

export interface ComputeOptions {
  readonly backend: Backend;
  readonly recipe: Recipe;
  readonly run: Pick<
    RunSettings,
    'seed' | 'batchSize' | 'shardCount' | 'wire' | 'arithmetic' | 'bases' | 'privacy'
  > &
    Partial<Pick<RunSettings, 'recipe'>>;
}

export interface ComputeContext extends ComputeOptions {
  readonly networks: Networks;
  readonly evaluator: Evaluator;
  readonly held: HeldWeights;
  /**
   * The GPU that adds shards and makes noise, if the backend has one and the run's arithmetic lets
   * it.
   */
  readonly device: Device | undefined;
  /** The clipping that computes the phases of a private run that read data. */
  readonly clipping?: Clipping | undefined;
}

/** Which images, rows or texts to generate. */
export interface GenerateJob extends Pick<
  Work,
  'pictureSet' | 'pictureClass' | 'interpolates' | 'styling' | 'writing'
> {
  readonly count: number;
  readonly averages?: Averages;
  /** For the recipe's `edit`: how much changes, and the bytes of an image with its mask. */
  readonly strength?: number;
  readonly samples?: Uint8Array;
  /** Called with each token of the first text, as soon as it is chosen. */
  readonly onToken?: (token: number, index: number) => void;
  /** Called with the share of the job that is done, from 0 to 1. */
  readonly onProgress?: ((share: number) => Promise<void>) | undefined;
}

export interface DescribeJob extends Pick<GenerateJob, 'onProgress'> {
  /** Samples of the input that `describe` reads, as bytes of an array [count, ...shape]. */
  readonly samples: Uint8Array;
  readonly count: number;
  readonly averages?: Averages;
}

export interface EvaluationJob extends ShardsJob {
  readonly evaluation: number;
  readonly rows: NonNullable<Work['rows']>;
  readonly averages?: Averages;
}

export interface EvaluatedShard extends ShardOutcome {
  /** The result of the evaluation `quality`, in place of metrics (`FeaturesOf`). */
  readonly features?: Float32Array;
}

export interface Compute {
  readonly manifests: Manifests;
  /**
   * Number of elements of the longest sum that `gradient` returns in any phase, batch statistics
   * included.
   */
  readonly longestGradient: number;
  /** By phase, the part of its gradient that `--wire` rounds. */
  readonly rounded: readonly Rounded[];
  /**
   * Replaces a network's weights, and its state, if it has any. A state that ends before its frozen
   * weights keeps those that were set last. The arrays must not change as long as this version is
   * used.
   */
  setWeights(network: string, version: number, flat: Float32Array, state?: Float32Array): void;
  /** Whether it needs `setWeights` for a network, although its replica has those weights. */
  lacks?(network: string): boolean;
  /**
   * Computes the summed gradients of a job's shards. One call at a time. Throws `compute-failed`
   * when the backend fails.
   */
  gradient(job: GradientJob, memory?: SumMemory): Promise<GradientAnswer>;
  /** Whether this device needs norms of gradients summed block by block. */
  readonly isNormInBlocks?: boolean;
  /**
   * Finds out whether its GPU updates weights with the coordinator's bits. Absent if replicas stay
   * in the host's memory.
   */
  checkReplica?(warn: (sentence: string) => void): Promise<ReplicaCheck>;
  /**
   * Creates an empty replica where it computes: on its GPU, or in the processes of its team.
   * Undefined if it cannot.
   */
  createReplica?(
    networks: readonly LentNetwork[],
    options: ReplicaOptions,
  ): Promise<Replica | undefined>;
  /**
   * Does what it can of a job that may come next, without that job's weights: it draws random
   * inputs, and a GPU begins to compute. Absent if the implementation does so by itself.
   */
  workAhead?(job: Pick<GradientJob, 'round' | 'shards'>): void;
  /**
   * Generates pictures, or tokens of texts. As far as whole grids go, the first ones of a set have
   * equal bits, however many follow.
   */
  generate(job: GenerateJob): Promise<Float32Array>;
  /**
   * Computes an evaluation's metrics for each shard, as means over its samples, in ascending shard
   * order.
   */
  evaluate(job: EvaluationJob): Promise<EvaluatedShard[]>;
  /**
   * Computes, for each sample, its features, then the probability of each class. Only for a recipe
   * with `describe`.
   */
  describe(job: DescribeJob): Promise<Float32Array>;
  /**
   * Computes the hash that shows whether workers compute equal bits. `warn` is called with what a
   * person should know of the recipe.
   */
  fingerprint(warn?: (sentence: string) => void): Promise<string>;
  dispose(): void;
}

/** A `Compute` whose backend is loaded in this process, and not in others (`team/team.ts`). */
export interface LocalCompute extends Compute {
  workAhead(job: Pick<GradientJob, 'round' | 'shards'>): void;
  version(network: string): number | undefined;
  /**
   * Number of tensors that the backend holds: constant from one job to the next, unless some leak.
   */
  tensorCount(): number;
}

/**
 * Stack frames that errors record, instead of ten: many calls of libraries may lie between an error
 * and the recipe's own line.
 */
const stackDepth = 100;

/** The first arithmetic in which the largest matrices of a base are multiplied in slices. */
const slicingArithmetic = 6;

/**
 * Builds a recipe's networks on a backend. Throws `recipe-invalid` for networks that break a rule.
 */
export async function createCompute(options: ComputeOptions): Promise<LocalCompute> {
  const { backend, run } = options;
  const recipe = withAugmentation(options.recipe);
  const { batchSize, shardCount, arithmetic = 1 } = run;
  if (batchSize < shardCount)
    throw new Error(`a batch of ${batchSize} cannot be cut into ${shardCount} shards`);
  Error.stackTraceLimit = Math.max(Error.stackTraceLimit, stackDepth);
  await backend.tf.ready();
  useArithmetic(backend.tf, arithmetic);
  const trained = await buildNetworks(backend.tf, recipe, arithmetic, run.privacy !== undefined);
  const manifests = manifestsOf(trained);
  const bases = await openBases(
    backend.tf,
    run.bases,
    recipe.bases,
    arithmetic < slicingArithmetic ? Infinity : undefined,
  );
  const networks = { ...trained, ...bases };
  const evaluator = createEvaluator(backend, recipe, networks, batchSize);
  const held = createHeldWeights(networks, backend);
  const accelerator = arithmetic >= gpuArithmetic ? backend.accelerator : undefined;
  const device = accelerator && createDevice(backend.tf, accelerator, recipe, arithmetic);
  // One chat keeps a language model busy, and the gradient of its adapter is smaller than its
  // activations.
  const size =
    textGenerator(recipe)?.decode === undefined ? microBatchSize(batchSize, shardCount) : 1;
  const clipping =
    run.privacy &&
    createClipping(
      { backend, recipe, networks, evaluator },
      run.privacy.maxGradNorm,
      batchSize,
      size,
    );
  const context = { backend, recipe, run, networks, evaluator, held, device, clipping };
  const inputs = createDeclaredInputs(recipe, run, device?.noise);
  const updated = recipe.phases.map((phase) =>
    updatedNetworks(phase).map((network) => manifests[network]!),
  );
  const rounded = updated.map((each) => roundedPart(run.wire, each));
  const gradients = createGradient(context, inputs, rounded);
  return {
    manifests,
    longestGradient: longestGradient(recipe, updated.map(answerLength)),
    rounded,
    setWeights: gradients.setWeights,
    version: held.version,
    gradient: gradients.gradient,
    ...gpuReplicas(context, gradients.keptGradient),
    workAhead: gradients.workAhead,
    generate: generatorOf(context),
    evaluate: createEvaluate(context),
    describe: createDescribe(context),
    fingerprint: (warn) => computeFingerprint(context, warn),
    tensorCount: () => backend.tf.memory().numTensors,
    dispose() {
      gradients.dispose();
      evaluator.dispose();
      clipping?.dispose();
      device?.close();
      held.dispose();
      for (const network of Object.values(networks)) network.dispose();
    },
  };
}

function generatorOf(context: ComputeContext): Compute['generate'] {
  const text = textGenerator(context.recipe);
  if (text !== undefined)
    return text.decode === undefined ? createWrite(context) : createDecode(context);
  const generate = createGenerate(context);
  return ({ styling, ...job }) =>
    styling === undefined
      ? generate(job)
      : context.held.run('generate', job.averages, (weights) =>
          styledPictures(context, weights, job, styling),
        );
}

function longestGradient(recipe: Recipe, lengths: readonly number[]): number {
  const longest = Math.max(...lengths);
  if (longest <= maximumWeights) return longest;
  const { name } = recipe.phases[lengths.indexOf(longest)]!;
  const problem = `updates ${longest} parameters together, and at most ${maximumWeights} are possible`;
  throw new LockstepError(
    'recipe-invalid',
    `Recipe '${recipe.name}', phase '${name}' ${problem}. Make them smaller, or update fewer networks in one phase.`,
  );
}

function createEvaluate(context: ComputeContext): Compute['evaluate'] {
  const { recipe, evaluator, held } = context;
  const { seed, shardCount } = context.run;
  const featuresOf = createFeaturesOf(context);
  return ({ evaluation, rows, samples, averages, shardDone, ...job }) => {
    const isQuality = evaluation === qualityIndex(recipe);
    const spec = isQuality ? qualityInputs(recipe) : recipe.evaluations![evaluation]!;
    const shards = ascending(job.shards);
    const cut = evaluationShards(rows.count, shardCount);
    const sizes = shardSizes(rows.count, cut);
    const starts = shardStarts(rows.count, cut);
    const fieldsOf = cutSamples(dataInputsOf(recipe, spec), sizes, job.sampled ?? shards, samples);
    const dataRows = createDataRows();
    return held.run(
      `evaluation '${evaluationName(recipe, evaluation)}'`,
      averages,
      async (weights) => {
        const evaluate = isQuality
          ? async (count: number, given: Rows) => ({
              metrics: {},
              features: await featuresOf(weights, count, given),
            })
          : // A graph is not worth making for the two samples with which `fit` checks a model.
            evaluator.evaluation(evaluation, weights, rows.count > 2);
        const outcomes: EvaluatedShard[] = [];
        for (const shard of shards) {
          const start = rows.start + starts[shard]!;
          const count = sizes[shard]!;
          const declared = drawInputs(recipe, spec.inputs, {
            seed,
            stream: streams.evaluations,
            round: evaluation,
            start,
            count,
          });
          const stats = await evaluate(count, {
            ...declared,
            ...dataRows(fieldsOf(shard)),
          });
          outcomes.push({ shard, loss: 0, ...stats });
          shardDone?.();
        }
        return outcomes;
      },
    );
  };
}
