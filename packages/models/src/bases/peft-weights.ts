/** The weights of a PEFT adapter, as the network of `adaptLlama` has them. */
import { adapterLayer, tokenDeltaName } from '../families/llama/adapter.ts';
import type { NamedWeight } from '../formats/named-weight.ts';
import { type PeftAdapter, peftWeightName } from '../formats/peft-adapter.ts';
import { readSafetensors } from '../formats/safetensors.ts';
import { readRows } from './untrained-tokens.ts';

/**
 * Reads the weights of a PEFT adapter under Lockstep's names. `basePaths`: the files of the base.
 * PEFT stores the trained rows of tokens whole, and Lockstep their difference from the base's.
 */
export async function readPeftWeights(
  { weightsPath, tokens }: PeftAdapter,
  basePaths: readonly string[],
): Promise<NamedWeight[]> {
  const weights: NamedWeight[] = [];
  for (const { name, shape, values } of await readSafetensors(
    weightsPath,
    (each) => peftWeightName(each) ?? each,
  )) {
    const matrix = name.replace(/token_adapter\.trainable_tokens_delta$/, 'weight');
    const hasRows = matrix !== name && basePaths.length > 0 && shape[0] === tokens.length;
    const rows = hasRows ? await readRows(basePaths, matrix, tokens) : [];
    rows.forEach((row, index) =>
      row.forEach((value, column) => (values[index * row.length + column]! -= value)),
    );
    weights.push({
      name: `${adapterLayer}/${hasRows ? tokenDeltaName(matrix) : name}`,
      shape,
      values,
    });
  }
  return weights;
}
