/** Estimates how much more disk a run needs until its end. Pure. */
import { countOlderThatFit, estimateOlder } from '../checkpoint/thinning.ts';

export interface RunGrowth {
  readonly step: number;
  readonly totalSteps: number;
  /** The length of a line of losses.jsonl. */
  readonly lineBytes: number;
  readonly checkpointBytes: number;
  /** How many checkpoints the run has now. */
  readonly checkpoints: number;
  readonly freeBytes: number;
  readonly options: {
    readonly keep: number;
    readonly keepOlder: number;
    readonly checkpointEvery: number | string;
    readonly tensorboard: boolean;
  };
}

export interface DiskForecast {
  /** The bytes without which the run cannot end. */
  readonly neededBytes: number;
  /** The bytes of further older checkpoints, which give way if the disk is short. */
  readonly optionalBytes: number;
}

/** TensorBoard's records of a step, over its line of losses. */
const tensorBoardShare = 1.2;
/** Steps between checkpoints that are assumed where a time gives them. */
const assumedSteps = 500;

export function forecastDisk(growth: RunGrowth): DiskForecast {
  const { step, totalSteps, lineBytes, checkpointBytes, checkpoints, freeBytes } = growth;
  const { keep, keepOlder, checkpointEvery, tensorboard } = growth.options;
  const stepsLeft = totalSteps - step;
  if (stepsLeft <= 0) return { neededBytes: 0, optionalBytes: 0 };
  const everySteps = typeof checkpointEvery === 'number' ? checkpointEvery : assumedSteps;
  const toWrite = everySteps === 0 ? 1 : Math.ceil(stepsLeft / everySteps);
  // A checkpoint is written before the oldest is removed.
  const newest = Math.min(toWrite, Math.max(0, keep - checkpoints) + 1);
  const neededBytes =
    stepsLeft * lineBytes * (tensorboard ? 1 + tensorBoardShare : 1) + newest * checkpointBytes;
  const older = Math.min(
    estimateOlder(totalSteps, everySteps, keep),
    countOlderThatFit({ budgetBytes: keepOlder * 1e9, freeBytes, checkpointBytes }),
  );
  const further = Math.min(toWrite - newest, older - Math.max(0, checkpoints - keep));
  return {
    neededBytes: Math.round(neededBytes),
    optionalBytes: Math.max(0, further) * checkpointBytes,
  };
}
