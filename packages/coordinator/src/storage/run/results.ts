import { join } from 'node:path';
import { LockstepError, type Logger, type Manifest, type Recipe } from '@lockstep/shared';
import { imagesPerStep } from '../../training/core/cursor.ts';
import type { Plan } from '../../training/core/plan.ts';
import { epsilonAfter } from '../../training/privacy/spent.ts';
import type { Checkpoint } from '../checkpoint/header.ts';
import { stepName } from '../checkpoint/name.ts';
import { checkpointNames, readCheckpoint } from '../checkpoint/read.ts';
import { findBestCheckpoints } from './best-checkpoints.ts';
import type { Best } from './best.ts';
import type { CollapseWatch } from './collapse.ts';
import { appendConstants, exportNetwork, isExported } from './model-export.ts';
import type { RunDirectory } from './run-directory.ts';
import { flatSha256, type Summary, type WeightHashes } from './summary.ts';

export interface TrainedNetwork {
  readonly name: string;
  readonly manifest: Manifest;
  readonly weights: Float32Array;
  readonly state?: Float32Array | undefined;
  /** The moving average of the weights over the steps of training, if the optimizer keeps one. */
  readonly average?: Float32Array | undefined;
}

export function trainedNetworks({ networks }: Pick<Checkpoint, 'networks'>): TrainedNetwork[] {
  return networks.map((network) => ({ ...network, average: network.optimizer.slots['average'] }));
}

/**
 * A network to export to a directory of its name: `generator`, or `generator-average` with the
 * average of the weights.
 */
export interface Export extends Pick<TrainedNetwork, 'manifest' | 'weights' | 'state'> {
  readonly directory: string;
}

export function exportsOf(
  { modelPath }: Pick<RunDirectory, 'modelPath'>,
  networks: readonly TrainedNetwork[],
): Export[] {
  return networks.flatMap(({ name, manifest, weights, state, average }) => [
    { directory: join(modelPath, name), manifest, weights, state },
    ...(average === undefined
      ? []
      : [{ directory: join(modelPath, `${name}-average`), manifest, weights: average, state }]),
  ]);
}

type SummaryMeasurements = Pick<
  Summary,
  | 'runId'
  | 'seconds'
  | 'imagesPerSecond'
  | 'tokensPerSecond'
  | 'samplesPerSecond'
  | 'backend'
  | 'workers'
>;

export interface FinishedRun {
  readonly prepared: Pick<Plan, 'run' | 'phases' | 'totalSteps'> & {
    readonly recipe: Recipe;
    readonly resolvedFlags?: { readonly learningRate?: number | undefined };
  };
  readonly directory: RunDirectory;
  readonly networks: readonly TrainedNetwork[];
  readonly best: Best | undefined;
  readonly watch?: CollapseWatch | undefined;
  readonly log: Logger;
}

export async function resultsOf(
  finished: FinishedRun,
  { runId, ...measured }: SummaryMeasurements,
) {
  const { prepared, directory, networks, watch } = finished;
  const quality = watch?.scores();
  const collapse = watch?.first();
  const { recipe, run, phases, totalSteps } = prepared;
  const bestModel = await readBestModel(finished);
  const summary: Summary = {
    runId,
    recipe: recipe.name,
    seed: run.seed,
    steps: totalSteps,
    images: totalSteps * imagesPerStep(phases, run.batchSize),
    ...measured,
    ...(await hashesOf(networks)),
    ...(run.privacy && {
      privacy: { ...run.privacy, epsilon: epsilonAfter(prepared)!(totalSteps) },
    }),
    ...(quality && { quality }),
    ...(collapse && { collapsedAtStep: collapse.step }),
    ...(bestModel === undefined ? {} : { best: bestModel.summary }),
  };
  const bestExports = exportsOf({ modelPath: directory.bestModelPath }, bestModel?.networks ?? []);
  return { summary, exports: [...exportsOf(directory, networks), ...bestExports] };
}

