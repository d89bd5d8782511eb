/**
 * Reads what a trained model is asked about: the rows of a table, images, or the values of a
 * program.
 */
import { isTableFile, openPixels, rowSource } from '../tables/infer-new-rows.ts';
import { basename } from 'node:path';
import { isUint8Array } from 'node:util/types';
import { type DataInput, LockstepError, type RealSpec } from '@lockstep/shared';
import { listArchive } from '../archives/open-archives.ts';
import { archiveEnding, isAnyImage } from '../common/file-kinds.ts';
import { checkReadable, type ListedFile, listedFile, listFiles } from '../common/file-list.ts';
import { createListings } from '../common/listings.ts';
import { asRefusal, checkPath, refuseData } from '../common/refuse-data.ts';
import { readHeaders } from '../images/headers.ts';
import { scalingFor } from '../images/image-size.ts';
import { refuseUnstretched } from '../images/narrow-levels.ts';
import { readPicture } from '../images/read-image.ts';
import type {
  ModelSample,
  NewSample,
  SampleSource,
  TrainingRequest,
} from '../loading/new-samples.ts';

/**
 * Reads samples for a model with these inputs, as its run read the data. Throws `usage` if they are
 * neither columns nor an image.
 */
export function sampleSourceFor(
  inputs: readonly DataInput[],
  training: TrainingRequest,
): SampleSource {
  const { spec } = inputs[0]!;
  return inputs.length === 1 && 'range' in spec
    ? imageSource(spec, training)
    : rowSource(inputs, training);
}

/** Fewer images may all be faint by chance, whatever the range of their instrument. */
const fewestWithRange = 8;

function imageSource(spec: RealSpec, { pictureSize, known }: TrainingRequest): SampleSource {
  const scaling = scalingFor(spec, pictureSize);
  if (scaling === undefined)
    throw new LockstepError(
      'usage',
      `The model reads bytes of shape [${spec.shape.join(', ')}], which is not the shape of an image.`,
    );

  const read = async (path: string | Uint8Array): Promise<ModelSample> => ({
    values: [await readPicture(path, { ...scaling, range: spec.range })],
    unread: [],
  });

  async function* imagesOf(files: readonly ListedFile[]): AsyncGenerator<NewSample> {
    for (const { name, path } of files)
      yield { count: 1, cellsAt: () => [name], sample: await read(path).catch(asRefusal) };
  }

  return {
    async open(path, choices = {}) {
      if (await isTableFile(path, choices.encoding)) return openPixels(path, choices, spec, known);
      const files = await listImages(path);
      if (files.length >= fewestWithRange)
        await refuseUnstretched(readHeaders({ files }, new Map()));
      return {
        names: ['file'],
        isFromSpreadsheet: false,
        hasDecimalComma: false,
        notes: [],
        samples: imagesOf(files),
      };
    },
    async *of(paths) {
      for (const [index, path] of paths.entries()) {
        if (typeof path !== 'string' && !isUint8Array(path))
          refuseData(
            `The sample at index ${index} is not a path: the model needs the path of an image file, or its bytes.`,
          );
        yield { count: 1, cellsAt: () => [], sample: await read(path) };
      }
    },
  };
}

/** Lists the image at `path`, or all below that folder. Throws `data-invalid` if there is none. */
export async function listImages(path: string): Promise<ListedFile[]> {
  const isFolder = (await checkPath(path)).isDirectory();
  const file = listedFile(basename(path), path);
  if (!isFolder && !archiveEnding.test(path)) return [file];
  const list = await (isFolder ? listFiles(path) : listArchive(file, createListings()));
  checkReadable(list);
  const files = list.files.filter(({ name }) => isAnyImage(name));
  if (files.length === 0)
    refuseData(
      `${path} holds no images, but the model predicts from images. Give --data a folder of images.`,
    );
  return files;
}
