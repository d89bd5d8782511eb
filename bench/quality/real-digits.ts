/** Scores training images as if a model had generated them: the best that a model can expect. */
import { openIdx } from '@lockstep/data';
import { withTrained } from '../../packages/coordinator/src/commands/trained/with-trained.ts';
import { classifierScores } from '../../packages/outputs/src/image/classifier-scores.ts';
import { asRows, type Rows } from '../../packages/outputs/src/scores/distances.ts';

const count = 10_000;
const side = 28;

/** Returns the scores that use the classifier in this run directory, by name. */
export async function scoreRealDigits(runDir: string): Promise<Record<string, number>> {
  const [training, test] = [await readDigits('train'), await readDigits('test')];
  const sets = { samples: training, training, test, shape: [side, side] } as const;
  const found: Record<string, number> = {};
  const defaults = { step: undefined, recipe: undefined, set: undefined, to: undefined, seed: 0 };
  await withTrained(
    { ...defaults, runDir, backend: 'wasm', logLevel: 'info' },
    async ({ context }) => {
      const { scores } = await classifierScores(context.model, sets, context.log);
      for (const { name, value } of scores) found[name] = value;
    },
  );
  if (Object.keys(found).length === 0) throw new Error('The scoring was interrupted.');
  return found;
}

async function readDigits(split: 'train' | 'test'): Promise<Rows> {
  const dataset = await openIdx(split);
  const pixels = new Uint8Array(count * side * side);
  dataset.read(
    'image',
    Uint32Array.from({ length: count }, (_, id) => id),
    pixels,
  );
  dataset.close();
  return asRows(
    new Float32Array(pixels).map((level) => level / 255),
    side * side,
  );
}
