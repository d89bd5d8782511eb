/** A GPT-2 as Hugging Face publishes it, of any size, with random weights. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { elementCount, sequence, uniform } from '@lockstep/shared';
import { float32, writeSafetensors } from '../../packages/models/src/formats/testing.ts';
import { seed } from '../support/numerics.ts';

export interface Gpt2Size {
  readonly layers: number;
  readonly heads: number;
  readonly width: number;
  readonly vocabulary: number;
  readonly positions: number;
}

/** Values of a model's tensors, by their names in the file. */
export type Tensors = Readonly<Record<string, Float32Array>>;

/**
 * Writes a random GPT-2 into a folder, as model.safetensors and config.json, and returns its
 * tensors.
 */
export function writeGpt2(folder: string, size: Gpt2Size): Tensors {
  const next = sequence(seed, 1, 0, 0);
  const shapes = shapesOf(size);
  const tensors = shapes.map(([name, shape]) => {
    return [
      name,
      Float32Array.from({ length: elementCount(shape) }, () => 2 * uniform(next) - 1),
    ] as const;
  });
  const stored = tensors.map(
    ([name, values], index) =>
      [`transformer.${name}`, float32(shapes[index]![1], ...values)] as const,
  );
  writeSafetensors(join(folder, 'model.safetensors'), Object.fromEntries(stored));
  writeFileSync(
    join(folder, 'config.json'),
    JSON.stringify({ model_type: 'gpt2', n_head: size.heads }),
  );
  return Object.fromEntries(tensors);
}

function shapesOf({
  layers,
  width,
  vocabulary,
  positions,
}: Gpt2Size): (readonly [name: string, shape: readonly number[]])[] {
  const blocks = Array.from({ length: layers }, (_, block) =>
    Object.entries({
      'ln_1.weight': [width],
      'ln_1.bias': [width],
      // A mask, as older files have it.
      'attn.bias': [1, 1, positions, positions],
      'attn.c_attn.weight': [width, 3 * width],
      'attn.c_attn.bias': [3 * width],
      'attn.c_proj.weight': [width, width],
      'attn.c_proj.bias': [width],
      'ln_2.weight': [width],
      'ln_2.bias': [width],
      'mlp.c_fc.weight': [width, 4 * width],
      'mlp.c_fc.bias': [4 * width],
      'mlp.c_proj.weight': [4 * width, width],
      'mlp.c_proj.bias': [width],
    }).map(([name, shape]) => [`h.${block}.${name}`, shape] as const),
  );
  return [
    ['wte.weight', [vocabulary, width]],
    ['wpe.weight', [positions, width]],
    ...blocks.flat(),
    ['ln_f.weight', [width]],
    ['ln_f.bias', [width]],
  ];
}
