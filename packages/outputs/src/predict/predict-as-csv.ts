/** The output of `coordinator predict`: the user's table, with columns for the predictions. */
import type { NewSample, NewSamples } from '@lockstep/data/core';
import { LockstepError, type Logger } from '@lockstep/shared';
import { csvLine } from '../common/csv-lines.ts';
import type { BatchPredictor, Prediction, Task } from './predictor.ts';

/** The most images or columns that the log names as unread. */
const mostWarnings = 10;

/**
 * The table with the answers, piece by piece. It is written as its file was: with the same
 * separator and decimal mark.
 */
export async function* predictAsCsv(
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
      `--data has no ${failed > 0 ? 'image that can be read' : 'rows below its header'}.`,
    );
  for (const [column, { first, count }] of [...unread].slice(0, mostWarnings))
    log.warn(
      `The column '${column}' holds values that the model does not know in ${count} of ${answered} rows, first ${first}. Such cells are read as missing.`,
    );
  if (failed > 0) log.warn(`Images that cannot be read have no prediction: ${failed}.`);
  const { recipe } = task.run;
  log.info(
    `Predicted '${task.name}' for ${answered} ${answered === 1 ? 'sample' : 'samples'}, with ${recipe.name} after step ${task.run.step}.`,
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
