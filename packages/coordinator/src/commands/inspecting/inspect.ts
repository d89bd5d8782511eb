/**
 * `coordinator inspect`: shows the plan of a run, stored or not yet begun, and some samples as the
 * model would get them. For a stored run, it adds the weights of a checkpoint.
 */
import { join } from 'node:path';
import {
  checkOptionValues,
  dataInputs,
  exists,
  filePath,
  listClasses,
  LockstepError,
  type OptionTable,
  parseCommandLine,
  plainLogger,
  printable,
  whole,
} from '@lockstep/shared';
import {
  checkFields,
  type PlanRequest,
  type Dataset,
  type Decision,
  labelsTopic,
  loadDataset,
  sentenceOf,
  tokenizerOf,
} from '@lockstep/data/core';
import { dataOptions, type Options, optionTable } from '../../options/option-table.ts';
import { resolveOptions } from '../../options/resolve-options.ts';
import { kindOfThisMachine } from '../../planning/placement/expected-devices.ts';
import { describeClass } from '../../planning/class-sizes.ts';
import { mergeDecisions } from '../../planning/data-decisions.ts';
import { noGuarantee } from '../../planning/privacy.ts';
import { type RunMetadata, readRunMetadata } from '../../planning/run-metadata.ts';
import { findOrigin } from '../../planning/origin.ts';
import { resolveInitFrom } from '../../planning/initial-weights/source.ts';
import { planModel } from '../../planning/plan-run.ts';
import type { ConfiguredModel, PlanContext } from '../../planning/plan.ts';
import { inheritOptions } from '../../planning/fine-tuning/earlier-run.ts';
import { readChosenCheckpoint } from '../../storage/run/chosen-checkpoint.ts';
import { trainedRunTable } from '../trained/trained-run.ts';
import { printWeights } from './weights.ts';
import { readSamples, sampleLines } from './samples.ts';

/** The options of training that decide how data is read. */
const shared = ['data', 'recipe', 'set', 'initFrom', ...dataOptions] as const;

const inspectTable = {
  ...(Object.fromEntries(shared.map((name) => [name, optionTable[name]])) as Pick<
    typeof optionTable,
    (typeof shared)[number]
  >),
  runDir: {
    describe: "Show the data as this run reads it, and its weights' norms and gradients",
    check: filePath,
  },
  step: trainedRunTable.step,
  count: { default: 8, describe: 'Number of samples to show', check: whole(0, 1024) },
  out: {
    describe:
      'Write the images of these samples to this PNG file, and beside it music, sound or video to play',
    check: filePath,
  },
} as const satisfies OptionTable;

const usage = {
  name: 'coordinator inspect',
  synopsis: '[RUN] [OPTIONS]',
  positional: 'runDir',
  purpose: 'Shows how a data set is read, and some samples as the model gets them. Trains nothing.',
  examples: [
    [
      'coordinator inspect --data archive.zip --out samples.png',
      'files, splits, classes and captions, and a grid of some samples',
    ],
    ['coordinator inspect runs/mine', "the data of a run, and its weights' norms and gradients"],
  ],
} as const;

/** The most lines of details that are shown for a decision, such as classes. */
const mostDetails = 1000;

/** Control characters in names and texts would steer the terminal. */
const print = (line = ''): void => void process.stdout.write(`${printable(line)}\n`);

const log = plainLogger(print);

export async function inspect(argv: readonly string[]): Promise<number> {
  // Defaults would replace the options of a stored run.
  const flags = checkOptionValues(inspectTable, await parseCommandLine(argv, inspectTable, usage));
  const { count = inspectTable.count.default, out, step, ...typed } = flags;
  if (step !== undefined && typed.runDir === undefined)
    throw new LockstepError('usage', '--step names a checkpoint of a run: add --run-dir.');
  if (typed.runDir !== undefined) await refuseScript(typed.runDir);
  const commandLine = { typed, resume: typed.runDir !== undefined };
  // A run's weights can be shown without its data, unless a flag asks for that.
  const needsData = !commandLine.resume || (typed.data ?? out) !== undefined;
  const origin = await findOrigin(commandLine, needsData ? ['recipe', 'data'] : ['recipe'], true);
  if (commandLine.resume && origin.resumes === undefined)
    throw new LockstepError(
      'usage',
      `${typed.runDir} holds no run: give the directory of one with --run-dir, or give --data.`,
    );
  const about = origin.base && readRunMetadata(origin.base.file);
  const resolved = resolveOptions(commandLine, origin.base);
  if (origin.choice !== undefined) log.info(origin.choice);
  for (const warning of origin.warnings ?? []) log.warn(warning);
  const source = await resolveInitFrom(resolved, origin.base, log);
  const options =
    about === undefined
      ? await inheritOptions(resolved, source, log, origin.base?.file.about !== undefined)
      : resolved;
  const context = { devices: await kindOfThisMachine(), stored: about, source, log };
  const mayLackData = !needsData && origin.base?.isUntrained === false;
  let hasData = true;
  try {
    await printData(options, context, count, out);
  } catch (error) {
    if (!mayLackData || !(error instanceof LockstepError) || error.code !== 'data-invalid')
      throw error;
    print(`Warning: The run's data cannot be read. ${error.message}`);
    hasData = false;
  }
  if (origin.resumes !== undefined) {
    print();
    const wish = { step: step ?? 'best', flagsFor: (other: number) => `--step ${other}` } as const;
    const stored = await readChosenCheckpoint(origin.resumes, wish, log);
    if (stored === undefined) print('The run has no checkpoint, so there are no weights to show.');
    else await printWeights(stored, options, hasData ? context : undefined, log);
  }
  // The program exits at once, and a pipe may not have taken everything yet.
  await new Promise((resolve) => process.stdout.write('', resolve));
  return 0;
}

