/**
 * `coordinator evaluate`: writes the scores of what a model generates and of its recipe's
 * evaluations, as evaluation.json and report.html. The same seed gives the same digits.
 */
import { existsSync } from 'node:fs';
import { realpath } from 'node:fs/promises';
import { basename, join } from 'node:path';
import {
  findOutputKind,
  type InProcess,
  outputKinds,
  refuseCommand,
  renderReport,
  type StoredRun,
} from '@lockstep/outputs';
import {
  flagOf,
  LockstepError,
  type Logger,
  openResultFiles,
  type OptionTable,
  type ResultFiles,
  silentLogger,
  systemErrorCode,
  tableOptions,
  type ValuesOf,
  whole,
} from '@lockstep/shared';
import { optionTable } from '../../options/option-table.ts';
import { createShareLog } from '../trained/progress-log.ts';
import { readDataSpec, readTrainedRun, tileTable } from '../trained/trained-run.ts';
import { readCommandFlags, samplingTable, withTrained } from '../trained/with-trained.ts';
import { findOtherData, withRecipeEvaluations } from './recipe-evaluations.ts';

/** The options for a model that was trained on files of pairs. */
const pairTable = {
  fields: {
    ...optionTable.fields,
    defaultDescription: "the run's, or what is found",
    describe: 'The input and the target among the pairs of images in --data, as in training',
  },
  splits: {
    ...optionTable.splits,
    describe: 'Which pairs of images in --data are scored: test=FOLDER, or none for all',
  },
} as const satisfies OptionTable;

const evaluateTable = {
  ...samplingTable,
  data: {
    ...optionTable.data,
    defaultDescription: 'where the run had it',
    describe:
      'Where the data of the run is now, if it has moved. Or other samples, for the evaluations of the recipe; for image-to-image models, other pairs',
  },
  encoding: {
    ...tableOptions.encoding,
    describe: "Encoding of other samples in --data. The run's own data keeps the one that it has",
  },
  ...pairTable,
  ...tileTable,
  count: {
    defaultDescription: '10000, or 1000 without a test split, and fewer of media',
    describe:
      'Number of samples to generate and compare, and the most that an evaluation reads, as a random part',
    check: whole(64, 50_000),
  },
} as const satisfies OptionTable;

type EvaluateOptions = ValuesOf<typeof evaluateTable>;

const usage = {
  name: 'coordinator evaluate',
  synopsis: '[RUN] [OPTIONS]',
  positional: 'runDir',
  purpose:
    'Scores the images, the table, the music, the sound or the video that a trained model generates, the images that it translates, and held-out data by the evaluations of its recipe: evaluation.json, and report.html with how each score was computed.',
  examples: [
    ['coordinator evaluate --run-dir runs/mine', 'scores of its model'],
    ['coordinator evaluate --data later.csv', "the recipe's evaluations on other samples"],
  ],
} as const;

