/**
 * What `export/` and `predict/` know of a run. The coordinator reads it from the run directory, so
 * they depend neither on the format of checkpoints nor on how a run is planned.
 */
import type { DataRequest, StoredTokenizer } from '@lockstep/data/core';
import type { RecipeDefinition } from '@lockstep/models/core';
import type { Manifest } from '@lockstep/shared';
import type { TrainedModel } from './trained-model.ts';

/** A run at one of its checkpoints, with its weights in this process and without workers. */
export interface StoredRun extends Omit<TrainedModel, 'generate' | 'scoreQuality'> {
  /** The absolute path of the recipe's file. Undefined for a built-in recipe. */
  readonly recipeFile: string | undefined;
  /** Makes the recipe again, for other settings. */
  readonly definition: RecipeDefinition;
  /** The backend that computed the checkpoint, such as `jit`. */
  readonly backend: string;
  readonly tokenizer: StoredTokenizer | undefined;
  /** The flags with which training read its samples. New samples must be read alike. */
  readonly dataFlags: Pick<DataRequest, 'fields' | 'pictureSize'>;
  /** For exports, which need a run. Empty for a model without one. */
  readonly networks: readonly StoredNetwork[];
  /**
   * The networks in TF.js's format, by the name of their folder: `generator`, and
   * `generator-average` for its averaged weights. Each function returns the folder's files by name.
   */
  readonly layersModels: ReadonlyMap<string, () => Map<string, Uint8Array>>;
}

export interface StoredNetwork {
  readonly name: string;
  readonly manifest: Manifest;
  readonly weights: Float32Array;
  /** The moving average of the weights, if the optimizer keeps one. */
  readonly average?: Float32Array | undefined;
}
