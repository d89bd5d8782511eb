/** The output of `coordinator predict` for a model that translates images: a file for each. */
import { readFile, realpath, stat } from 'node:fs/promises';
import { extname, join, resolve, sep } from 'node:path';
import {
  counted,
  encodeJpeg,
  listImages,
  type PixelImage,
  readImageFile,
  toPixels,
  toRaster,
} from '@lockstep/data';
import { LockstepError, type Logger, openResultFiles } from '@lockstep/shared';
import { PNG } from 'pngjs';
import type { StoredRun } from '../common/stored-run.ts';
import type { Translator } from './translator.ts';

export interface ImageJob {
  readonly from: string;
  readonly to: string;
}

/** The most images that the log names as unread. */
const mostWarnings = 10;
const isJpeg = (name: string): boolean => /\.jpe?g$/i.test(name);
const realPathOf = (path: string): Promise<string> => realpath(path).catch(() => resolve(path));

/**
 * Lists the images of `data`, each with the file for its result below the folder `to`. PNG and JPEG
 * keep their names, and other formats become PNG. Throws `usage` if an input would be overwritten.
 */
export async function planImageFiles(data: string, to: string): Promise<ImageJob[]> {
  if ((await stat(to).catch(() => undefined))?.isDirectory() === false)
    throw new LockstepError(
      'usage',
      `--to ${to} is a file, but images are written to a folder. Give --to a folder.`,
    );
  const [folder, source] = [await realPathOf(to), await realPathOf(data)];
  const all = await listImages(data);
  // The results of an earlier call may lie in a folder below the inputs.
  const isResult = (name: string): boolean =>
    folder.startsWith(source + sep) && join(source, name).startsWith(folder + sep);
  const files = all.filter(({ name }) => !isResult(name));
  const taken = new Set(files.map(({ name }) => name.toLowerCase()));
  const jobs = files.map(({ name, path }) => {
    if (isJpeg(name) || /\.png$/i.test(name)) return { from: path, to: join(to, name) };
    const short = `${name.slice(0, name.length - extname(name).length)}.png`;
    const own = taken.has(short.toLowerCase()) ? `${name}.png` : short;
    taken.add(own.toLowerCase());
    return { from: path, to: join(to, own) };
  });
  const inputs = new Set(await Promise.all(jobs.map(({ from }) => realPathOf(from))));
  const outputs = await Promise.all(jobs.map((job) => realPathOf(job.to)));
  if (folder === source || jobs.length === 0 || outputs.some((path) => inputs.has(path)))
    throw new LockstepError('usage', `--to ${to} would overwrite the images. Give another folder.`);
  return jobs;
}

/**
 * Translates images and writes the results. One that cannot be read is passed over with a warning.
 * `onProgress` gets the share of all that is done.
 */
export async function translateFiles(
  run: StoredRun,
  translator: Translator,
  jobs: readonly ImageJob[],
  log: Logger,
  onProgress: (share: number) => void,
): Promise<number> {
  const results = openResultFiles({ flag: '--to', log, resemblesResult });
  await results.check(jobs.map(({ to }) => to));
  const { sizeStep, translation } = translator;
  const [height, width] = translation.input.spec.shape;
  if (sizeStep === undefined)
    log.info(
      `The model takes only ${width} x ${height} pixels, so images are scaled to that. A fully convolutional network with the input shape [null, null, channels] keeps their size.`,
    );
  const half = await findInputHalf(run, translator, jobs[0]!.from);
  if (half !== undefined)
    log.info(`These files are pairs of the run's data: the ${half} half of each is translated.`);
  let failed = 0;
  for (const [index, { from, to }] of jobs.entries()) {
    const input = await readImageFile(from).then(
      (image) => translator.prepare(image, half),
      (error: unknown) => {
        if (!(error instanceof LockstepError) || jobs.length === 1) throw error;
        if ((failed += 1) <= mostWarnings) log.warn(error.message);
      },
    );
    if (input === undefined) continue;
    const output = await translator.translate(input, (share) =>
      onProgress((index + share) / jobs.length),
    );
    await results.write(to, isJpeg(to) ? await encodeJpeg(toRaster(output)) : encodePng(output));
  }
  if (failed === jobs.length)
    throw new LockstepError('data-invalid', '--data has no image that can be read.');
  if (failed > 0) log.warn(`Left out ${counted(failed, 'image')} that cannot be read.`);
  return jobs.length - failed;
}

/** For a file among the training data of a run on pairs side by side: the half with the input. */
async function findInputHalf(
  { dataDecisions, dataRequest }: StoredRun,
  { translation }: Translator,
  path: string,
): Promise<'left' | 'right' | undefined> {
  const { files, reader } = dataDecisions.spec ?? {};
  if (files?.kind !== 'pairs' || reader?.kind !== 'image-pairs') return undefined;
  const side = files.layout.sides[translation.input.name === reader.fields[0].name ? 0 : 1];
  const isInData = (await realPathOf(path)).startsWith((await realPathOf(dataRequest.path!)) + sep);
  return isInData && 'half' in side ? side.half : undefined;
}

/** The bytes of a PNG around its compressed pixels. */
const pngFrameBytes = 57;

/** Whether a file has the encoding of a result: the same bytes for PNG, the same tables for JPEG. */
async function resemblesResult(path: string): Promise<boolean> {
  const bytes = await readFile(path);
  if (!isJpeg(path)) {
    // A result has one chunk of pixels and no other, which spares decoding most other files.
    if (bytes.length < pngFrameBytes || bytes.readUInt32BE(33) !== bytes.length - pngFrameBytes)
      return false;
    const image = await readImageFile(path).catch(() => undefined);
    return (
      image !== undefined &&
      [3, 1].some((channels) => bytes.equals(encodePng(toPixels(image, channels))))
    );
  }
  const own = Buffer.from(await encodeJpeg({ width: 1, height: 1, rgba: new Uint8Array(4) }));
  const tablesEnd = own.indexOf(Buffer.of(0xff, 0xc0)) + 2;
  return bytes.subarray(0, tablesEnd).equals(own.subarray(0, tablesEnd));
}

function encodePng({ width, height, channels, pixels }: PixelImage): Buffer {
  const colorType = channels === 1 ? 0 : 2;
  const data = Buffer.from(pixels.buffer, pixels.byteOffset, pixels.length);
  // Paeth's filter alone is several times as fast as trying all five.
  const settings = {
    colorType,
    inputColorType: colorType,
    inputHasAlpha: false,
    filterType: 4,
  } as const;
  return PNG.sync.write({ width, height, data } as PNG, settings);
}
