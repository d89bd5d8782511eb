/** `coordinator predict`: a trained model's predictions for new rows or images, as CSV or as images. */
import { realpath } from 'node:fs/promises';
import { resolve } from 'node:path';
import { counted } from '@lockstep/data/core';
import type { StoredRun } from '@lockstep/outputs';
import {
  findTask,
  findTranslation,
  loadBatchPredictor,
  loadTranslator,
  planImageFiles,
  predictAsCsv,
  translateFiles,
} from '@lockstep/outputs/predict';
import {
  choice,
  createLogger,
  errorTable,
  filePath,
  flagOf,
  forOutput,
  LockstepError,
  type Logger,
  openResultFiles,
  type OptionTable,
  readOptions,
  tableOptions,
  type Translation,
  truth,
  type ValuesOf,
} from '@lockstep/shared';
import { loadForInference } from '@lockstep/tensorflow';
import { createShareLog } from '../trained/progress-log.ts';
import { readStoredModel } from '../trained/stored-run.ts';
import { inferenceTable, modelTable, tileTable, trainedRunTable } from '../trained/trained-run.ts';

/** The options that only a model which translates images takes. */
const imageTable = {
  format: {
    defaultDescription: 'jpeg for a JPEG, else png',
    describe: 'Format of translated images',
    check: choice(['png', 'jpeg'] as const),
  },
  size: {
    defaultDescription: 'training if the run had --picture-size, else own',
    describe: 'Translate images at their own size, or scaled as in training',
    check: choice(['own', 'training'] as const),
  },
  half: {
    defaultDescription: "the input's half of files with the size of the run's pairs",
    describe: 'Half of each file to translate, if it holds two images side by side',
    check: choice(['left', 'right', 'none'] as const),
  },
  ...tileTable,
} as const satisfies OptionTable;

const predictTable = {
  data: {
    describe:
      'A table (.csv, .parquet, .xlsx), or for a model of images, one image, or a folder or an archive of them',
    check: filePath,
  },
  to: {
    defaultDescription: 'standard output',
    describe: 'CSV file to write, the folder for translated images, or the .png or .jpg for one',
    placeholder: 'PATH',
    check: filePath,
  },
  reverse: {
    describe: 'Translate images in the other direction, with a model such as cyclegan',
    check: truth,
  },
  ...imageTable,
  ...trainedRunTable,
  ...modelTable,
  encoding: {
    ...tableOptions.encoding,
    describe:
      'Encoding of the table, unless it has a byte-order mark. That of the training data does not apply',
  },
  sheet: tableOptions.sheet,
  backend: { ...inferenceTable.backend, defaultDescription: 'the fastest that works' },
  logLevel: inferenceTable.logLevel,
} as const satisfies OptionTable;

const usage = {
  name: 'coordinator predict',
  synopsis: '[RUN] --data PATH [OPTIONS]',
  positional: 'runDir',
  purpose:
    'Predicts for new rows or images with a trained model. Writes them as CSV, each with the predicted number, or class and its probability. A model that translates images writes an image for each.',
  examples: [
    [
      'coordinator predict --data new.csv',
      'the rows of new.csv, with the predictions of the newest run',
    ],
    [
      'coordinator predict --run-dir runs/pets --data photos --to pets.csv',
      'the class of each image in a folder',
    ],
    ['coordinator predict --data photos --to restored', 'each photo as pix2pix translates it'],
  ],
} as const;

export async function predict(argv: readonly string[]): Promise<number> {
  const options = await readOptions(argv, predictTable, usage);
  const { data, to, reverse, encoding, sheet, backend, logLevel } = options;
  if (data === undefined)
    throw new LockstepError(
      'usage',
      'coordinator predict needs rows or images to predict from: add --data PATH.',
    );
  // Standard output is for the answers alone.
  const log = createLogger({ level: logLevel, destination: process.stderr });
  const { runDir, step, recipe, base } = options;
  const run = await readStoredModel({ runDir, step, recipe, base, ignoresData: true }, log);
  const translation = findTranslation(run.recipe, reverse);
  if (translation !== undefined) return translate(run, translation, options, log);
  const task = findTask(run);
  for (const name of Object.keys(imageTable) as (keyof typeof imageTable)[])
    if (options[name] !== undefined)
      throw new LockstepError(
        'usage',
        `${flagOf(name)} is for models that translate images. Drop it.`,
      );
  const table = await task.source.open(data, { sheet, encoding }, task.batchSize);
  if (to !== undefined && (await realpath(to).catch(() => undefined)) === (await realpath(data)))
    throw new LockstepError('usage', `--to ${to} would overwrite the data. Give another file.`);
  const results = openResultFiles({ flag: '--to', log });
  if (to !== undefined) await results.check([to]);
  for (const note of table.notes) log.info(note);
  for (const warning of table.warnings ?? []) log.warn(warning);
  const { tf } = await loadForInference(backend, run.backend);
  const model = await loadBatchPredictor(tf, task);
  const text = predictAsCsv(task, model, table, log);
  if (to === undefined) await print(text);
  else {
    const path = resolve(to);
    const input = (await realpath(data)) + (sheet === undefined ? '' : ` --sheet ${sheet}`);
    await results.write(path, text, undefined, input);
    log.info(`The predictions are in ${path}.`);
  }
  return 0;
}

/** Resolves with the exit code, which tells a script whether images were left out. */
async function translate(
  run: StoredRun,
  translation: Translation,
  { data, to, backend, format, size, half, memoryMb }: ValuesOf<typeof predictTable>,
  log: Logger,
): Promise<number> {
  if (to === undefined)
    throw new LockstepError(
      'usage',
      `The recipe '${run.recipe.name}' predicts images, which are written to files: add --to FOLDER.`,
    );
  const jobs = await planImageFiles(data!, to, format, log);
  const { tf, backend: used } = await loadForInference(backend, run.backend);
  const translator = await loadTranslator(tf, run, translation, {
    size,
    memoryBytes: memoryMb && 1e6 * memoryMb,
    warn: log.warn,
  });
  const onProgress = createShareLog('the images', log);
  const count = await translateFiles(run, translator, jobs, log, onProgress, {
    half,
    backend: used,
  });
  log.info(
    `Translated ${counted(count, 'image')} to ${jobs.length === 1 ? jobs[0]!.to : to}, with ${run.recipe.name} after step ${run.step}.`,
  );
  return count === jobs.length ? 0 : errorTable['data-invalid'].exitCode;
}

/** Writes to standard output, until its reader has gone, as `head` does. */
async function print(text: AsyncIterable<string>): Promise<void> {
  for await (const piece of text) {
    const error = await new Promise<NodeJS.ErrnoException | null | undefined>((done) =>
      process.stdout.write(forOutput(piece), done),
    );
    if (error?.code === 'EPIPE') return;
    if (error)
      throw new LockstepError(
        'disk',
        `The predictions cannot be written to standard output: ${error.message}. Give --to FILE.`,
      );
  }
}
