/** `@lockstep/outputs/export`: writes a trained model in the formats of other tools. */
import type { Dtype } from '@lockstep/models';
import { LockstepError, type Logger } from '@lockstep/shared';
import type { StoredRun } from '../common/stored-run.ts';
import { fillDirectory } from './export-directory.ts';
import { exportForTfjs } from './export-tfjs.ts';
import { defaultFormatOf, exportLanguageModel } from './language-model.ts';
import { exportForOnnx } from './onnx/export-onnx.ts';

export { checkEmpty } from './export-directory.ts';
export type { ExportedRun } from './exported-run.ts';

export const exportFormats = ['tfjs', 'onnx', 'lockstep', 'peft', 'safetensors', 'gguf'] as const;

interface ExportOptions {
  readonly directory: string;
  /** Undefined for the format that suits the run. */
  readonly format: (typeof exportFormats)[number] | undefined;
  readonly dtype: Dtype | undefined;
  /** Writes the model into a folder, as a run does into its model/. */
  readonly writeModel: (directory: string) => Promise<void>;
}

const refusalsOfLlama = {
  tfjs: (defaultFormat: string) =>
    `TensorFlow.js cannot load a fine-tuned Llama. Use --format ${defaultFormat}, or gguf to run it in Node.`,
  onnx: (defaultFormat: string) =>
    `A fine-tuned Llama is not exported to ONNX. Use --format gguf for a GGUF file, which runs as widely, or ${defaultFormat}.`,
};

/** Exports a run's model. Throws `usage` if the format or the dtype does not suit it. */
export async function exportRun(
  run: StoredRun,
  { directory, format: asked, dtype, writeModel }: ExportOptions,
  log: Logger,
): Promise<void> {
  const defaultFormat = defaultFormatOf(run);
  const format = asked ?? defaultFormat ?? 'tfjs';
  if (format === 'lockstep') {
    if ((dtype ?? 'float32') !== 'float32')
      throw new LockstepError(
        'usage',
        'A model for Lockstep is written in float32: leave out --dtype.',
      );
    await fillDirectory(directory, writeModel);
    return log.info(`Model: ${directory}`);
  }
  if (dtype === 'q8_0' && defaultFormat === undefined)
    throw new LockstepError(
      'usage',
      `--dtype q8_0 applies only to GGUF files of a fine-tuned Llama, but ${run.path} has trained the recipe '${run.recipe.name}'. Leave out --dtype${format === 'tfjs' || format === 'onnx' ? '' : ' and --format'}.`,
    );
  if (dtype === 'q8_0' && format !== 'gguf')
    throw new LockstepError('usage', '--dtype q8_0 exists only in GGUF files: add --format gguf.');
  if (format !== 'tfjs' && format !== 'onnx')
    await exportLanguageModel(run, { directory, format, dtype }, log);
  else if (defaultFormat !== undefined)
    throw new LockstepError('usage', refusalsOfLlama[format](defaultFormat));
  else if ((dtype ?? 'float32') !== 'float32')
    throw new LockstepError(
      'usage',
      `A model for ${format === 'onnx' ? 'ONNX' : 'TensorFlow.js'} is written in float32: leave out --dtype.`,
    );
  else if (format === 'onnx') await exportForOnnx(directory, run, log);
  else await exportForTfjs(directory, run, writeModel, log);
}