/** Throws `usage` for the directory of a script, and for that of a start of its workers. */
async function refuseScript(path: string): Promise<void> {
  const directory = path.replace(/workers-\d+[\\/]run[\\/]?$/, '');
  if (
    (await exists(join(directory, 'fit.json'))) &&
    !(await exists(join(directory, 'config.json')))
  )
    throw new LockstepError(
      'usage',
      `${directory} has the saved state of a script, without its samples or the names of its weights. Look at the model in the script, with model.summary() and model.weights.`,
    );
}

async function printData(
  options: Options,
  context: PlanContext,
  count: number,
  out: string | undefined,
): Promise<void> {
  const { stored: about } = context;
  const { model, located } = await planModel(options, context);
  const { request, tokenizer } = located;
  const dataset = await loadDataset(request, { logLine: log.info });
  try {
    printRecipe(model, about);
    print(`\n${dataset.source}`);
    for (const decision of mergeDecisions(about?.data, [
      ...(dataset.decisions ?? []),
      ...model.description.decisions,
    ]))
      printDecision(withClassSizes(decision, model));
    for (const note of dataset.notes ?? []) print(note);
    const inputs = dataInputs(model.recipe);
    print(
      `\n${await describeTestSplit(request, dataset)}\nThe training split has ${dataset.count.toLocaleString('en')} samples, with these fields:`,
    );
    for (const { name, shape, dtype } of dataset.fields)
      print(`    ${name}: ${[shape.join(' x '), dtype].join(' ').trim()}`);
    checkFields(model.recipe, dataset);
    const samples = readSamples(dataset, inputs, count);
    if (count > 0) print(`\nSamples, as the recipe ${model.recipe.name} reads them:`);
    for (const line of sampleLines(samples, dataset, tokenizer && (await tokenizerOf(tokenizer))))
      print(`    ${line}`);
    // The code for images and media is loaded only for --out.
    if (out !== undefined)
      await (await import('./write-samples.ts')).writeSamples(samples, model, out, log, print);
  } finally {
    dataset.close();
  }
}

function printRecipe(
  { recipe, file, given }: ConfiguredModel,
  about: RunMetadata | undefined,
): void {
  const settings = Object.entries(given?.settings ?? {}).map(([name, value]) => `${name}=${value}`);
  print(
    `\nRecipe: ${file ?? recipe.name}${settings.length === 0 ? '' : `, with ${settings.join(' ')}`}`,
  );
  if (about?.hasNoEpsilon) print(noGuarantee);
  else if (about?.privacy !== undefined)
    print(`Privacy: epsilon ${about.privacy.epsilon}, delta ${about.privacy.delta}`);
}

/** Lists the classes as the model has them, below the decision on where they come from. */
function withClassSizes(decision: Decision, { given }: ConfiguredModel): Decision {
  return decision.topic === labelsTopic &&
    decision.details === undefined &&
    given?.data.label.counts
    ? { ...decision, details: listClasses(given.data.label).map(describeClass) }
    : decision;
}

function printDecision(decision: Decision): void {
  const { isWarning, details = [] } = decision;
  print(`${isWarning === true ? 'Warning: ' : ''}${sentenceOf(decision)}`);
  for (const line of details.slice(0, mostDetails)) print(`    ${line}`);
  if (details.length > mostDetails) print(`    and ${details.length - mostDetails} more`);
}

async function describeTestSplit(request: PlanRequest, training: Dataset): Promise<string> {
  let heldOut: Dataset;
  try {
    heldOut = await loadDataset({ ...request, split: 'test' });
  } catch (error) {
    if (!(error instanceof LockstepError)) throw error;
    return error.message;
  }
  heldOut.close();
  const notes = heldOut.notes?.filter((note) => training.notes?.includes(note) !== true) ?? [];
  return [`The test split has ${heldOut.count.toLocaleString('en')} samples.`, ...notes].join('\n');
}
