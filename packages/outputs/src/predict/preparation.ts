/**
 * How an image becomes a translation's input. It follows from what the run has stored, and is the
 * same for `evaluate`, `predict` and both exports.
 */
import { type ImageSize, knownPairsOf } from '@lockstep/data/core';
import type { Translation } from '@lockstep/shared';
import type { StoredRun } from '../common/stored-run.ts';

/** The size to which training scaled the files of the input. Undefined if it kept theirs. */
export function trainingSizeOf(
  { dataDecisions }: StoredRun,
  { input }: Translation,
): ImageSize | undefined {
  return knownPairsOf(dataDecisions)?.fields.find(({ name }) => name === input.name)?.size;
}

/**
 * The size to which inputs are scaled: the only one that the networks take, or that of the run's
 * `--picture-size`. Undefined if they keep their own. `sizeStep`: as `findSizeStep` returns it.
 */
export function inputSizeOf(
  run: StoredRun,
  translation: Translation,
  sizeStep: number | undefined,
): ImageSize | undefined {
  const { pictureSize } = run.dataFlags;
  if (sizeStep !== undefined)
    return pictureSize === undefined ? undefined : trainingSizeOf(run, translation);
  const [height, width] = translation.input.spec.shape as [number, number];
  return { width, height, isCropped: isCroppedIn(run) };
}

/** Whether training cropped images to its proportions. `--picture-size WxH` stretched them. */
export const isCroppedIn = ({ dataFlags }: StoredRun): boolean =>
  dataFlags.pictureSize?.includes('x') !== true;

export const describeScaling = ({ width, height, isCropped }: ImageSize): string =>
  `${isCropped ? 'cropped in the middle and ' : ''}scaled to ${width} x ${height}`;
