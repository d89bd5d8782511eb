/** `coordinator predict`: the answers of a trained model for new rows or images, as CSV. */
import { realpath } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { csvLine } from '@lockstep/outputs';
import {
  createLogger,
  filePath,
  LockstepError,
  type Logger,
  makeDirectory,
  type OptionTable,
  readOptions,
  tableOptions,
  writeFileAtomically,
} from '@lockstep/shared';
import type { NewSample, NewSamples } from '@lockstep/data';
import { loadTensorFlow } from '@lockstep/tensorflow';
import { samplingTable } from '../trained/with-trained.ts';
import { trainedRunTable } from '../trained/trained-run.ts';
import {
  type BatchPredictor,
  loadAnswering,
  type Prediction,
  readTask,
  type Task,
} from './predictor.ts';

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
  synopsis: '--data PATH [OPTIONS]',
  purpose:
    'Predicts for new rows or images with a trained model. Writes them as CSV, each with the predicted number, or class and its probability.',
  examples: [
    [
      'coordinator predict --data new.csv',
      'the rows of new.csv, with the answers of the newest run',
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
      'coordinator predict needs rows or images to answer for: add --data PATH.',
    );
  // Standard output is for the answers alone.
  const log = createLogger({ level: logLevel, destination: process.stderr });
  const task = await readTask(request, log);
  const table = await task.source.open(data, sheet);
  if (to !== undefined && (await realpath(to).catch(() => undefined)) === (await realpath(data)))
    throw new LockstepError('usage', `--to ${to} would overwrite the data. Give another file.`);
  for (const note of table.notes) log.info(note);
  for (const warning of table.warnings ?? []) log.warn(warning);
  const model = await loadAnswering(await loadTensorFlow({ backend }), task);
  const text = answersAsCsv(task, model, table, log);
  if (to === undefined) await print(text);
  else {
    const path = resolve(to);
    await makeDirectory(dirname(path));
    await writeFileAtomically(path, text);
    log.info(`The answers are in ${path}.`);
  }
  return 0;
}

/** The most images or columns that the log names as unread. */
const mostWarnings = 10;

/**
 * The table with the answers, piece by piece. It is written as its file was: with the same
 * separator and decimal mark.
 */
async function* answersAsCsv(
  task: Task,
  model: BatchPredictor,
  table: NewSamples,
  log: Logger,
): AsyncGenerator<string> {
  const separator =
    table.separator === undefined || table.separator === ' ' ? ',' : table.separator;
  const isClass = task.target.classes !== undefined;
  const added = [`predicted_${task.name}`, ...(isClass ? ['probability'] : [])].map((name) =>
    unusedName(name, table.names),
  );
  const numberOf = (value: number): string =>
    String(Number(value.toPrecision(7))).replace('.', table.hasDecimalComma ? ',' : '.');
  const cellsOf = ({ prediction, probability }: Prediction): string[] =>
    typeof prediction === 'number' ? [numberOf(prediction)] : [prediction, numberOf(probability!)];
  // Without a byte-order mark, Excel does not read the file as UTF-8.
  let header =
    (table.isFromSpreadsheet ? '\ufeff' : '') + csvLine([...table.names, ...added], separator);

  const unread = new Map<string, { readonly first: string; count: number }>();
  let answered = 0;
  let failed = 0;
  for await (const batch of batchesOf(table.samples, task.batchSize)) {
    const answers = (
      await model.answer(
        batch.flatMap(({ sample }) => (sample instanceof LockstepError ? [] : [sample])),
      )
    ).values();
    const lines = batch.map(({ location, cells, sample }) => {
      if (sample instanceof LockstepError) {
        if ((failed += 1) <= mostWarnings) log.warn(sample.message);
        return csvLine([...cells, ...added.map(() => '')], separator);
      }
      for (const { column, cell } of sample.unread) {
        if (!unread.has(column))
          unread.set(column, { first: `'${cell.slice(0, 60)}' in ${location}`, count: 0 });
        unread.get(column)!.count += 1;
      }
      answered += 1;
      return csvLine([...cells, ...cellsOf(answers.next().value!)], separator);
    });
    yield header + lines.join('');
    header = '';
  }
  if (answered === 0)
    throw new LockstepError(
      'data-invalid',
      `--data has no ${failed > 0 ? 'image that can be read' : 'rows below its names'}.`,
    );
  for (const [column, { first, count }] of [...unread].slice(0, mostWarnings))
    log.warn(
      `The column '${column}' holds what the model does not know in ${count} of ${answered} rows, first ${first}. Such cells are read as missing.`,
    );
  if (failed > 0) log.warn(`Images that cannot be read have no answer: ${failed}.`);
  const { recipe } = task.run.prepared;
  log.info(
    `Predicted '${task.name}' for ${answered} ${answered === 1 ? 'sample' : 'samples'}, with ${recipe.name} after step ${task.run.checkpoint.cursor.step}.`,
  );
}

function unusedName(name: string, taken: readonly string[]): string {
  let own = name;
  for (let count = 2; taken.includes(own); count += 1) own = `${name}_${count}`;
  return own;
}

async function* batchesOf(
  samples: AsyncIterable<NewSample>,
  size: number,
): AsyncGenerator<NewSample[]> {
  let batch: NewSample[] = [];
  for await (const sample of samples) {
    if (batch.push(sample) < size) continue;
    yield batch;
    batch = [];
  }
  if (batch.length > 0) yield batch;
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
        `The answers cannot be written to standard output: ${error.message}. Give --to FILE.`,
      );
  }
}
