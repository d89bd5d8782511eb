/** What the kinds of output know of a run, while it trains and at a checkpoint. */
import type { ChatFacts, DatasetInfo, PlanRequest, StoredData } from '@lockstep/data/core';
import type { GenerateRequest, QualityScores, Recipe, RunSettings } from '@lockstep/shared';

export interface RunDescription {
  /** The run directory. */
  readonly path: string;
  readonly recipe: Recipe;
  /** The training split. It has no fields if a trained run's data is gone. */
  readonly dataset: DatasetInfo & { readonly chats?: ChatFacts | undefined };
  /** The request that opens the training split, and with another `split` the test split. */
  readonly dataRequest: PlanRequest;
  readonly dataDecisions?: StoredData;
}

/** A run at one of its checkpoints. */
export interface TrainedModel extends RunDescription {
  readonly runId: string;
  readonly step: number;
  readonly settings: RunSettings;
  readonly dataDecisions: StoredData;
  /** Whether it was read from a model's folder alone, whose `dataRequest` opens nothing. */
  readonly isWithoutRun?: boolean;
  /** Whether the run began from the weights of `--init-from`. */
  readonly isFineTuned?: boolean;
  /** Computes the SHA-256 of each network's weights, and of any state and average. */
  hashWeights(): Promise<{ readonly weightsSha256: Readonly<Record<string, string>> }>;
  generate(request: GenerateRequest): Promise<GenerateResult>;
  /** Computes the evaluation `quality` as the run does. Absent if the run has none. */
  readonly scoreQuality?: (() => Promise<QualityScores>) | undefined;
}

export interface GenerateResult {
  /** Samples [count, ...shape], tokens [count, length], or [count, features + classes]. */
  readonly values: Float32Array;
  /** The backend that computed them, such as `wasm`. On another one, the last bits may differ. */
  readonly backend: string;
}
