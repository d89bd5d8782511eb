/** A base with random weights in bfloat16, for `test/fixtures/on-base.mjs`. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { sequence } from '@lockstep/shared';
import { type TestTensor, writeSafetensors } from '../../packages/models/src/formats/testing.ts';

/** A prime number of weights, which are repeated: drawing a billion would take minutes. */
const distinct = 100_003;

/** Writes a folder as transformers does: config.json, `files` safetensors files and their index. */
export function writeBase(
  folder: string,
  { width = 64, layers = 3, files = 2, seed = 1, ending = 'safetensors' } = {},
): string {
  const next = sequence(seed, 0, 0, 0);
  const matrix = (shape: readonly number[]): TestTensor => {
    const values = Float32Array.from(
      { length: distinct },
      () => ((next() / 2 ** 31 - 1) * 2) / Math.sqrt(shape[1] ?? 1),
    );
    const halves = Uint16Array.from(new Uint32Array(values.buffer), (word) => word >>> 16);
    return {
      dtype: 'BF16',
      shape,
      bytes: Buffer.alloc(2 * shape[0]! * (shape[1] ?? 1), new Uint8Array(halves.buffer)),
    };
  };
  const shapes = [
    ['gain', [width]] as const,
    ...Array.from(
      { length: layers },
      (_, layer) => [`layers.${layer}.weight`, [width, layer === 0 ? 784 : width]] as const,
    ),
  ];
  const fileOf = (index: number): string =>
    `model-${1 + Math.floor((index * files) / shapes.length)}-of-${files}.${ending}`;
  const map = Object.fromEntries(shapes.map(([name], index) => [name, fileOf(index)]));
  mkdirSync(folder, { recursive: true });
  for (const file of new Set(Object.values(map)))
    writeSafetensors(
      join(folder, file),
      Object.fromEntries(
        shapes.filter(([name]) => map[name] === file).map(([name, shape]) => [name, matrix(shape)]),
      ),
    );
  writeFileSync(join(folder, 'model.safetensors.index.json'), JSON.stringify({ weight_map: map }));
  writeFileSync(
    join(folder, 'config.json'),
    JSON.stringify({ model_type: 'made-up', width, layers }),
  );
  return folder;
}
