/**
 * The recipe `music` reads tokens as the data writes them, and long pieces cost little more for
 * each token than short ones.
 */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { builtInRecipe, createGrowingTexts, logitsOf, writeTexts } from '@lockstep/models';
import { type Apply, mnistArguments, type Tensor, textGenerator } from '@lockstep/shared';
import { isOf, marks, vocabularyOf } from '../../packages/data/src/media/music/format.ts';
import { drums, isPitched } from '../../packages/data/src/media/music/piece.ts';
import { formatWith, melody, note, pieceOf } from '../../packages/data/src/media/music/testing.ts';
import { pieceOfTokens, tokensOfPiece } from '../../packages/data/src/media/music/tokens.ts';
import {
  marks as recipeMarks,
  situationOf,
  situationSizes,
} from '../../packages/models/src/families/music/situation.ts';
import { buildNetworks } from '../../packages/worker/src/networks/networks.ts';
import { inferencePass } from '../../packages/worker/src/networks/pass.ts';
import { busyWeights, wasm } from '../support/numerics.ts';

const format = formatWith({
  context: 32,
  hasDrums: true,
  instruments: [0, 33],
  velocity: { usual: 80, varies: true },
});
const vocabulary = vocabularyOf(format);

describe('music recipe', () => {
  test('tracks sounding notes, next release, bar position and instrument for each token', async () => {
    const { tf } = await wasm();
    const bass = [
      note(0, 3, 40, { instrument: 33, velocity: 100 }),
      note(3, 2, 43, { instrument: 33 }),
    ];
    const tokens = tokensOfPiece(
      pieceOf([...melody(1, 12), ...bass, note(1, 1, 38, { instrument: drums })]),
      format,
      () => {},
    );
    const whole = { ...format, context: tokens.length };
    const [situations] = tf.tidy(
      () =>
        situationOf(
          tf,
          whole,
          tf.tensor2d([tokens], undefined, 'int32'),
        ).arraySync() as number[][][],
    );
    assert.deepEqual(recipeMarks, { end: marks.end, bar: marks.bar });
    for (let position = 1; position < tokens.length - 1; position += 1) {
      // A further note shows the time and the attributes that hold.
      const { notes } = pieceOfTokens(
        [...tokens.slice(0, position + 1), format.tokens.pitch.first],
        format,
      );
      const { start: now, instrument } = notes.at(-1)!;
      const sounding = notes
        .slice(0, -1)
        .filter((each) => isPitched(each) && each.start + each.length > now);
      const situation = situations![position]!;
      const ones = Object.entries(situationSizes(whole)).map(([name, size]) => [
        name,
        situation.splice(0, size).flatMap((value, index) => (value === 1 ? [index] : [])),
      ]);
      const found = Object.fromEntries(ones) as Record<string, number[]>;
      assert.deepEqual(new Set(found['sounds']), new Set(sounding.map(({ pitch }) => pitch)));
      assert.deepEqual(found['untilRelease'], [
        4 * Math.min(6, ...sounding.map(({ start, length }) => start + length - now)) - 1,
      ]);
      if (isOf(format.tokens.pitch, tokens[position]!))
        assert.deepEqual(
          [found['sinceBar'], found['instrument']],
          [[4 * (now % 4)], [instrument === 0 ? 0 : 1]],
        );
    }
  });

  test('generates beyond the context at four positions per token, with full-window logits', async () => {
    const { tf } = await wasm();
    const args = mnistArguments({ layers: 1, width: 32, dropout: 0 });
    const notes = {
      shape: [format.context + 1],
      dtype: 'int32',
      classes: vocabulary,
      medium: format,
    } as const;
    const recipe = builtInRecipe('music', { ...args, data: { ...args.data, notes } });
    const network = (await buildNetworks(tf, recipe))['composer']!;
    const weights = network.split(busyWeights(network.manifest, 0));
    const apply = network.withWeights(weights, inferencePass);
    let positions = 0;
    const counting = (...inputs: Tensor[]): Tensor => {
      positions += inputs[0]!.shape[1]!;
      return apply(...inputs);
    };
    const growing = createGrowingTexts(tf, recipe, () => ({
      composer: Object.assign(counting, { weights: apply.weights }) as unknown as Apply,
    }));
    const checked: typeof growing.next = async (tokens, count, position) => {
      const whole = () =>
        logitsOf(tf, recipe, { composer: apply }, tf.tensor2d(tokens, [1, tokens.length], 'int32'));
      const found = await growing.next(tokens, count, position);
      assert.deepEqual(
        found,
        tf.tidy(() => tf.slice(whole(), [0, position], [1, 1]).dataSync()),
      );
      return found;
    };
    const writing = {
      prompt: tokensOfPiece(pieceOf(melody(1, 20)), format, () => {}).slice(0, -1),
      length: 17,
      temperature: 1,
    };
    const costs: number[] = [];
    for await (const _ of writeTexts(
      { seed: 1, sampleSeed: 0, start: 0, count: 1 },
      writing,
      textGenerator(recipe)!,
      checked,
    )) {
      costs.push(positions);
      positions = 0;
    }
    assert.deepEqual(costs.slice(1), [25, 1, 1, 1, 1, 1, 1, 1, 25, 1, 1, 1, 1, 1, 1, 1]);
    growing.dispose();
    tf.dispose([...weights]);
    network.dispose();
  });
});
