/**
 * A GGUF file as a base: the config.json, weights and tokenizer that its model has in transformers.
 */
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import {
  cacheFolder,
  elementCount,
  exists,
  type PretrainedBase,
  makeDirectory,
  onDisk,
  sha256,
  tokenizerName,
  writeFileAtomically,
} from '@lockstep/shared';
import { parseLlamaConfig } from '../families/llama/config.ts';
import { llamaWeights } from '../families/llama/weights.ts';
import { blockTypes, layoutOf } from '../formats/ggml-blocks.ts';
import { tokenizerOfGguf } from '../formats/gguf-vocabulary.ts';
import { isGguf, readGguf } from '../formats/gguf.ts';
import { bytesPerNumber } from '../formats/quantized.ts';
import { invalid } from '../formats/source-file.ts';
import { type BaseTensor, readValues } from './base-tensors.ts';
import { configOfGguf, divisorNames, type Divisors, otherModel } from './gguf-config.ts';

/**
 * A folder with one of these holds a model in another format, and a GGUF file beside it is a copy.
 */
const otherFormats = /\.safetensors$|^model\.json$/;

/**
 * The GGUF file that a place names: itself, or the one in a folder. Undefined for a model in
 * another format. Throws `init-invalid`.
 */
export async function ggufAt(nameOrPath: string): Promise<string | undefined> {
  if (await isGguf(nameOrPath)) return nameOrPath;
  const names = await readdir(nameOrPath).catch(() => undefined);
  if (names === undefined) {
    if (nameOrPath.endsWith('.gguf') && (await exists(nameOrPath)))
      invalid(
        nameOrPath,
        'it lacks the magic number of a GGUF file. It may be a web page or a Git LFS pointer: fetch it again',
      );
    return undefined;
  }
  const found = names.filter((name) => name.endsWith('.gguf')).toSorted();
  if (found.length === 0 || names.some((name) => otherFormats.test(name))) return undefined;
  if (found.length > 1)
    invalid(
      nameOrPath,
      `it has ${found.length} GGUF files: name one, such as ${join(nameOrPath, found[0]!)}`,
    );
  return ggufAt(join(nameOrPath, found[0]!));
}

/**
 * Reads the header of a GGUF file, and checks that it has the weights of its settings and no
 * others. Throws `init-invalid`.
 */
export async function openGguf(
  path: string,
): Promise<{ readonly given: PretrainedBase; readonly tensors: BaseTensor[] }> {
  const header = await readGguf(path);
  const parts = Number(header.metadata.get('split.count') ?? 1);
  if (parts > 1)
    invalid(
      path,
      `it is one of ${parts} parts of a model. Join them: llama-gguf-split --merge FIRST-PART.gguf model.gguf`,
    );
  const kind = header.metadata.get('general.type') ?? 'model';
  if (kind !== 'model')
    invalid(
      path,
      `it holds no language model, but has the general.type ${String(kind)}. Give --init-from the model's file`,
    );
  const left = new Map(header.tensors.map((each) => [each.name, each]));
  const divisors: Divisors = {};
  for (const name of divisorNames) {
    if (left.has(name)) divisors[name] = [...(await readValues(left.get(name)!))];
    left.delete(name);
  }
  const json = configOfGguf(header, divisors);
  const config = parseLlamaConfig(json, path);
  const tensors = llamaWeights(config).map(
    ({ name, gguf, shape, rotaryHeads, ggufOffset }): BaseTensor => {
      const stored = left.get(gguf) ?? invalid(path, `it has no tensor '${gguf}'. ${otherModel}`);
      if (stored.shape.join() !== shape.join())
        invalid(
          path,
          `'${gguf}' has the shape [${stored.shape.join(', ')}], but the file's metadata requires [${shape.join(', ')}]`,
        );
      left.delete(gguf);
      return { ...stored, name, pairedHeadSize: rotaryHeads && config.headSize, added: ggufOffset };
    },
  );
  const [other] = left.keys();
  if (other !== undefined)
    invalid(
      path,
      `it has the tensor '${other}', which is not implemented for ${config.modelType}. ${otherModel}`,
    );
  const isQuantized = tensors.some(({ dtype }) => dtype in blockTypes);
  const quantizedBytes = Math.ceil(tensors.reduce((sum, each) => sum + bytesInMemory(each), 0));
  return { given: { config: json, ...(isQuantized && { quantizedBytes }) }, tensors };
}

function bytesInMemory({ dtype, shape, bytes }: BaseTensor): number {
  return dtype in blockTypes
    ? elementCount(shape) * bytesPerNumber(layoutOf(blockTypes[dtype]!))
    : bytes;
}

/**
 * Writes the tokenizer of a GGUF file into the user's cache, and returns the path of its
 * tokenizer.json. Throws `init-invalid` or `disk`.
 */
export async function unpackTokenizer(path: string): Promise<string> {
  const { tokenizer, config } = tokenizerOfGguf(await readGguf(path));
  const files = {
    'tokenizer_config.json': JSON.stringify(config, undefined, 2),
    [tokenizerName]: JSON.stringify(tokenizer),
  };
  const folder = join(
    cacheFolder('tokenizers'),
    sha256(Object.values(files).join('\n')).slice(0, 16),
  );
  await onDisk(folder, async () => {
    await makeDirectory(folder);
    for (const [name, text] of Object.entries(files))
      await writeFileAtomically(join(folder, name), text);
  });
  return join(folder, tokenizerName);
}