export async function evaluate(argv: readonly string[]): Promise<number> {
  const { options, flags } = await readCommandFlags('evaluate', argv, evaluateTable, usage);
  const opensOwnData = await kindOpensOwnData(options);
  const otherData = opensOwnData ? undefined : await findOtherData(options);
  const ownData = otherData === undefined ? { readsData: true } : { data: undefined };
  const reading = opensOwnData ? withoutData : ownData;
  return withTrained({ ...options, ...reading }, async (task) => {
    const { kind, context, run, directoryIn } = task;
    const { log } = context;
    const applies = {
      fields: opensOwnData,
      splits: opensOwnData,
      memoryMb: kind?.evaluatesInProcess,
    };
    for (const name of ['fields', 'splits', 'memoryMb'] as const)
      if (options[name] !== undefined && !applies[name])
        throw new LockstepError(
          'usage',
          `${flagOf(name)} is for models that translate files of images. Drop it.`,
        );
    const files = openResultFiles({ flag: '--to', log });
    const scored = opensOwnData ? options : { data: otherData };
    const input = await describeInput({ ...scored, set: options.set });
    // The scores of other data do not replace those of the test split.
    const suffix = scored.data && basename(scored.data);
    const wanted = directoryIn('evaluation', suffix);
    const directory = options.to === undefined ? await findOwnFolder(wanted, input, files) : wanted;
    const [scoresPath, reportPath] = [join(directory, scoresName), join(directory, 'report.html')];
    await files.check([scoresPath, reportPath]);
    // Generated samples are compared with the run's own data alone.
    const scorer = otherData === undefined ? kind : undefined;
    const inProcess = scorer?.evaluatesInProcess
      ? await prepareProcess(run, options, log)
      : undefined;
    const ofKind = await scorer?.evaluate?.({ ...context, inProcess }, flags);
    const { results, page, summary } =
      (inProcess === undefined
        ? await withRecipeEvaluations(
            ofKind,
            task,
            flags,
            otherData === undefined ? undefined : { path: otherData, encoding: options.encoding },
          )
        : ofKind) ?? refuseCommand(run, kind?.name);
    for (const line of summary) log.info(line);
    if (page.notice !== undefined) log.warn(page.notice);
    try {
      const scores = JSON.stringify({ ...results, set: options.set }, undefined, 2);
      await files.write(scoresPath, `${scores}\n`, undefined, input);
      await files.write(reportPath, renderReport(page), undefined, input);
    } catch (error) {
      const reason = systemErrorCode((error as Error).cause);
      if (reason === undefined) throw error;
      const sentence = `The scores cannot be saved in ${directory} (${reason}). Choose another folder with --to.`;
      throw new LockstepError('disk', sentence, { cause: error });
    }
    log.info(`Report: ${reportPath}`);
  });
}

const scoresName = 'evaluation.json';

/** Names the data that is scored, with the flags that choose a part of it, or other settings. */
async function describeInput({
  data,
  fields,
  splits,
  set,
}: Partial<EvaluateOptions>): Promise<string> {
  return [
    data === undefined ? "the run's data" : await realpath(data).catch(() => data),
    ...(fields === undefined ? [] : [`--fields ${fields}`]),
    ...(splits === undefined ? [] : [`--splits ${splits}`]),
    ...(set === undefined ? [] : [`--set ${set.join(' ')}`]),
  ].join(' ');
}

/** The first of `wanted`, `wanted-2` and so on without scores of another input, or unrecorded ones. */
async function findOwnFolder(wanted: string, input: string, files: ResultFiles): Promise<string> {
  for (let number = 1; ; number += 1) {
    const folder = number === 1 ? wanted : `${wanted}-${number}`;
    const scores = join(folder, scoresName);
    const origin = await files.originOf(scores);
    if (origin === undefined ? !existsSync(scores) : (origin.input ?? input) === input)
      return folder;
  }
}

const withoutData = { data: undefined, ignoresData: true };

/** Whether the run's kind of output opens the scored samples, so that training data is not read. */
async function kindOpensOwnData(options: EvaluateOptions): Promise<boolean> {
  const spec = await readDataSpec(options);
  const kinds = outputKinds.filter((kind) => spec !== undefined && kind.opensOwnData?.(spec));
  if (kinds.length === 0) return false;
  const { recipe } = (await readTrainedRun({ ...options, ...withoutData }, silentLogger)).prepared;
  return kinds.some((kind) => kind === findOutputKind(recipe));
}

async function prepareProcess(
  run: StoredRun,
  { backend, data, fields, splits, memoryMb }: EvaluateOptions,
  log: Logger,
): Promise<InProcess> {
  const { loadForInference } = await import('@lockstep/tensorflow');
  return {
    tf: (await loadForInference(backend, run.backend)).tf,
    run,
    memoryBytes: memoryMb && 1e6 * memoryMb,
    dataFlags: { data, fields, splits },
    logProgress: (what) => createShareLog(what, log),
  };
}
