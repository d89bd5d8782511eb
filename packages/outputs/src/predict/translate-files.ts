/** The output of `coordinator predict` for a model that translates images: a file for each. */
import { readFile, realpath, stat } from 'node:fs/promises';
import { extname, join, resolve, sep } from 'node:path';
import { knownPairsOf, counted, type RasterImage, readImageFile } from '@lockstep/data/core';
import { listImages } from '@lockstep/data/inputs';
import {
  LockstepError,
  type Logger,
  openResultFiles,
  sha256,
  silentLogger,
} from '@lockstep/shared';
import type { StoredRun } from '../common/stored-run.ts';
import { alphaOf } from '../tiles/transparency.ts';
import { encodeResult, isJpeg } from './encode-result.ts';
import { describeScaling, trainingSizeOf } from './preparation.ts';
import type { Translator } from './translator.ts';

export interface ImageJob {
  readonly from: string;
  readonly to: string;
}

/** The most images that the log names as unread. */
const mostWarnings = 10;
const formatOf = (name: string): string | undefined =>
  isJpeg(name) ? 'jpeg' : /\.png$/i.test(name) ? 'png' : undefined;
const realPathOf = (path: string): Promise<string> => realpath(path).catch(() => resolve(path));

type ListedImage = Awaited<ReturnType<typeof listImages>>[number];

/**
 * Leaves out the results of earlier calls: those of these same images, and those in subfolders. Data
 * that has nothing but results of other images is meant for a second model, and stays whole.
 */
async function withoutResults(images: readonly ListedImage[], log: Logger): Promise<ListedImage[]> {
  const { originOf } = openResultFiles({ flag: '--to', log });
  const paths = new Set(await Promise.all(images.map(({ path }) => realPathOf(path))));
  const inputs = new Map<ListedImage, string | undefined>();
  for (const image of images) {
    const origin = await originOf(image.path);
    // Only translations have a source: what `sample` has made is an image like any other.
    if (origin?.source !== undefined) inputs.set(image, origin.input);
  }
  const hasOthers = inputs.size < images.length;
  const isResult = (image: ListedImage): boolean =>
    inputs.has(image) &&
    (paths.has(inputs.get(image) ?? '') || (hasOthers && image.name.includes('/')));
  const results = images.filter(isResult);
  if (results.length > 0)
    log.info(
      `Left out ${counted(results.length, 'result')} of earlier calls, such as ${results[0]!.path}. To translate those, give --data a folder that holds only them.`,
    );
  return images.filter((image) => !isResult(image));
}

/**
 * Lists the images of `data`, each with the file for its result below the folder `to`. For a single
 * image, `to` may be that file. Without `format`, PNG and JPEG keep their names, and other formats
 * become PNG. Throws `usage` if an input would be overwritten.
 */
export async function planImageFiles(
  data: string,
  to: string,
  format?: 'png' | 'jpeg',
  log: Logger = silentLogger,
): Promise<ImageJob[]> {
  const all = await listImages(data);
  const isFolder = (await stat(to).catch(() => undefined))?.isDirectory();
  const isOneFile = isFolder !== true && formatOf(to) !== undefined;
  if (isOneFile && format !== undefined && format !== formatOf(to))
    throw new LockstepError('usage', `--format ${format} contradicts --to ${to}. Drop --format.`);
  if (isOneFile ? all.length > 1 : isFolder === false)
    throw new LockstepError(
      'usage',
      `--to ${to} names a file, which can only be the .png or .jpg of a single image. Give --to a folder.`,
    );
  const [folder, source] = [await realPathOf(to), await realPathOf(data)];
  // `to` may lie below the inputs, with results that have no record.
  const isResult = (name: string): boolean =>
    folder.startsWith(source + sep) && join(source, name).startsWith(folder + sep);
  const files = await withoutResults(
    all.filter(({ name }) => !isResult(name)),
    log,
  );
  const taken = new Set(files.map(({ name }) => name.toLowerCase()));
  const jobs = files.map(({ name, path }) => {
    if (isOneFile) return { from: path, to };
    if (formatOf(name) === (format ?? formatOf(name) ?? 'png'))
      return { from: path, to: join(to, name) };
    const ending = format === 'jpeg' ? '.jpg' : '.png';
    let own = name.slice(0, name.length - extname(name).length) + ending;
    for (let longer = name; taken.has(own.toLowerCase());) own = longer += ending;
    taken.add(own.toLowerCase());
    return { from: path, to: join(to, own) };
  });
  const inputs = new Set(await Promise.all(jobs.map(({ from }) => realPathOf(from))));
  const outputs = await Promise.all(jobs.map((job) => realPathOf(job.to)));
  if (folder === source || jobs.length === 0 || outputs.some((path) => inputs.has(path)))
    throw new LockstepError('usage', `--to ${to} would overwrite the images. Give another folder.`);
  return jobs;
}

type Half = 'left' | 'right' | undefined;

