/** The output of `coordinator predict`: the user's table, with columns for the predictions. */
import type { NewSample, NewSamples } from '@lockstep/data/core';
import { LockstepError, type Logger } from '@lockstep/shared';
import { createPlainCheck, csvLine } from '../common/csv-lines.ts';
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
  const isPlain = createPlainCheck(table.names.length + added.length, separator);
  function lineOf(part: NewSample, row: number, numbers: Float32Array, first: number): string {
    const { prediction, probability } = answerOf(task.target, numbers, first);
    const cells =
      typeof prediction === 'number'
        ? [numberOf(prediction)]
        : [prediction, numberOf(probability!)];
    let end = '';
    for (const cell of cells) end += separator + cell;
    // Most rows are written as they were read, and so need not be split into cells.
    const asRead = separator === table.separator ? part.textAt?.(row) : undefined;
    if (asRead !== undefined && isPlain(asRead + end)) return `${asRead}${end}\n`;
    // Many others only lose quotation marks, or the spaces around their cells.
    const own = part.cellsAt(row);
    const line = own.join(separator) + end;
    return isPlain(line) ? `${line}\n` : csvLine([...own, ...cells], separator);
  }
  // Without a byte-order mark, Excel does not read the file as UTF-8.
  let text =
    (table.isFromSpreadsheet ? '\ufeff' : '') + csvLine([...table.names, ...added], separator);

  let answered = 0;
  let failed = 0;
  for await (const batch of batchesOf(table.samples, task.batchSize)) {
    const numbers = await model.answer(
      batch.flatMap(({ sample }) => (sample instanceof LockstepError ? [] : [sample])),
    );
    let first = 0;
    for (const part of batch) {
      if (part.sample instanceof LockstepError) {
        if ((failed += 1) <= mostWarnings) log.warn(part.sample.message);
        text += csvLine([...part.cellsAt(0), ...added.map(() => '')], separator);
        continue;
      }
      answered += part.count;
      for (let row = 0; row < part.count; row += 1, first += task.target.classes ?? 1)
        text += lineOf(part, row, numbers, first);
    }
    yield text;
    text = '';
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
