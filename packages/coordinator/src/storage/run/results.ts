import type { Logger, Manifest } from '@lockstep/shared';
import { shortPath } from '../../options/short-path.ts';
import type { Checkpoint } from '../checkpoint/header.ts';
import type { BestEvaluation } from './best-evaluations.ts';
import { appendConstants } from './model-export.ts';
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
interface Export extends Pick<TrainedNetwork, 'manifest' | 'weights' | 'state'> {
  readonly directory: string;
}

export function exportsOf(networks: readonly TrainedNetwork[]): Export[] {
  return networks.flatMap(({ name, manifest, weights, state, average }) => [
    { directory: name, manifest, weights, state },
    ...(average === undefined
      ? []
      : [{ directory: `${name}-average`, manifest, weights: average, state }]),
  ]);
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
  { steps, weightsSha256, stateSha256 = {}, averageSha256 = {}, model, best }: Summary,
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
  const describe = ({ metric, value, step }: BestEvaluation): string =>
    `The best model, with ${metric} ${Number(value.toPrecision(5))} after step ${step}`;
  const path = shortPath(directory.modelPath);
  if (best !== undefined && best.step === (model?.step ?? steps))
    return log.info(`${describe(best)}: ${path}`);
  if (best !== undefined) log.info(`${describe(best)}: ${shortPath(directory.bestModelPath)}`);
  log.info(`The trained model${model === undefined ? '' : `, after step ${model.step}`}: ${path}`);
}
