/** summary.json: what a finished run was, and what it made. People's scripts rely on the fields. */
import { littleEndianBytes, type Privacy, sha256InPieces } from '@lockstep/shared';
import type { BestEvaluation } from './best-evaluations.ts';
import type { ScoredStep } from './score-watch.ts';

/**
 * Hashes of trained weights, by network: SHA-256, in hex, over all weights as little-endian float32
 * numbers.
 */
export interface WeightHashes {
  readonly weightsSha256: Readonly<Record<string, string>>;
  /** Hashes of the state (moving averages of batch normalization) of the networks that have any. */
  readonly stateSha256?: Readonly<Record<string, string>>;
  /** Hashes of the moving averages of the weights, of the networks that have one. */
  readonly averageSha256?: Readonly<Record<string, string>>;
}

export interface Summary extends WeightHashes {
  readonly runId: string;
  readonly recipe: string;
  readonly seed: number;
  readonly steps: number;
  readonly images: number;
  /**
   * Training time of the coordinator that wrote this, without earlier ones: from its first WORK
   * message to the last commit. Null, as are the speed and `workers`, if `--resume` found all steps
   * done.
   */
  readonly seconds: number | null;
  /** The speed of training, without its first 10 steps. */
  readonly imagesPerSecond: number | null;
  /** The speed of training on text, in tokens that the recipe learns from. */
  readonly tokensPerSecond?: number;
  /** The speed of training, equal to `imagesPerSecond`, where samples are neither images nor text. */
  readonly samplesPerSecond?: number;
  readonly backend: string;
  /** How many workers had shards committed. */
  readonly workers: number | null;
  /** The guarantee of a private run: `epsilon` is what it has spent. */
  readonly privacy?: Privacy | undefined;
  /** The last scores of the evaluation `quality`, and those with the lowest fid. */
  readonly quality?: ScoredStep & { readonly best: ScoredStep | undefined };
  /** The step after which the run first warned of a collapse. It may have recovered since. */
  readonly collapsedAtStep?: number;
  /**
   * The step and the weights in model/, if those are not the last: after `keepBest` or a lasting
   * collapse.
   */
  readonly model?: ({ readonly step: number } & WeightHashes) | undefined;
  /** The best evaluation, and the weights of its step, which are in best-model/. */
  readonly best?: (BestEvaluation & WeightHashes) | undefined;
}

/** The SHA-256 of weights, in hex. Hashes in pieces: do not change the weights meanwhile. */
export function flatSha256(flat: Float32Array): Promise<string> {
  return sha256InPieces(littleEndianBytes(flat));
}
