/** The output of `coordinator predict`: the user's table, with columns for the predictions. */
import type { NewSamples } from '@lockstep/data/core';
import { LockstepError, type Logger } from '@lockstep/shared';
import { createLineWriter } from '../common/csv-lines.ts';
import { answerOf, batchesOf, type BatchPredictor, type Task } from './predictor.ts';

/** The most images that the log names as unread. */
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
    table.hasDecimalComma ? sevenDigits(value).replace('.', ',') : sevenDigits(value);
  const cellsOf = (numbers: Float32Array): string[] => {
    const { prediction, probability } = answerOf(task.target, numbers);
    return typeof prediction === 'number'
      ? [numberOf(prediction)]
      : [prediction, numberOf(probability!)];
  };
  const lineOf = createLineWriter(table.names.length + added.length, separator);
  // Without a byte-order mark, Excel does not read the file as UTF-8.
  let header = (table.isFromSpreadsheet ? '\ufeff' : '') + lineOf([...table.names, ...added]);

  let answered = 0;
  let failed = 0;
  for await (const batch of batchesOf(table.samples, task.batchSize)) {
    const answers = (
      await model.answer(
        batch.flatMap(({ sample }) => (sample instanceof LockstepError ? [] : [sample])),
      )
    ).values();
    const lines = batch.flatMap(({ rows, sample }) => {
      if (sample instanceof LockstepError) {
        if ((failed += 1) <= mostWarnings) log.warn(sample.message);
        return lineOf([...rows[0]!, ...added.map(() => '')]);
      }
      answered += rows.length;
      return rows.map((cells) => lineOf([...cells, ...cellsOf(answers.next().value!)]));
    });
    yield header + lines.join('');
    header = '';
  }
  if (answered === 0)
    throw new LockstepError(
      'data-invalid',
      `--data has no ${failed > 0 ? 'image that can be read' : 'rows below its header'}.`,
    );
  if (failed > 0) log.warn(`Images that cannot be read have no prediction: ${failed}.`);
  const { recipe } = task.run;
  log.info(
    `Predicted '${task.name}' for ${answered} ${answered === 1 ? 'sample' : 'samples'}, with ${recipe.name} after step ${task.run.step}.`,
  );
}

/** The shortest text of a number that is rounded to seven digits. */
function sevenDigits(value: number): string {
  const text = value.toPrecision(7);
  return text.endsWith('0') || text.includes('e') ? String(Number(text)) : text;
}

function unusedName(name: string, taken: readonly string[]): string {
  let own = name;
  for (let count = 2; taken.includes(own); count += 1) own = `${name}_${count}`;
  return own;
}
