/** The layout of a safetensors file (https://github.com/huggingface/safetensors). Pure. */
import { offsetsOf, type OutputTensor, roundUp, type TensorFile } from './tensor-file.ts';

/** The types that the format has, and its names for them. */
export const safetensorsDtypes: Readonly<Record<string, string>> = {
  float32: 'F32',
  bfloat16: 'BF16',
  float16: 'F16',
};

const lengthBytes = 8;

export function safetensorsFile(tensors: readonly OutputTensor[]): TensorFile {
  const offsets = offsetsOf(tensors, 1);
  const entries = tensors.map(
    ({ name, dtype, shape }, index) =>
      [
        name,
        { dtype: safetensorsDtypes[dtype], shape, data_offsets: offsets.slice(index, index + 2) },
      ] as const,
  );
  // transformers refuses a file that does not name its framework.
  const json = JSON.stringify({ __metadata__: { format: 'pt' }, ...Object.fromEntries(entries) });
  // Readers map the file into memory, so spaces align the numbers.
  const header = Buffer.alloc(roundUp(lengthBytes + Buffer.byteLength(json), 8), ' ');
  header.writeBigUInt64LE(BigInt(header.length - lengthBytes));
  header.write(json, lengthBytes);
  return { header, tensors, offsets };
}
