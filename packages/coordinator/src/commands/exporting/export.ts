/** `coordinator export`: its flags. The formats are in packages/outputs/src/export. */
import { resolve } from 'node:path';
import { readTokenizerConfig } from '@lockstep/data/core';
import { dtypes } from '@lockstep/models';
import { checkEmpty, exportFormats, exportRun } from '@lockstep/outputs/export';
import {
  choice,
  createLogger,
  filePath,
  LockstepError,
  type OptionTable,
  readOptions,
  textGenerator,
} from '@lockstep/shared';
import { modelContentsOf } from '../../planning/model-contents.ts';
import { writeModelFolder } from '../../storage/run/model-folder.ts';
import { trainedNetworks } from '../../storage/run/results.ts';
import { runWithSettings, settingsTable } from '../trained/other-settings.ts';
import { toStoredRun } from '../trained/stored-run.ts';
import {
  inferenceTable,
  readTrainedRun,
  type TrainedRun,
  trainedRunTable,
} from '../trained/trained-run.ts';

const exportTable = {
  ...trainedRunTable,
  ...settingsTable,
  to: { describe: 'Directory for the files: a new one or an empty one', check: filePath },
  format: {
    defaultDescription:
      'peft after LoRA, safetensors after fine-tuning all weights of a Llama, else tfjs',
    describe:
      'tfjs: the model and a web page; onnx: the model for ONNX Runtime; lockstep: what a run has in model/, for sample, predict and services. For a fine-tuned Llama, peft: the LoRA adapter; safetensors: the merged model, for transformers; gguf: the merged model, for llama.cpp and Ollama',
    check: choice(exportFormats),
  },
  dtype: {
    defaultDescription: "float32 for peft, the base's own for safetensors, float16 for gguf",
    describe: 'Type of the stored weights. q8_0 quantizes them to 8 bits, for gguf',
    check: choice(dtypes),
  },
  logLevel: inferenceTable.logLevel,
} as const satisfies OptionTable;

const usage = {
  name: 'coordinator export',
  synopsis: '[RUN] --to DIR [OPTIONS]',
  positional: 'runDir',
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

export async function exportModel(argv: readonly string[]): Promise<number> {
  const { to, format, dtype, logLevel, set, ...request } = await readOptions(
    argv,
    exportTable,
    usage,
  );
  if (to === undefined)
    throw new LockstepError(
      'usage',
      'coordinator export needs a directory that is new or empty: add --to DIR.',
    );
  const log = createLogger({ level: logLevel });
  const directory = resolve(to);
  await checkEmpty(directory);
  const run = await runWithSettings(await readTrainedRun(request, log), { set, backend: 'wasm' });
  const writeModel = (folder: string): Promise<void> => writeModelOf(run, folder);
  await exportRun(toStoredRun(run), { directory, format, dtype, writeModel }, log);
  return 0;
}

async function writeModelOf(
  { options, prepared, checkpoint }: TrainedRun,
  folder: string,
): Promise<void> {
  const { tokenizer, recipe } = prepared;
  // A plan has this only if its chats were opened.
  const hasTemplate = tokenizer !== undefined && textGenerator(recipe)?.decode !== undefined;
  const tokenizerConfig = hasTemplate
    ? JSON.stringify(await readTokenizerConfig(tokenizer))
    : undefined;
  const { backend, cursor } = checkpoint;
  const weights = { step: cursor.step, backend, networks: trainedNetworks(checkpoint) };
  await writeModelFolder(
    folder,
    await modelContentsOf(options, { ...prepared, tokenizerConfig }, weights),
  );
}
