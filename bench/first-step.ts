/**
 * `first-step`: the processor time to the end of a large model's second step, and its peak memory. From
 * a script, from a recipe, and in PyTorch (`peers/pytorch_first_step.py`). Linux only.
 */
import { copyFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { LockstepError } from '@lockstep/shared';
import { backendFault, build, temporaryDirectory } from './coordinator.ts';
import type { Options } from './options.ts';
import { flagsOf, run } from './processes.ts';
import { usageUntilStep } from './processor-time.ts';
import { findPyTorch, peer } from './pytorch.ts';
import type { Report, Table } from './report.ts';
import { median, spreadOf, withRange } from './statistics.ts';
import { type Contestant, takeTurns } from './turns.ts';

const modelNames = ['mobilenet', 'resnet-50', 'lstm', 'transformer'];
const ways = ['PyTorch', 'script', 'recipe'] as const;

interface Usage {
  readonly seconds: number;
  /** The peak memory of the worker, or of PyTorch. */
  readonly bytes: number;
}

type Measure = (model: string) => Promise<Usage>;
type Result = { readonly model: string } & Record<(typeof ways)[number], readonly Usage[]>;

const parseUsage = (output: string): Usage =>
  JSON.parse(output.trim().split('\n').at(-1)!) as Usage;

const fromScript: Measure = async (model) => {
  const script = fileURLToPath(new URL('first-step-script.mjs', import.meta.url));
  return parseUsage(await run(process.execPath, [script, model]));
};

const fromRecipe: Measure = async (model) => {
  const directory = await temporaryDirectory();
  const [recipe, data] = [join(directory.path, 'recipe.mjs'), join(directory.path, 'data.mjs')];
  try {
    // A recipe imports only from its own folder.
    for (const name of ['first-step-recipe.mjs', 'first-step-models.mjs'])
      await copyFile(new URL(name, import.meta.url), join(directory.path, name));
    for (const [path, name] of [
      [recipe, 'recipeOf'],
      [data, 'dataOf'],
    ] as const)
      await writeFile(
        path,
        `import { ${name} } from './first-step-recipe.mjs';\nexport default ${name}('${model}');\n`,
      );
    const flags = {
      recipe,
      data,
      backend: 'jit',
      workers: 1,
      'worker-threads': 1,
      shards: 1,
      steps: 1000,
    };
    return await usageUntilStep(['--spawn', ...flagsOf(flags)], 2);
  } finally {
    await directory.remove();
  }
};

export async function firstStep(
  options: Options,
  logLine: (line: string) => void,
): Promise<Report> {
  const names = options.rows ?? modelNames;
  if (!names.every((name) => modelNames.includes(name)))
    throw new LockstepError('usage', `--rows takes these models: ${modelNames.join(', ')}.`);
  await build();
  const about = {
    name: 'first-step',
    title: 'One worker on `jit` with one shard, and eager PyTorch. Each has one thread.',
  };
  const skipped = (fault: string): Report => ({
    ...about,
    tables: [],
    notes: [`Skipped. ${fault}`],
    results: [],
  });
  if (process.platform !== 'linux') return skipped('It reads /proc, which only Linux has.');
  const pyTorch = await findPyTorch(options.python);
  if (typeof pyTorch === 'string') return skipped(pyTorch);
  const fault = await backendFault('jit');
  if (fault !== undefined) return skipped(fault);

  const inPyTorch: Measure = async (model) =>
    parseUsage(await run(options.python, [peer('pytorch_first_step.py'), model]));
  // Python compiles its modules at their first import.
  await inPyTorch('lstm');
  const measures = { PyTorch: inPyTorch, script: fromScript, recipe: fromRecipe };
  const results: Result[] = [];
  for (const model of names) {
    const contestants = ways.map((way): Contestant<Usage> => ({
      name: `${model}, ${way}`,
      workers: 1,
      burnIn: async () => undefined,
      measure: () => measures[way](model),
    }));
    const { measured } = await takeTurns(contestants, options.repeats, logLine);
    const [PyTorch = [], script = [], recipe = []] = measured.map(({ samples }) => samples);
    results.push({ model, PyTorch, script, recipe });
  }
  const tables = [
    tableOf(
      'Seconds of processor time to the end of the second step',
      results,
      ({ seconds }) => seconds,
      1,
    ),
    tableOf('Peak MB of the worker, or of PyTorch', results, ({ bytes }) => bytes / 1e6, 0),
  ];
  const notes = [
    `PyTorch ${pyTorch.version}.${options.processorTime ? ' Other programs may have been running.' : ''}`,
  ];
  return { ...about, tables, notes, results };
}

function tableOf(
  caption: string,
  results: readonly Result[],
  figureOf: (usage: Usage) => number,
  digits: number,
): Table {
  const rows = results.map((result) => {
    const [theirs, ...ours] = ways.map((way) => result[way].map(figureOf));
    return [
      result.model,
      ...[theirs!, ...ours].map((figures) => withRange(spreadOf(figures), digits)),
      ...ours.map((figures) => (median(figures) / median(theirs!)).toFixed(2)),
    ];
  });
  const columns = ['model', ...ways, 'script / PyTorch', 'recipe / PyTorch'];
  return { caption: `${caption}: median (range)`, columns, rows };
}
