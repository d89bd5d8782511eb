/**
 * Bases: pretrained models that a recipe computes with and never trains. They are inputs of a run,
 * like its data.
 */
import type { Tensor } from '@tensorflow/tfjs';
import { z } from 'zod';

/** Where a base of a recipe comes from. `--init-from` overrides it. */
export interface BaseSpec {
  /**
   * `hf:OWNER/NAME`, or the path of a folder, a safetensors or a GGUF file, relative to the
   * recipe's file. Without it, `--init-from` is needed.
   */
  readonly from?: string;
  /**
   * Whether only losses and evaluations use it. An export then leaves it out, and has a page for
   * browsers.
   */
  readonly onlyInTraining?: boolean;
  /**
   * The name by which the recipe knows a published weight. Undefined leaves the weight out, so that
   * it takes no memory.
   */
  readonly rename?: (published: string) => string | undefined;
  /**
   * The bits to which a matrix is quantized while it is loaded, by its name. Undefined keeps it as
   * it is, as are those of a quantized file.
   */
  readonly bits?: (name: string) => 4 | 8 | undefined;
  /**
   * Turns the published weights into those that the recipe computes with, once in each worker:
   * other layouts, folded layers. It must be pure. All weights are float32 in memory for it, so it
   * is not for large models.
   */
  readonly convert?: (published: BaseWeights) => BaseWeights;
  /**
   * Set by `adaptLlama` without its option `tokens`. A new run is then refused if the base has never
   * trained tokens of its chat template.
   */
  readonly needsTrainedTokens?: boolean;
}

export interface BaseWeight {
  readonly shape: readonly number[];
  readonly values: Float32Array;
}
export type BaseWeights = Readonly<Record<string, BaseWeight>>;

/**
 * The frozen weights of a base, by the names that they have in its files. Recipes find it among
 * their `networks`.
 *
 * @example
 * const embedded = base.embedding(tokens, 'model.embed_tokens.weight');
 * const features = base.linear(embedded, 'model.layers.0.mlp.up_proj.weight');
 */
export interface Base {
  /**
   * Computes x W^T, as PyTorch's `linear` does: x is [..., inputs], the matrix W [outputs, inputs].
   */
  linear(x: Tensor, name: string): Tensor;
  /**
   * Computes x W: the backward pass of `linear`, and the product of models that store their
   * matrices as [inputs, outputs].
   */
  linearTransposed(x: Tensor, name: string): Tensor;
  /** Looks up rows of a matrix: [...ids.shape, columns]. */
  embedding(ids: Tensor, name: string): Tensor;
  /** A whole weight as float32. For a large matrix, the functions above need less memory. */
  weight(name: string): Tensor;
  readonly shapes: Readonly<Record<string, readonly number[]>>;
}

/** The base that `--init-from` names, as a recipe function gets it. */
export interface PretrainedBase {
  /** Its config.json, without the names of classes. */
  readonly config: Readonly<Record<string, unknown>>;
  /** For a quantized GGUF file: the memory that its weights take. */
  readonly quantizedBytes?: number;
}

export const maximumBases = 8;
/** The most files of all bases of a run together. Their list is part of a message. */
export const maximumBaseFiles = 100;

const sha256 = z.string().regex(/^[0-9a-f]{64}$/);
const file = z.object({
  /** Its name in the published model. */
  name: z.string().min(1).max(512),
  bytes: z.int().min(0),
  sha256,
  /** Where the coordinator has it. A worker that has it elsewhere replaces this. */
  path: z.string().max(4096),
});
export type BaseFile = z.infer<typeof file>;

const base = z.object({
  /** The SHA-256 of its file or, if it has several, of their hashes in order. */
  sha256,
  /** `hf:OWNER/NAME@COMMIT`, if it came from the Hugging Face Hub. */
  source: z.string().max(512).exactOptional(),
  files: z.array(file).min(1).max(maximumBaseFiles).readonly(),
});
export type RunBase = z.infer<typeof base>;

/**
 * Schema of the bases of a run, by their names in the recipe, as WELCOME and config.json have them.
 */
export const runBasesSchema = z.record(z.string().min(1).max(64), base).readonly();
export type RunBases = z.infer<typeof runBasesSchema>;
