/** `coordinator evaluate` for a run that generates the rows of a table. */
import { join } from 'node:path';
import {
  type GeneratedColumn,
  LockstepError,
  makeDirectory,
  nameFirst,
  writeFileAtomically,
} from '@lockstep/shared';
import { type Dataset, fieldOf, openDataset } from '@lockstep/data';
import { valuesOf } from '../../../setup/columns/distributions.ts';
import { hashesOf, trainedNetworks } from '../../../storage/run/results.ts';
import type { Trained } from '../../trained/with-trained.ts';
import { titleOf } from '../pixel-scores.ts';
import { renderReport } from '../report.ts';
import { comparedColumn } from './compared-column.ts';
import { type Table, tableScores } from './table-scores.ts';
import { tableSections } from './table-sections.ts';

interface Asked {
  readonly seed: number;
  readonly count: number;
  readonly target: string | undefined;
}

const notPrivate =
  'This evaluation is not private: it shows exact figures of the real rows, which epsilon does not cover. Do not publish it.';

export async function evaluateRows(
  { run, log, generate, directoryIn }: Trained,
  { seed, count, target: wanted }: Asked,
): Promise<void> {
  const { prepared, checkpoint } = run;
  const { recipe, dataset } = prepared;
  const { request, dataDecisions: understood } = prepared.plan;
  const generated = recipe.columns!;
  const target = targetAmong(generated, wanted);
  const fields = generated.map(
    ({ name }) =>
      prepared.plan.run.recipe.given?.columns?.find((each) => each.name === name)?.field ?? name,
  );
  const open = (split: 'train' | 'test'): Promise<Dataset> =>
    openDataset({ ...request, understood, split });
  const real = await open('train');
  const training = tableOf(real, generated, fields);
  const readTest = async (): Promise<Table> => tableOf(await open('test'), generated, fields);
  const test = await readTest().catch((error: unknown) => {
    if (!(error instanceof LockstepError)) throw error;
    log.info(`${error.message} The training rows stand in for a test split.`);
    return undefined;
  });
  log.info(
    `Generating ${count} rows with ${recipe.name} after step ${checkpoint.cursor.step}, seed ${seed}.`,
  );
  const { values: rows, backend } = await generate({ count, pictureSet: seed });
  const synthetic = generated.map((_, column) =>
    Float32Array.from({ length: count }, (_each, row) => rows[row * generated.length + column]!),
  );
  const columns = generated.map((column, index) => comparedColumn(column, training[index]!));
  const found = tableScores({ columns, training, test, synthetic, target });

  const notice = prepared.plan.run.privacy && notPrivate;
  const { runId, cursor } = checkpoint;
  const about = {
    notice,
    runId,
    recipe: recipe.name,
    step: cursor.step,
    ...(await hashesOf(trainedNetworks(checkpoint))),
  };
  const evaluation = {
    ...about,
    dataset: dataset.source,
    datasetSha256: dataset.sha256,
    samples: count,
    seed,
    backend,
    ...found,
  };
  const unlearned = real.fields
    .filter(({ name }) => !fields.includes(name))
    .map(({ name, storedName = name }) => storedName);
  const leftOut = [...unlearned, ...(real.unusable ?? []).map(({ name }) => name)];
  const facts = [
    ['Recipe', `${recipe.name}, step ${cursor.step}`],
    ['Real rows', `${training[0]!.length} of ${dataset.source}`],
    ['Synthetic rows', `${count}, seed ${seed}, generated on ${backend}`],
    ['Not generated', leftOut.join(', ') || 'none'],
  ] as const;
  const directory = directoryIn('evaluation');
  await makeDirectory(directory);
  await writeFileAtomically(
    join(directory, 'evaluation.json'),
    `${JSON.stringify(evaluation, undefined, 2)}\n`,
  );
  const report = {
    title: `Evaluation of ${runId}`,
    notice,
    facts,
    scores: found.scores,
    pictures: [],
    sections: tableSections(found),
  };
  await writeFileAtomically(join(directory, 'report.html'), renderReport(report));
  for (const score of found.scores)
    log.info(`${titleOf(score)}: ${score.value.toFixed(1)} ${score.unit}`);
  if (notice !== undefined) log.warn(notice);
  log.info(`Report: ${join(directory, 'report.html')}`);
}

function targetAmong(columns: readonly GeneratedColumn[], wanted: string | undefined): number {
  const names = columns.map(({ name }) => name);
  if (wanted === undefined) return names.length - 1;
  if (names.includes(wanted)) return names.indexOf(wanted);
  throw new LockstepError(
    'usage',
    `--target ${wanted}: the model generates no such column, but ${nameFirst(names, 20)}.`,
  );
}

/**
 * Reads the generated columns of a data set, and closes it. Categories get the model's numbers, and
 * NaN if it has none.
 */
function tableOf(
  dataset: Dataset,
  columns: readonly GeneratedColumn[],
  fields: readonly string[],
): Table {
  try {
    return columns.map(({ name, names }, index) => {
      const field = fieldOf({ name: fields[index]! }, dataset);
      if (field === undefined)
        throw new LockstepError(
          'data-invalid',
          `${dataset.source} has no column '${name}', which the model generates.`,
        );
      const values = valuesOf(dataset, field)[0]!;
      if (names === undefined) return Float32Array.from(values);
      const numbers = new Map(names.map((each, number) => [each, number]));
      return Float32Array.from(
        values,
        (value) => numbers.get(field.names?.[value] ?? (value < 0 ? '' : String(value))) ?? NaN,
      );
    });
  } finally {
    dataset.close();
  }
}
