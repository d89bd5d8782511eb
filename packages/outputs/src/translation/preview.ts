/** Previews of image-to-image translation: held-out inputs, their outputs and their targets. */
import { type Dataset, loadDataset, type PixelImage } from '@lockstep/data/core';
import {
  elementCount,
  gridColumns,
  LockstepError,
  type Logger,
  translatedShapes,
  type Translation,
  translationsOf,
} from '@lockstep/shared';
import type { Previewer } from '../common/output-kind.ts';
import type { RunDescription } from '../common/trained-model.ts';
import { toPixelBytes } from '../common/pixel-byte.ts';
import { cropMiddle, encodeRows, readImage } from '../common/image-rows.ts';

/** Previews show up to this many pixels of each side, if training takes smaller crops. */
const largestSide = 128;

/** Undefined for a private run, whose images must not be written to its directory. */
export async function createTranslationPreviewer(
  run: RunDescription,
  log: Logger,
): Promise<Previewer | undefined> {
  if (run.dataRequest.isPrivate === true) return undefined;
  const translations = translationsOf(run.recipe);
  const { inputs, targets, imageSize } = readPreviewed(await openPreviewed(run, log), translations);
  const count = inputs[0]!.length;
  const samples = Buffer.concat(inputs.flat().map(({ pixels }) => pixels));
  return {
    title: targets === undefined ? 'Inputs and outputs' : 'Inputs, outputs and targets',
    format: 'png',
    request: { count, imageSize, input: { call: 'predict', samples } },
    async render(values) {
      let end = 0;
      const rows = translations.flatMap((translation, index) => {
        const shape = translatedShapes(translation, imageSize).output;
        const outputs = inputs[index]!.map(() =>
          toImage(values.subarray(end, (end += elementCount(shape))), shape, translation),
        );
        return [inputs[index]!, outputs, ...(targets === undefined ? [] : [targets[index]!])];
      });
      return { bytes: await encodeRows(rows) };
    },
  };
}

async function openPreviewed({ dataRequest }: RunDescription, log: Logger): Promise<Dataset> {
  try {
    return await loadDataset({ ...dataRequest, split: 'test' });
  } catch (error) {
    if (!(error instanceof LockstepError) || error.code !== 'data-invalid') throw error;
    log.info(`Previews show training images. ${error.message}`);
    return loadDataset({ ...dataRequest, split: 'train' });
  }
}

/** Reads samples at equal distances, a row for each direction, and closes the data set. */
function readPreviewed(dataset: Dataset, translations: readonly Translation[]) {
  try {
    const count = Math.min(gridColumns, dataset.count);
    const ids = Array.from({ length: count }, (_, index) =>
      Math.floor((index * dataset.count) / count),
    );
    const rowOf = (field: Translation['input']): PixelImage[] =>
      ids.map((id) => readImage(dataset, field, id));
    const inputs = translations.map(({ input }) => rowOf(input));
    // Networks that train on crops take any multiple of a crop.
    const [height, width] = (['height', 'width'] as const).map((name, axis) => {
      const trained = translations[0]!.input.spec.shape[axis]!;
      const common = Math.min(largestSide, ...inputs.flat().map((image) => image[name]));
      return trained * Math.max(1, Math.floor(common / trained));
    }) as [number, number];
    const targets = translations.map(({ target, scale }) =>
      rowOf(target).map((image) => cropMiddle(image, scale * height, scale * width, scale)),
    );
    return {
      inputs: inputs.map((row) => row.map((image) => cropMiddle(image, height, width))),
      targets: dataset.isUnpaired ? undefined : targets,
      imageSize: [height, width] as const,
    };
  } finally {
    dataset.close();
  }
}

function toImage(
  values: Float32Array,
  [height, width, channels]: readonly [number, number, number],
  { target }: Translation,
): PixelImage {
  return { width, height, channels, pixels: toPixelBytes(values, target.spec.range) };
}