/** Reads the model for best-model/: of the best checkpoint by `--keep-best` that can be read. */
async function readBestModel({ best, watch, directory: { checkpointsPath }, log }: FinishedRun) {
  const wanted = best?.found();
  if (wanted === undefined) return undefined;
  const names = new Set(await checkpointNames(checkpointsPath));
  if (!names.has(stepName(wanted.step)))
    log.warn(`The best model, of step ${wanted.step}, cannot be exported: it has no checkpoint.`);
  for (;;) {
    const found = findBestCheckpoints({ best, watch }, [...names]).find(
      ({ chosenBy }) => chosenBy === 'keep-best',
    )?.evaluation;
    if (found === undefined) return undefined;
    const name = stepName(found.step);
    try {
      const networks = trainedNetworks(await readCheckpoint(join(checkpointsPath, name)));
      return { networks, summary: { ...found, ...(await hashesOf(networks)) } };
    } catch (error) {
      if (!(error instanceof LockstepError) || error.code !== 'resume-invalid') throw error;
      log.warn(`The best model, of step ${found.step}, cannot be exported: ${error.message}`);
      names.delete(name);
    }
  }
}

/**
 * Writes the exported networks, and summary.json last: if that matches the weights, all exports are
 * complete.
 */
export async function writeResults(
  directory: RunDirectory,
  exports: readonly Export[],
  summary: Summary,
): Promise<void> {
  for (const { directory: path, manifest, weights, state } of exports)
    await exportNetwork(path, manifest, weights, state);
  await directory.writeSummary(summary);
}

export async function areExported(exports: readonly Export[]): Promise<boolean> {
  for (const { directory, manifest, weights, state } of exports)
    if (!(await isExported(directory, manifest, weights, state))) return false;
  return true;
}

export async function hashesOf(networks: readonly TrainedNetwork[]): Promise<WeightHashes> {
  const hashes = async (part: 'weights' | 'state' | 'average'): Promise<Record<string, string>> => {
    const found: Record<string, string> = {};
    for (const { name, manifest, state, [part]: flat } of networks) {
      if (flat === undefined) continue;
      const whole = part === 'state' ? flat : appendConstants(manifest, flat, state).flat;
      found[name] = await flatSha256(whole);
    }
    return found;
  };
  const weightsSha256 = await hashes('weights');
  const stateSha256 = await hashes('state');
  const averageSha256 = await hashes('average');
  return {
    weightsSha256,
    ...(Object.keys(stateSha256).length > 0 ? { stateSha256 } : {}),
    ...(Object.keys(averageSha256).length > 0 ? { averageSha256 } : {}),
  };
}

export function logResults(
  { steps, weightsSha256, stateSha256 = {}, averageSha256 = {}, best, privacy }: Summary,
  directory: RunDirectory,
  log: Logger,
): void {
  for (const [what, hashes] of Object.entries({
    Weights: weightsSha256,
    State: stateSha256,
    Average: averageSha256,
  }))
    for (const [name, hash] of Object.entries(hashes))
      log.debug(`${what} of ${name}: sha256 ${hash}`);
  // Enough to compare two runs by eye. summary.json has all digits.
  const starts = Object.entries(weightsSha256).map(([name, hash]) => `${name} ${hash.slice(0, 8)}`);
  log.info(`Weights (SHA-256): ${starts.join(', ')}`);
  if (best !== undefined) {
    const value = Number(best.value.toPrecision(5));
    log.info(
      `The best model, with ${best.metric} ${value} after step ${best.step}: ${directory.bestModelPath}`,
    );
  }
  log.info(
    `${best === undefined ? 'The trained model' : `The last one, after step ${steps}`}: ${directory.modelPath}`,
  );
  if (privacy !== undefined)
    log.info(
      `The model is differentially private, with epsilon ${privacy.epsilon} and delta ${privacy.delta}. Delete its privacy secret, unless you will repeat the run.`,
    );
}
