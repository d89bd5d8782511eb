/**
 * Computes with trained models: in this process what `jit` generates, unless a GPU would be faster, and else on a local worker,
 * which serves one call after the other. Only one model has a worker at a time, since two would share
 * a GPU's memory.
 */
import type { PlanRequest, Scoring } from '@lockstep/data/core';
import type { GenerateResult, StoredRun } from '@lockstep/outputs';
import {
  type GenerateRequest,
  type Logger,
  msg,
  qualityIndex,
  type QualityScores,
  silentLogger,
  systemClock,
  visibleGpus,
} from '@lockstep/shared';
import { GpusFailed } from '../../session/pool/open-worker-pool.ts';
import type { EvaluationLine } from '../../training/arithmetic/evaluation.ts';
import { openHeldOut } from '../../training/data/held-out.ts';
import type { EvaluationRequest, WorkerPool } from '../../training/worker-pool.ts';
import { type LocalPoolOptions, openLocalPool } from './local-pool.ts';
import { isWorthGpu, openOwnSampling, type OwnSampling, suitsOwnSampling } from './own-sampling.ts';
import { createProgressLog } from './progress-log.ts';
import type { TrainedRun } from './trained-run.ts';

export type Inference = ReturnType<typeof createInference>;

/** So many texts are written together, and the first shows their progress as it is printed. */
const fewTexts = 8;

const progressOf = ({ onToken, count }: GenerateRequest, log: Logger): Parameters<OwnSampling>[1] =>
  onToken !== undefined && count <= fewTexts
    ? undefined
    : createProgressLog(count, log, systemClock);

export function createInference(options: Omit<LocalPoolOptions, 'onJoin' | 'keepsJitOnCpus'>) {
  const closed = new AbortController();
  let open: { readonly run: TrainedRun; readonly pool: WorkerPool } | undefined;
  let backend = '';
  const own = new Map<StoredRun, Promise<OwnSampling>>();
  let hasLeftGpus = false;

  /** Generates in this process, as a model without its run must: no worker could be planned for it. */
  async function generateHere(model: StoredRun, request: GenerateRequest): Promise<GenerateResult> {
    const onProgress = progressOf(request, options.log);
    if (!own.has(model)) own.set(model, openOwnSampling(model, options.backend, closed.signal));
    return (await own.get(model)!)(request, onProgress);
  }

  /** A model that was trained on CPUs is small enough for them, unless the request `isForGpu`. */
  async function withPool<Result>(
    run: TrainedRun,
    isForGpu: boolean,
    work: (pool: WorkerPool) => Promise<Result>,
  ): Promise<Result> {
    if (open?.run !== run) {
      await open?.pool.close();
      closed.signal.throwIfAborted();
      const keepsJitOnCpus = hasLeftGpus || !(isForGpu || run.deviceKind === 'gpu');
      const onJoin = (name: string): void => void (backend = name);
      open = { run, pool: openLocalPool(run, { ...options, keepsJitOnCpus, onJoin }) };
    }
    try {
      return await work(open.pool);
    } catch (error) {
      if (!(error instanceof GpusFailed)) throw error;
      options.log.warn(msg`The worker runs on the CPU: ${error.structured}`);
      hasLeftGpus = true;
      open = undefined;
      return withPool(run, false, work);
    }
  }

  /** Computes the recipe's evaluation of this index, on the first samples of the request's split. */
  async function evaluate(
    run: TrainedRun,
    evaluation: number,
    request: PlanRequest,
    scoring: Scoring = {},
  ): Promise<EvaluationLine> {
    const alone = await openEvaluation(run, evaluation, request, options.log, scoring);
    // The evaluations before it are not opened.
    const source: EvaluationRequest['source'] = {
      ...alone,
      until: (batch) => alone.until({ ...batch, evaluation: 0 }),
      at: (batch) => alone.at({ ...batch, evaluation: 0 }),
    };
    try {
      const [samples, knownSamples] = [alone.counts[0]!, alone.knownCounts![0]!];
      const count = Math.min(run.prepared.plan.run.batchSize, knownSamples || samples);
      await source.until({ evaluation, start: 0, count });
      const asked = { evaluation, samples, knownSamples, source, isReported: false };
      return await withPool(run, false, (pool) => pool.evaluate(asked));
    } finally {
      await alone.close();
    }
  }

  return {
    generateHere,
    /** `model`: the `toStoredRun` of `run`. */
    async generate(
      run: TrainedRun,
      model: StoredRun,
      request: GenerateRequest,
    ): Promise<GenerateResult> {
      const isForGpu = options.backend === 'auto' && !hasLeftGpus && (await suitsGpu(run, request));
      const isSampling = request.input?.call !== 'describe' && request.input?.call !== 'predict';
      if (!isForGpu && isSampling && suitsOwnSampling(model, options.backend))
        return generateHere(model, request);
      const asked = { ...request, onProgress: progressOf(request, options.log) };
      return { values: await withPool(run, isForGpu, (pool) => pool.infer(asked)), backend };
    },
    evaluate,
    /** Computes the evaluation `quality` of a checkpoint, as its run does. */
    scoreQuality: async (run: TrainedRun): Promise<QualityScores> =>
      (await evaluate(run, qualityIndex(run.prepared.recipe), run.prepared.plan.request)).metrics,
    /** Ends the worker. Calls that are under way, and later ones, reject. */
    async close(): Promise<void> {
      closed.abort();
      await open?.pool.close();
    },
  };
}

function openEvaluation(
  { prepared: { recipe, plan }, options }: TrainedRun,
  evaluation: number,
  request: PlanRequest,
  ownLog: Logger,
  scoring: Scoring,
): ReturnType<typeof openHeldOut> {
  const { seed, batchSize } = plan.run;
  // What there is to say of the training split was said when the run was read.
  const log = request === plan.request ? silentLogger : ownLog;
  const reading = { request, recipe, seed, batchSize, recompute: false, log, ...scoring };
  return evaluation === qualityIndex(recipe)
    ? openHeldOut([], reading, options.qualityImages)
    : openHeldOut([{ ...recipe.evaluations![evaluation]!, split: request.split }], reading);
}

/** Whether this machine has a GPU, and the request is long enough for one. */
async function suitsGpu(run: TrainedRun, request: GenerateRequest): Promise<boolean> {
  const manifests = run.checkpoint.networks.map(({ manifest }) => manifest);
  if (!isWorthGpu(run.prepared.recipe, manifests, request)) return false;
  return (await visibleGpus(process.env).catch(() => [])).length > 0;
}
