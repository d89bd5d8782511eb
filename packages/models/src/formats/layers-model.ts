import { createRequire } from 'node:module';
import { elementCount, flatFromLittleEndian, maximumWeights, type Tf } from '@lockstep/shared';
import { z } from 'zod';
import type { NamedWeight } from './named-weight.ts';
import { inOrder, isNameless } from './match-names.ts';
import { besides, invalid, readJsonFile, readPlainFile } from './source-file.ts';

const name = z.string().min(1).max(512);
const length = z.int().min(0).max(maximumWeights);
const weight = z.object({
  name,
  shape: z.array(length).max(8),
  dtype: z.enum(['float32', 'int32', 'bool']),
  quantization: z.looseObject({ dtype: z.enum(['uint8', 'uint16', 'float16']) }).optional(),
  /** The owner of the array: `optimizer` marks the optimizer's state, which is not read. */
  group: z.string().optional(),
});
type Spec = z.infer<typeof weight>;
const modelFile = z.object({
  format: z.string().optional(),
  modelTopology: z.unknown().optional(),
  weightsManifest: z
    .array(z.object({ paths: z.array(name).max(4096), weights: z.array(weight).max(65_536) }))
    .max(4096),
});

const maximumWeightBytes = 2 ** 32;
const elementBytes = { float32: 4, int32: 4, bool: 1, uint8: 1, uint16: 2, float16: 2 } as const;

const convert = (format: string): string =>
  `it is a Keras file: convert it with 'tensorflowjs_converter --input_format=${format} --output_format=tfjs_layers_model FILE FOLDER', and give the model.json that it writes`;
const savePyTorch =
  'it is a PyTorch file: save the model with save_pretrained of transformers, and give the folder that it writes';
/** Names of model files that other programs write, and how to convert these. */
const others = [
  [/\.keras$/i, convert('keras_keras')],
  [/\.(h5|hdf5)$/i, convert('keras')],
  [/\.(bin|pt|pth|ckpt)$/i, savePyTorch],
] as const;

/**
 * Reads the weights of a TF.js layers model. `path`: its model.json, whose topology is not used:
 * the recipe has its own.
 */
export async function readLayersModel(path: string): Promise<NamedWeight[]> {
  for (const [ending, advice] of others) if (ending.test(path)) invalid(path, advice);
  const {
    format = 'layers-model',
    weightsManifest,
    modelTopology,
  } = await readJsonFile(path, modelFile, 'TF.js layers model');
  if (format !== 'layers-model')
    invalid(
      path,
      `it is of the format '${format.slice(0, 64)}', and a layers model is needed, as tf.LayersModel.save writes it`,
    );
  const found: NamedWeight[] = [];
  for (const { paths, weights } of weightsManifest) {
    const files: Buffer[] = [];
    for (const file of paths)
      files.push(await readPlainFile(besides(path, file), maximumWeightBytes));
    const bytes = Buffer.concat(files);
    const size = `its files (${paths.join(', ')}) have ${bytes.length} bytes, but`;
    let offset = 0;
    for (const spec of weights) {
      const end =
        offset + elementBytes[spec.quantization?.dtype ?? spec.dtype] * elementCount(spec.shape);
      if (end > bytes.length)
        invalid(path, `${size} weight '${spec.name}' ends beyond them: save the model again`);
      if (spec.group !== 'optimizer')
        found.push({
          name: spec.name,
          shape: spec.shape,
          values: decodeWeight(path, spec, Uint8Array.from(bytes.subarray(offset, end))),
        });
      offset = end;
    }
    if (offset !== bytes.length)
      invalid(path, `${size} its weights take ${offset}: save the model again`);
  }
  return found.some(isNameless) ? inOrder(found, modelTopology) : found;
}

/**
 * Decodes the values of a weight. Everything but plain float32 is decoded by TF.js itself, which is
 * loaded only then.
 */
function decodeWeight(path: string, spec: Spec, bytes: Uint8Array<ArrayBuffer>): Float32Array {
  if (spec.dtype === 'float32' && spec.quantization === undefined)
    return flatFromLittleEndian(bytes);
  const tf = createRequire(import.meta.url)('@tensorflow/tfjs') as Tf;
  // Otherwise it prints advice to install another package.
  tf.enableProdMode();
  try {
    const tensor = tf.io.decodeWeights(bytes.buffer, [
      spec as Parameters<Tf['io']['decodeWeights']>[1][number],
    ])[spec.name]!;
    const values = Float32Array.from(tensor.dataSync());
    tensor.dispose();
    return values;
  } catch (error) {
    return invalid(path, `TF.js cannot decode weight '${spec.name}': ${(error as Error).message}`);
  }
}
