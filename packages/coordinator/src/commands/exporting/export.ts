/**
 * `coordinator export`: chooses the format, and writes that of TensorFlow.js: the model, and a page
 * that generates with it in a browser.
 */
import { copyFile } from 'node:fs/promises';
import { basename, join, resolve } from 'node:path';
import { exportedSchemaOf, knownTableOf } from '@lockstep/data';
import { imageLayout } from '@lockstep/outputs';
import {
  type BaseSpec,
  choice,
  createLogger,
  exists,
  type ExportedRun,
  filePath,
  hashWith,
  LockstepError,
  type Logger,
  onDisk,
  type OptionTable,
  pictureGenerator,
  imageInput,
  readOptions,
  shellWord,
  system,
  textGenerator,
  tokenizerName,
  writeFileAtomically,
} from '@lockstep/shared';
import { dtypes, recipeModules } from '@lockstep/models';
import { packageFile } from '../../storage/disk/package-file.ts';
import { exportNetwork, filesOf } from '../../storage/run/model-export.ts';
import { type Export, exportsOf, hashesOf, trainedNetworks } from '../../storage/run/results.ts';
import { samplingTable } from '../trained/with-trained.ts';
import { readTrainedRun, type TrainedRun, trainedRunTable } from '../trained/trained-run.ts';
import { checkLoads } from '../trained/load-model.ts';
import { exportBases } from './export-bases.ts';
import { exportClassifier } from './export-classifier.ts';
import { checkEmpty, fillDirectory } from './export-directory.ts';
import { exportLanguageModel, defaultFormatOf } from './language-model.ts';
import { exportForOnnx } from './onnx/export-onnx.ts';

const exportTable = {
  ...trainedRunTable,
  to: { describe: 'Directory for the files: a new one or an empty one', check: filePath },
  format: {
    defaultDescription:
      'peft after LoRA, safetensors after fine-tuning all weights of a Llama, else tfjs',
    describe:
      'tfjs: the model and a web page; onnx: the model for ONNX Runtime. For a fine-tuned Llama, peft: the LoRA adapter; safetensors: the merged model, for transformers; gguf: the merged model, for llama.cpp and Ollama',
    check: choice(['tfjs', 'onnx', 'peft', 'safetensors', 'gguf'] as const),
  },
  dtype: {
    defaultDescription: "float32 for peft, the base's own for safetensors, float16 for gguf",
    describe: 'Type of the stored weights. q8_0 quantizes them to 8 bits, for gguf',
    check: choice(dtypes),
  },
  logLevel: samplingTable.logLevel,
} as const satisfies OptionTable;

const usage = {
  name: 'coordinator export',
  synopsis: '--to DIR [OPTIONS]',
  purpose:
    'Writes a trained model for TensorFlow.js or ONNX Runtime, or a fine-tuned language model for PEFT, transformers or llama.cpp.',
  examples: [
    [
      'coordinator export --run-dir runs/mine --to digits',
      'write digits/index.html and digits/model/',
    ],
    [
      'coordinator export --format onnx --to prices',
      'write model.onnx, and programs that run it in Node, Python and a browser',
    ],
    [
      'coordinator export --format gguf --to support-bot',
      'write model.gguf and a Modelfile for Ollama',
    ],
  ],
} as const;

/** Files of the exported page beside index.html. */
const pageFiles = ['page.js', 'page.css', 'icon.svg', 'tfjs-backend-wasm-simd.wasm'];
const lockstepModule = 'authoring.js';
const recipeFile = 'recipe.js';

const refusalsOfLlama = {
  tfjs: (defaultFormat: string) =>
    `TensorFlow.js cannot load a fine-tuned Llama. Use --format ${defaultFormat}, or gguf to run it in Node.`,
  onnx: (defaultFormat: string) =>
    `A fine-tuned Llama is not exported to ONNX. Use --format gguf for a GGUF file, which runs as widely, or ${defaultFormat}.`,
};

export async function exportModel(argv: readonly string[]): Promise<number> {
  const {
    to,
    format: asked,
    dtype,
    logLevel,
    ...request
  } = await readOptions(argv, exportTable, usage);
  if (to === undefined)
    throw new LockstepError(
      'usage',
      'coordinator export needs a directory that is new or empty: add --to DIR.',
    );
  const log = createLogger({ level: logLevel });
  const directory = resolve(to);
  await checkEmpty(directory);
  if (dtype === 'q8_0' && asked !== 'gguf')
    throw new LockstepError('usage', '--dtype q8_0 exists only in GGUF files: add --format gguf.');
  const run = await readTrainedRun(request, log);
  const defaultFormat = defaultFormatOf(run);
  const format = asked ?? defaultFormat ?? 'tfjs';
  if (format !== 'tfjs' && format !== 'onnx')
    await exportLanguageModel(run, { directory, format, dtype }, log);
  else if (defaultFormat !== undefined)
    throw new LockstepError('usage', refusalsOfLlama[format](defaultFormat));
  else if ((dtype ?? 'float32') !== 'float32')
    throw new LockstepError(
      'usage',
      `A model for ${format === 'onnx' ? 'ONNX' : 'TensorFlow.js'} is written in float32: leave out --dtype.`,
    );
  else await (format === 'onnx' ? exportForOnnx : exportForTfjs)(directory, run, log);
  return 0;
}

