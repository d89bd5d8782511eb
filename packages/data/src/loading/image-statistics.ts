/** Measures the brightness of a data set's images and the sizes of its classes, for a recipe. */
import {
  type ClassSpec,
  dataInputs,
  type DataSpec,
  type ImageStatistics,
  LockstepError,
  mostCountedClasses,
} from '@lockstep/shared';
import { type Dataset, idsInPortions } from '../common/dataset.ts';
import { readAs, readField } from '../common/reading.ts';
import { classesOfRows } from './field-specs.ts';

/** Number of images, evenly spaced in the data, from which the mean pixel is estimated. */
const sampledImages = 64;
const labelsAtATime = 4096;

export interface MeasuredImages {
  readonly statistics: ImageStatistics;
  /** The labels as classes, if `statistics` counts them. One-hot rows are read as classes too. */
  readonly label?: ClassSpec;
}

/** `given` is the field `label` as `givenData` describes it. */
export function measureImages(dataset: Dataset, given: DataSpec): MeasuredImages {
  const meanPixel = estimateMeanPixel(dataset);
  const label = classesOfRows(dataset) ?? given;
  const classCounts = countClasses(dataset, label);
  return classCounts === undefined
    ? { statistics: { meanPixel } }
    : { statistics: { meanPixel, classCounts }, label: label as ClassSpec };
}

function isCountable(spec: DataSpec): spec is ClassSpec {
  return 'classes' in spec && spec.shape.length === 0 && spec.classes <= mostCountedClasses;
}

function estimateMeanPixel(dataset: Dataset): number {
  const field = dataset.fields.find(({ dtype, shape }) => dtype === 'uint8' && shape.length > 0);
  const length = Math.min(sampledImages, dataset.count);
  if (field === undefined || length === 0) return 0;
  const ids = Uint32Array.from({ length }, (_, index) => (index * dataset.count) / length);
  const pixels = readField(dataset, field, ids);
  let sum = 0;
  for (const pixel of pixels) sum += pixel;
  return sum / (255 * pixels.length);
}

/**
 * Counts the samples of each class. Undefined without labels, for too many classes, and for labels
 * that are no classes, such as several tags an image.
 */
export function countClasses(dataset: Dataset, label: DataSpec): number[] | undefined {
  const field = dataset.fields.find(({ name }) => name === 'label');
  if (field === undefined || !isCountable(label)) return undefined;
  const [input] = dataInputs({ data: { label } });
  const counts = Array<number>(label.classes).fill(0);
  for (const ids of idsInPortions(dataset.count, labelsAtATime)) {
    const labels = new Int32Array(ids.length);
    try {
      readAs(dataset, field, input!, ids, new Uint8Array(labels.buffer));
    } catch (error) {
      if (error instanceof LockstepError && error.code === 'data-invalid') return undefined;
      throw error;
    }
    if (!labels.every((each) => each in counts)) return undefined;
    for (const each of labels) counts[each]! += 1;
  }
  return counts;
}
