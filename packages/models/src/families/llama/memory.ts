/**
 * Estimates the memory that a worker needs to train a model of the Llama family, from its
 * configuration alone.
 */
import { largestWholeMatrix, type ShardShape } from '@lockstep/shared';
import { type Adapter, adapterWeights, tokenMatrices } from './adapter.ts';
import type { LlamaConfig } from './config.ts';
import { llamaWeights, parameterCount } from './weights.ts';

export interface TrainingShape extends ShardShape {
  readonly adapter: Adapter;
  readonly length: number;
  readonly predictions: number;
  readonly recompute: boolean;
  /** The bits to which the linear layers are quantized while they are loaded. */
  readonly bits?: 4 | 8 | undefined;
  /** The memory of a base whose file is quantized. */
  readonly quantizedBytes?: number | undefined;
}

/** Node, TensorFlow, and the graph of a step: in the host's memory. */
const programBytes = 0.8e9;
/**
 * Copies of the trained weights in a worker: as they arrive, as tensors, for the recording, for
 * Adam, and their gradients, which are summed.
 */
const trainedCopies = 10;
/** The factor by which an allocator needs more memory than the tensors hold. */
const slack = { gpu: 1.04, cpu: 1.1 };
/** Bytes of a quantized number, with its share of a scale and an offset. */
const bytesOfBits = { 8: 1.125, 4: 0.75 } as const;

export function trainedParameters(config: LlamaConfig, adapter: Adapter): number {
  return parameterCount(adapterWeights(config, adapter));
}

/**
 * The peak of a worker's memory, in bytes: on its GPU if it has one. It is reached while the step
 * is recorded, which is done in float32 at any precision, and frees tensors later than the graph
 * does.
 */
export function trainingBytes(config: LlamaConfig, shape: TrainingShape): number {
  const { adapter, rows, length, predictions, recompute, isOnGpu = false } = shape;
  const { layers, hiddenSize, intermediateSize, heads, keyValueHeads, headSize, vocabSize } =
    config;
  const scores = heads * length;
  const projections = (3 * heads + 2 * keyValueHeads) * headSize;
  // Numbers for each token: what a block saves for its backward pass, and all that its forward pass
  // computes.
  const saved =
    (config.outputNorms ? 7 : 5) * hiddenSize + projections + 4 * intermediateSize + scores;
  // On a GPU, a softmax has two more tensors of its input's size while it runs.
  const ofSoftmax = isOnGpu ? 2 : 0;
  const computed =
    12 * hiddenSize +
    4 * projections +
    3 * scores +
    Math.max(9 * intermediateSize, ofSoftmax * scores);
  const kept = length * (layers * (recompute ? 2 * hiddenSize : saved) + scores + 4 * projections);
  // The probabilities stay during the backward pass.
  const logits = predictions * vocabSize;
  const passing = Math.max(
    (2 + ofSoftmax) * logits,
    logits + length * (recompute ? computed : computed - saved),
  );
  const numbers = trainedCopies * trainedParameters(config, adapter) + rows * (kept + passing);
  const tensors = frozenBytesOf(config, shape) + 4 * numbers;
  return isOnGpu ? slack.gpu * tensors : programBytes + slack.cpu * tensors;
}

/**
 * The base, and one matrix or slice of it as float32. A quantized one is that twice while it is
 * scaled.
 */
function frozenBytesOf(
  config: LlamaConfig,
  { frozenBytes, bits, quantizedBytes, isWidened = false }: TrainingShape,
): number {
  const weights = llamaWeights(config);
  const isQuantized = bits !== undefined || quantizedBytes !== undefined;
  if (isWidened || (frozenBytes === 4 && !isQuantized)) return 4 * parameterCount(weights);
  const counts = weights.map((weight) => parameterCount([weight]));
  const widened = Math.max(
    ...counts.map((count) => (count > largestWholeMatrix ? largestWholeMatrix / 4 : count)),
  );
  const bytesEach = (name: string): number =>
    bits === undefined ? 2 : bytesOfBits[tokenMatrices(config).includes(name) ? 8 : bits];
  const packed =
    quantizedBytes ??
    weights.reduce((sum, { name }, index) => sum + counts[index]! * bytesEach(name), 0);
  return packed + (isQuantized ? 9 : 4) * widened;
}