async function exportForTfjs(directory: string, run: TrainedRun, log: Logger): Promise<void> {
  const exportsIn = (directory: string): readonly Export[] =>
    exportsOf({ modelPath: join(directory, 'model') }, trainedNetworks(run.checkpoint));
  const exported = exportsIn(directory);
  for (const { directory: path, manifest, weights, state } of exported)
    await checkLoads(basename(path), filesOf(manifest, weights, state));
  const { hasPage } = await fillDirectory(directory, (staging) =>
    writeExport(staging, run, exportsIn(staging)),
  );
  for (const { directory: path } of exported) log.info(`Model: ${join(path, 'model.json')}`);
  log.info(
    hasPage
      ? `Page: ${join(directory, 'index.html')}, for a web server: ${system.python} -m http.server --directory ${shellWord(directory)}`
      : `${join(directory, 'export.json')} says where the bases are. There is no page: browsers cannot load them.`,
  );
}

/** Writes a run's networks, and a web page for them if a browser can load all that they need. */
async function writeExport(
  directory: string,
  run: TrainedRun,
  exported: readonly Export[],
): Promise<{ readonly hasPage: boolean }> {
  for (const { directory: path, manifest, weights, state } of exported)
    await exportNetwork(path, manifest, weights, state);
  const { recipeFile: source } = run.prepared.plan;
  const copied = [...pageFiles, ...(source === undefined ? [] : [lockstepModule])];
  if (source !== undefined) await writeRecipe(directory, source, run);
  const needsBases = Object.values<BaseSpec>(run.prepared.recipe.bases ?? {}).some(
    ({ onlyInTraining }) => onlyInTraining !== true,
  );
  const bases = needsBases ? await exportBases(directory, run.prepared.plan.run) : {};
  const classifier = await exportClassifier(directory, run);
  const description = {
    ...(await describe(run, exported)),
    ...bases,
    ...classifier,
    ...(await textsOf(directory, run)),
    table: exportedSchemaOf(knownTableOf(run.prepared.plan.dataDecisions), run.prepared.recipe),
  };
  await writeFileAtomically(
    join(directory, 'export.json'),
    `${JSON.stringify(description, undefined, 2)}\n`,
  );
  if (bases.bases !== undefined && classifier.classifies === undefined) return { hasPage: false };
  const built = packageFile('dist/commands/exporting/page');
  for (const name of copied) await copy(join(built, name), join(directory, name));
  await copy(join(built, 'page.html'), join(directory, 'index.html'));
  return { hasPage: true };
}

/**
 * Copies the tokenizer of a run that writes text, if it has one. Returns its entry for export.json.
 */
async function textsOf(
  directory: string,
  { path, prepared }: TrainedRun,
): Promise<Pick<ExportedRun, 'texts'>> {
  if (textGenerator(prepared.recipe) === undefined) return {};
  const source = join(path, tokenizerName);
  if (!(await exists(source))) return { texts: {} };
  await copy(source, join(directory, tokenizerName));
  return { texts: { tokenizer: tokenizerName } };
}

function copy(source: string, target: string): Promise<void> {
  return onDisk(target, () => copyFile(source, target));
}

async function writeRecipe(
  directory: string,
  source: string,
  { prepared }: TrainedRun,
): Promise<void> {
  const { texts, hash } = await recipeModules(source, recipeFile, `./${lockstepModule}`);
  const { given } = prepared.plan.run.recipe;
  if ((given === undefined ? hash : hashWith(hash, given)) !== prepared.plan.run.recipe.hash)
    throw new LockstepError(
      'recipe-invalid',
      `${source} has changed while the export was made: export again.`,
    );
  for (const [name, text] of texts) await writeFileAtomically(join(directory, name), text);
}

async function describe(run: TrainedRun, exported: readonly Export[]): Promise<ExportedRun> {
  const { prepared, checkpoint } = run;
  const { recipe } = prepared;
  const { given } = prepared.plan.run.recipe;
  const names = exported.map(({ directory }) => basename(directory));
  const fileOf = (name: string): string =>
    `model/${names.includes(`${name}-average`) ? `${name}-average` : name}/model.json`;
  return {
    runId: checkpoint.runId,
    recipe: recipe.name,
    ...(given === undefined ? {} : { given }),
    ...(prepared.plan.recipeFile === undefined ? {} : { recipeFile }),
    step: checkpoint.cursor.step,
    seed: prepared.plan.run.seed,
    weightsSha256: (await hashesOf(trainedNetworks(checkpoint))).weightsSha256,
    networks: Object.fromEntries(checkpoint.networks.map(({ name }) => [name, fileOf(name)])),
    ...imagesOf(run),
  };
}

function imagesOf(run: TrainedRun): Pick<ExportedRun, 'pictures'> {
  const { recipe } = run.prepared;
  if (pictureGenerator(recipe) === undefined || imageInput(recipe) === undefined) return {};
  const { shape, range } = imageLayout(run.prepared, 1);
  return { pictures: { shape, range } };
}
