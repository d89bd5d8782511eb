/**
 * How much the script computes to check a model before it is trained. The budget is a number of
 * activations, so a small model is checked on many samples, and a large one on few.
 */
import { allLayers, isModel, type Layer } from '@lockstep/models/core';
import { elementCount, type LayersModel } from '@lockstep/shared';
import type { Field } from './rows.ts';

type Shapes = readonly Pick<Field, 'shape'>[];

const budgetElements = 2 ** 20;

/** The elements of one sample, in which an axis of any length counts as 1. */
const sampleSize = ({ shape }: { readonly shape: readonly (number | null)[] }): number =>
  elementCount(shape.slice(1).map((size) => size ?? 1));

const sumOf = (sizes: readonly number[]): number => sizes.reduce((sum, size) => sum + size, 0);

/** How many times as large these inputs are as `sampleSize` says. */
function growthOf(model: LayersModel, fields: Shapes): number {
  const inputs = fields.slice(0, model.inputs.length);
  return (
    sumOf(inputs.map(({ shape }) => elementCount(shape))) / sumOf(model.inputs.map(sampleSize))
  );
}

/** The results of the gates of an LSTM, and of what joins them, for each element of its state. */
const resultsPerState = 16;

/** What a recurrent layer computes in all its time steps, whatever it returns. */
function countRecurrentResults(layer: Layer): number {
  const recurrent = allLayers(layer).find((each) => 'stateSize' in each) as
    | { readonly stateSize: number | number[] }
    | undefined;
  const [first] = layer.inboundNodes;
  if (isModel(layer) || recurrent === undefined || first === undefined) return 0;
  const steps = first.inputTensors[0]!.shape[1] ?? 1;
  return steps * resultsPerState * Math.max(...[recurrent.stateSize].flat());
}

/** Estimates the elements that all layers of a model compute for one sample. */
export function countActivations(model: LayersModel, fields: Shapes): number {
  const layers = allLayers(model);
  const outputs = layers.flatMap(({ inboundNodes }) =>
    inboundNodes.flatMap(({ outputTensors }) => outputTensors),
  );
  return (
    sumOf([...outputs.map(sampleSize), ...layers.map(countRecurrentResults)]) *
    growthOf(model, fields)
  );
}

/** The samples of this size that the budget has room for: at least `fewest`, and at most `most`. */
export const affordableSamples = (elements: number, fewest: number, most: number): number =>
  Math.min(most, Math.max(fewest, Math.floor(budgetElements / elements)));

/** The activations that workers compute at a time outside of training: at most a second of a CPU. */
const inferredElements = 2 ** 24;
const mostInferredBatches = 64;

/** How many batches are worth one message to the workers, outside of training. It may be 0. */
export function batchesAtOnce(model: LayersModel, fields: Shapes, batchSize: number): number {
  const fitting = inferredElements / (batchSize * countActivations(model, fields));
  return Math.min(mostInferredBatches, Math.floor(fitting));
}

/** Whether a single sample exceeds the budget. */
export const isLarge = (model: LayersModel, fields: Shapes): boolean =>
  countActivations(model, fields) > budgetElements;
