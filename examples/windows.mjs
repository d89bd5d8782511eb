/**
 * Cuts a column of a CSV file into windows for forecast.mjs. The file has names, commas and no quotes, and a row for each time step.
 * FOLDER gets train.csv and, of the latest fifth, test.csv. FOLDER-next.csv asks for the values after the file's end.
 */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';

function fail(sentence) {
  console.error(sentence);
  process.exit(2);
}

const [file, column, folder, ...sizes] = process.argv.slice(2);
const [window = 24, horizon = 12] = sizes.map(Number);
if (folder === undefined || ![window, horizon].every((size) => Number.isInteger(size) && size > 0))
  fail('Usage: node examples/windows.mjs FILE COLUMN FOLDER [WINDOW=24] [HORIZON=12]');
const lines = readFileSync(file, 'utf8').trim().split(/\r?\n/);
const [names, ...rows] = lines.map((line) => line.split(','));
if (!names.includes(column)) fail(`${file} has no column '${column}'. Choose one of ${names.join(', ')}.`);
const uneven = rows.findIndex((row) => row.length !== names.length);
if (uneven >= 0) fail(`${file}: line ${uneven + 2} does not have ${names.length} cells. Remove the commas within its cells.`);
// Dates such as 2021-04-13 in the first column give the order. Without them, the oldest row must come first.
if (rows.every(([date]) => /^\d{4}-\d\d/.test(date))) rows.sort(([one], [other]) => (one > other) - (one < other));
const values = rows.map((row) => Number(row[names.indexOf(column)]?.trim() || NaN));

/** The rows that ask for the values from position `start` on. */
const rowsAt = (start) => Array.from({ length: horizon }, (_, step) => [...values.slice(start - window, start), step + 1]);
function write(path, starts, hasValues) {
  const all = starts.map((start) => rowsAt(start).map((row, step) => (hasValues ? [...row, values[start + step]] : row)));
  const whole = all.filter((rowsOfWindow) => rowsOfWindow.flat().every(Number.isFinite));
  if (whole.length === 0) fail(`${file} has too few numbers in a row for ${path}. Fill its gaps, or choose a shorter WINDOW and HORIZON.`);
  const header = [...Array.from({ length: window }, (_, step) => `past${window - step}`), 'ahead', ...(hasValues ? ['value'] : [])];
  writeFileSync(path, [header, ...whole.flat()].map((row) => `${row.join()}\n`).join(''));
  console.log(`Wrote ${path}. Windows: ${whole.length}, without the ${all.length - whole.length} that have gaps.`);
}

// No value of the latest fifth is in train.csv, and test.csv asks for no earlier one.
const cut = Math.round(0.8 * values.length);
const startsIn = (from, to) => [...values.keys()].filter((start) => start >= Math.max(from, window) && start + horizon <= to);
mkdirSync(folder, { recursive: true });
write(join(folder, 'train.csv'), startsIn(0, cut), true);
write(join(folder, 'test.csv'), startsIn(cut, values.length), true);
write(`${resolve(folder)}-next.csv`, [values.length], false);