interface FileOptions {
  /** `--half`: which half of each file is the input. By default, pairs are known by their size. */
  readonly half?: Half | 'none';
  /** Results of another backend are computed again. */
  readonly backend?: string;
}

/**
 * Translates images and writes the results, except those that are up to date. One that cannot be
 * read is passed over with a warning. Returns how many have a result. `onProgress` gets the share
 * of all that is done. Throws `usage`, before it writes, if a file of the user's is in the way.
 */
export async function translateFiles(
  run: StoredRun,
  translator: Translator,
  jobs: readonly ImageJob[],
  log: Logger,
  onProgress: (share: number) => void,
  options: FileOptions = {},
): Promise<number> {
  const results = openResultFiles({ flag: '--to', log });
  await results.check(jobs.map(({ to }) => to));
  const { translation, size, memoryBytes } = translator;
  const halfOf = await createHalfRule(run, translator, jobs[0]!.from);
  const model = [run.runId, run.step, await run.hashWeights(), run.settings.recipe.hash];
  const settings = JSON.stringify([model, translation.name, size, memoryBytes, options]);
  const said = new Set<string>();
  const sayOnce = (level: 'info' | 'warn', sentence: string, example = ''): void => {
    if (!said.has(sentence)) log[level](sentence + example);
    said.add(sentence);
  };
  let [failed, kept] = [0, 0];
  for (const [index, { from, to }] of jobs.entries()) {
    // `readImageFile` says why a file cannot be read.
    const file = await readFile(from).catch(() => Buffer.alloc(0));
    const source = sha256(settings + sha256(file));
    if (await results.isUpToDate(to, source)) {
      kept += 1;
      continue;
    }
    const image = await readImageFile(from).catch((error: unknown) => {
      if (!(error instanceof LockstepError) || jobs.length === 1) throw error;
      if ((failed += 1) <= mostWarnings) log.warn(error.message);
    });
    if (image === undefined) continue;
    const half = options.half === 'none' ? undefined : (options.half ?? halfOf(image));
    if (half !== undefined && options.half === undefined)
      sayOnce(
        'info',
        `Files like the run's pairs are cut in two, and their ${half} half is translated. --half none takes them whole.`,
        ` The first is ${from}.`,
      );
    const input = translator.prepare(image, half);
    const remark = remarkOnSize(run, translator, input);
    if (remark !== undefined) sayOnce(size === undefined ? 'warn' : 'info', remark);
    const output = await translator.translate(input, (share) =>
      onProgress((index - kept + share) / (jobs.length - kept)),
    );
    const { bytes, lost } = await encodeResult(to, output, alphaOf(image, { half, size }), file);
    for (const what of lost)
      sayOnce('warn', `Results do not keep ${what}.`, ` The first such image is ${from}.`);
    await results.write(to, bytes, source, await realPathOf(from));
  }
  if (failed === jobs.length)
    throw new LockstepError('data-invalid', '--data has no image that can be read.');
  if (kept > 0)
    log.info(`Kept ${counted(kept, 'result')} of an earlier call with the same model and input.`);
  if (failed > 0) log.warn(`Left out ${counted(failed, 'image')} that cannot be read.`);
  return jobs.length - failed;
}

function remarkOnSize(
  run: StoredRun,
  { size, sizeStep, translation }: Translator,
  { width, height }: Pick<RasterImage, 'width' | 'height'>,
): string | undefined {
  if (size !== undefined)
    return sizeStep === undefined
      ? `The model takes only ${size.width} x ${size.height} pixels, so images are scaled to that. A fully convolutional network with the input shape [null, null, channels] keeps their size.`
      : `Images are ${describeScaling(size)}, as in training. --size own keeps their size.`;
  const trained = trainingSizeOf(run, translation);
  return trained === undefined || (trained.width === width && trained.height === height)
    ? undefined
    : `Images keep their size, but the model knows details at the scale of whole images of ${trained.width} x ${trained.height}. --size training scales them to that.`;
}

/**
 * For a run on pairs side by side: tells which half of an image is the input, if it has the size of
 * the run's files. If the run has not stored these, only files in its data can be pairs.
 */
async function createHalfRule(
  { dataDecisions, dataRequest, dataFlags }: StoredRun,
  { translation }: Translator,
  path: string,
): Promise<(image: RasterImage) => Half> {
  const pairs = knownPairsOf(dataDecisions);
  if (pairs?.halves === undefined) return () => undefined;
  const { fields, halves, fileSizes } = pairs;
  const half = halves[translation.input.name === fields[0].name ? 0 : 1];
  const isInData =
    dataRequest.path !== undefined &&
    (await realPathOf(path)).startsWith((await realPathOf(dataRequest.path)) + sep);
  const isPair = ({ width, height }: RasterImage): boolean =>
    fileSizes?.includes(`${width}x${height}`) ??
    (isInData && (width === 2 * height || dataFlags.fields !== undefined));
  return (image) => (isPair(image) ? half : undefined);
}
