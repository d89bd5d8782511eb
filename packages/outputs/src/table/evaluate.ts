/** `coordinator evaluate` for a run that generates the rows of a table. */
import { type Dataset, fieldOf, loadDataset, readColumns } from '@lockstep/data/core';
import { type GeneratedColumn, LockstepError, nameFirst } from '@lockstep/shared';
import { describeModel } from '../common/describe-model.ts';
import { refuseOtherFlags } from '../common/flags.ts';
import type { CommandContext, Evaluation, TypedFlags } from '../common/output-kind.ts';
import { refuseCommand } from '../common/refuse-command.ts';
import { scoreTitle } from '../common/report.ts';
import { comparedColumn } from './compared-column.ts';
import type { evaluateFlags } from './flags.ts';
import { type Table, tableScores } from './table-scores.ts';
import { tableSections } from './table-sections.ts';

const notPrivate =
  'This evaluation is not private: it shows exact figures of the real rows, which epsilon does not cover. Do not publish it.';

export async function evaluateTable(
  { model, seed, log }: CommandContext,
  flags: TypedFlags<typeof evaluateFlags>,
): Promise<Evaluation> {
  const { recipe, settings, dataset, dataRequest: request } = model;
  if (recipe.columns === undefined) refuseCommand(model, 'numbers');
  refuseOtherFlags(flags, ['target'], () => 'does not apply to tables');
  const { count = 10_000 } = flags;
  const generated = recipe.columns;
  const target = findTarget(generated, flags.target);
  const fields = generated.map(
    ({ name }) => settings.recipe.given?.columns?.find((each) => each.name === name)?.field ?? name,
  );
  const open = (split: 'train' | 'test'): Promise<Dataset> => loadDataset({ ...request, split });
  const real = await open('train');
  const training = readTable(real, generated, fields);
  const readTest = async (): Promise<Table> => readTable(await open('test'), generated, fields);
  const test = await readTest().catch((error: unknown) => {
    if (!(error instanceof LockstepError)) throw error;
    log.info(`${error.message} The training rows stand in for a test split.`);
    return undefined;
  });
  log.info(`Generating ${count} rows with ${recipe.name} after step ${model.step}, seed ${seed}.`);
  const { values: rows, backend } = await model.generate({ count, sampleSeed: seed });
  log.info(`Comparing them with ${training[0]!.length} real rows.`);
  const synthetic = generated.map((_, column) =>
    Float32Array.from({ length: count }, (_each, row) => rows[row * generated.length + column]!),
  );
  const columns = generated.map((column, index) => comparedColumn(column, training[index]!));
  const found = tableScores({ columns, training, test, synthetic, target });

  const notice = settings.privacy && notPrivate;
  const unlearned = real.fields
    .filter(({ name }) => !fields.includes(name))
    .map(({ name, storedName = name }) => storedName);
  const leftOut = [...unlearned, ...(real.unusable ?? []).map(({ name }) => name)];
  const facts = [
    ['Recipe', `${recipe.name}, step ${model.step}`],
    ['Real rows', `${training[0]!.length} of ${dataset.source}`],
    ['Synthetic rows', `${count}, seed ${seed}, generated on ${backend}`],
    ['Not generated', leftOut.join(', ') || 'none'],
  ] as const;
  const { scores } = found;
  const sections = tableSections(found);
  return {
    results: { notice, ...(await describeModel(model)), samples: count, seed, backend, ...found },
    page: { title: `Evaluation of ${model.runId}`, notice, facts, scores, images: [], sections },
    summary: scores.map((score) => `${scoreTitle(score)}: ${score.value.toFixed(1)} ${score.unit}`),
  };
}

function findTarget(columns: readonly GeneratedColumn[], wanted: string | undefined): number {
  const names = columns.map(({ name }) => name);
  if (wanted === undefined) return names.length - 1;
  if (names.includes(wanted)) return names.indexOf(wanted);
  throw new LockstepError(
    'usage',
    `--target ${wanted}: the model generates no such column. Its columns are ${nameFirst(names, 20)}.`,
  );
}

/**
 * Reads the generated columns of a data set, and closes it. Categories get the model's numbers, and
 * NaN if it has none.
 */
function readTable(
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
      const values = readColumns(dataset, field)[0]!;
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
