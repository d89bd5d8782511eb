// Writes packages/outputs/src/image/digit-weights.ts from a trained run of recipe.mjs:
//
//     coordinator --spawn --recipe scripts/digit-features/recipe.mjs --seed 1 --shards 1 --evaluate-every 0 --run-dir runs/digit-features
//     node scripts/digit-features/write.mjs runs/digit-features
//
// Other weights give other scores, which cannot be compared with those of stored runs.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const folder = join(process.argv[2], 'model/classifier');
const [{ paths, weights }] = JSON.parse(
  readFileSync(join(folder, 'model.json'), 'utf8'),
).weightsManifest;
const bytes = Buffer.concat(paths.map((path) => readFileSync(join(folder, path))));
const flat = new Float32Array(Uint8Array.from(bytes).buffer);

let end = 0;
// The last two are the kernel and the bias of the logits.
const entries = weights.slice(0, -2).map(({ shape }) => {
  const values = flat.subarray(end, (end += shape.reduce((count, side) => count * side)));
  const scale = Math.fround(values.reduce((most, each) => Math.max(most, Math.abs(each))) / 127);
  const levels = Buffer.from(Int8Array.from(values, (each) => Math.round(each / scale)).buffer);
  return `  {\n    scale: ${scale},\n    levels:\n      '${levels.toString('base64')}',\n  },\n`;
});
writeFileSync(
  new URL('../../packages/outputs/src/image/digit-weights.ts', import.meta.url),
  `/**
 * Written by scripts/digit-features/write.mjs. The kernel and the bias of each hidden layer of a
 * classifier that was trained on MNIST (LeCun, Cortes & Burges): int8 in base64, times a scale.
 */
export const digitWeights: readonly { readonly scale: number; readonly levels: string }[] = [
${entries.join('')}];
`,
);
