/**
 * `coordinator evaluate`: writes the scores of what a model generates, as evaluation.json and
 * report.html. The same seed gives the same digits.
 */
import { join } from 'node:path';
import { refuseCommand, renderReport, type StoredRun } from '@lockstep/outputs';
import {
  type BackendChoice,
  type Logger,
  makeDirectory,
  type OptionTable,
  translationsOf,
  whole,
  writeFileAtomically,
} from '@lockstep/shared';
import { optionTable } from '../../options/option-table.ts';
import { createShareLog } from '../trained/progress-log.ts';
import { readCommandFlags, samplingTable, withTrained } from '../trained/with-trained.ts';

const evaluateTable = {
  ...samplingTable,
  data: {
    ...optionTable.data,
    defaultDescription: 'where the run had it',
    describe: 'Where the data of the run is now, if it has moved',
  },
  count: {
    defaultDescription: '10000, or 1000 without a test split, and fewer of media',
    describe: 'Number of samples to generate and compare',
    check: whole(64, 50_000),
  },
} as const satisfies OptionTable;

const usage = {
  name: 'coordinator evaluate',
  synopsis: '[RUN] [OPTIONS]',
  positional: 'runDir',
  purpose:
    'Scores the images, the table, the music, the sound or the video that a trained model generates, or the images that it translates: evaluation.json, and report.html with how each score was computed.',
  examples: [['coordinator evaluate --run-dir runs/mine', 'scores of the newest checkpoint']],
} as const;

export async function evaluate(argv: readonly string[]): Promise<number> {
  const { options, flags } = await readCommandFlags('evaluate', argv, evaluateTable, usage);
  return withTrained({ ...options, readsData: true }, async (task) => {
    const { kind, context, run, directoryIn } = task;
    const { log } = context;
    const translates = kind === undefined && translationsOf(run.recipe).length > 0;
    const { results, page, summary } = await (translates
      ? evaluateHere(run, flags, options.backend, log)
      : (kind?.evaluate?.(context, flags) ?? refuseCommand(run, kind?.name)));
    const directory = directoryIn('evaluation');
    await makeDirectory(directory);
    await writeFileAtomically(
      join(directory, 'evaluation.json'),
      `${JSON.stringify(results, undefined, 2)}\n`,
    );
    await writeFileAtomically(join(directory, 'report.html'), renderReport(page));
    for (const line of summary) log.info(line);
    if (page.notice !== undefined) log.warn(page.notice);
    log.info(`Report: ${join(directory, 'report.html')}`);
  });
}

/** Translates the test images in this process, as `coordinator predict` does. */
async function evaluateHere(run: StoredRun, flags: object, backend: BackendChoice, log: Logger) {
  const { evaluateTranslation } = await import('@lockstep/outputs/predict');
  const { loadTensorFlow } = await import('@lockstep/tensorflow');
  const tf = await loadTensorFlow({ backend });
  return evaluateTranslation(tf, run, flags, createShareLog('the test images', log));
}
