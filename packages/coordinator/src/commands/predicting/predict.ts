/** `coordinator predict`: the answers of a trained model for new rows or images, as CSV. */
import { realpath } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { loadBatchPredictor, predictAsCsv } from '@lockstep/outputs/predict';
import {
  createLogger,
  filePath,
  LockstepError,
  makeDirectory,
  type OptionTable,
  readOptions,
  tableOptions,
  writeFileAtomically,
} from '@lockstep/shared';
import { loadTensorFlow } from '@lockstep/tensorflow';
import { samplingTable } from '../trained/with-trained.ts';
import { trainedRunTable } from '../trained/trained-run.ts';
import { readTask } from './load-predictor.ts';

const predictTable = {
  data: {
    describe:
      'A table (.csv, .parquet, .xlsx), or for a classifier of images, one image or a folder of them',
    check: filePath,
  },
  to: {
    defaultDescription: 'standard output',
    describe: 'CSV file to write',
    placeholder: 'FILE',
    check: filePath,
  },
  ...trainedRunTable,
  sheet: tableOptions.sheet,
  backend: { ...samplingTable.backend, defaultDescription: 'the fastest that works' },
  logLevel: samplingTable.logLevel,
} as const satisfies OptionTable;

const usage = {
  name: 'coordinator predict',
  synopsis: '[RUN] --data PATH [OPTIONS]',
  positional: 'runDir',
  purpose:
    'Predicts for new rows or images with a trained model. Writes them as CSV, each with the predicted number, or class and its probability.',
  examples: [
    [
      'coordinator predict --data new.csv',
      'the rows of new.csv, with the predictions of the newest run',
    ],
    [
      'coordinator predict --run-dir runs/pets --data photos --to pets.csv',
      'the class of each image in a folder',
    ],
  ],
} as const;

export async function predict(argv: readonly string[]): Promise<number> {
  const { data, to, sheet, backend, logLevel, ...request } = await readOptions(
    argv,
    predictTable,
    usage,
  );
  if (data === undefined)
    throw new LockstepError(
      'usage',
      'coordinator predict needs rows or images to predict from: add --data PATH.',
    );
  // Standard output is for the answers alone.
  const log = createLogger({ level: logLevel, destination: process.stderr });
  const task = await readTask(request, log);
  const table = await task.source.open(data, sheet);
  if (to !== undefined && (await realpath(to).catch(() => undefined)) === (await realpath(data)))
    throw new LockstepError('usage', `--to ${to} would overwrite the data. Give another file.`);
  for (const note of table.notes) log.info(note);
  for (const warning of table.warnings ?? []) log.warn(warning);
  const model = await loadBatchPredictor(await loadTensorFlow({ backend }), task);
  const text = predictAsCsv(task, model, table, log);
  if (to === undefined) await print(text);
  else {
    const path = resolve(to);
    await makeDirectory(dirname(path));
    await writeFileAtomically(path, text);
    log.info(`The predictions are in ${path}.`);
  }
  return 0;
}

/** Writes to standard output, until its reader has gone, as `head` does. */
async function print(text: AsyncIterable<string>): Promise<void> {
  for await (const piece of text) {
    const error = await new Promise<NodeJS.ErrnoException | null | undefined>((done) =>
      process.stdout.write(piece, done),
    );
    if (error?.code === 'EPIPE') return;
    if (error)
      throw new LockstepError(
        'disk',
        `The predictions cannot be written to standard output: ${error.message}. Give --to FILE.`,
      );
  }
}
