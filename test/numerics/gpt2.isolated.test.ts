/**
 * GPT-2's weights under the names that Hugging Face gives them, through --init-from into the recipe
 * `gpt`: its logits are those of a plain computation in float64 from the file's tensors.
 */
import assert from 'node:assert/strict';
import test from 'node:test';
import { scratchDirectory } from '../../packages/shared/src/disk/testing.ts';
import { gpt } from '../../packages/models/src/families/gpt/gpt.ts';
import { logitsFrom } from './published-logits.ts';
import { type Tensors, writeGpt2 } from './random-gpt2.ts';

const tiny = { layers: 2, heads: 3, width: 12, vocabulary: 17, positions: 8 };
const { layers, heads, width, vocabulary } = tiny;
const tokens = [3, 0, 16, 3, 9, 1];

type Rows = readonly (readonly number[])[];

/**
 * GPT-2's logits in plain float64 arithmetic, one position after the other (Radford et al. 2019).
 */
function plainLogits(tensors: Tensors): Rows {
  const row = (name: string, index: number): number[] => [
    ...tensors[name]!.subarray(index * width, (index + 1) * width),
  ];
  const plus = (one: readonly number[], other: readonly number[]): number[] =>
    one.map((value, index) => value + other[index]!);
  const dot = (one: readonly number[], other: readonly number[]): number =>
    one.reduce((sum, value, index) => sum + value * other[index]!, 0);
  const dense = (name: string, input: readonly number[]): number[] =>
    Array.from(tensors[`${name}.bias`]!, (bias, to) => {
      const kernel = tensors[`${name}.weight`]!;
      return input.reduce(
        (sum, value, from) => sum + value * kernel[(from * kernel.length) / input.length + to]!,
        bias,
      );
    });
  const norm = (name: string, input: readonly number[]): number[] => {
    const mean = input.reduce((sum, value) => sum + value, 0) / width;
    const variance = input.reduce((sum, value) => sum + (value - mean) ** 2, 0) / width;
    const gamma = tensors[`${name}.weight`]!;
    const beta = tensors[`${name}.bias`]!;
    return input.map(
      (value, index) =>
        ((value - mean) / Math.sqrt(variance + 1e-5)) * gamma[index]! + beta[index]!,
    );
  };
  const gelu = (x: number): number =>
    0.5 * x * (1 + Math.tanh(Math.sqrt(2 / Math.PI) * (x + 0.044715 * x ** 3)));

  let features = tokens.map((token, position) =>
    plus(row('wte.weight', token), row('wpe.weight', position)),
  );
  for (let block = 0; block < layers; block += 1) {
    const inner = features.map((each) =>
      dense(`h.${block}.attn.c_attn`, norm(`h.${block}.ln_1`, each)),
    );
    const size = width / heads;
    const attended = inner.map((own, position) =>
      Array.from({ length: heads }, (_, head) => {
        const part = (which: number, from: readonly number[]) =>
          from.slice(which * width + head * size, which * width + (head + 1) * size);
        const seen = inner.slice(0, position + 1);
        const shares = seen.map((other) =>
          Math.exp(dot(part(0, own), part(1, other)) / Math.sqrt(size)),
        );
        const all = shares.reduce((sum, share) => sum + share, 0);
        return part(2, own).map((_, index) =>
          seen.reduce((sum, other, at) => sum + (shares[at]! / all) * part(2, other)[index]!, 0),
        );
      }).flat(),
    );
    features = features.map((each, position) =>
      plus(each, dense(`h.${block}.attn.c_proj`, attended[position]!)),
    );
    features = features.map((each) =>
      plus(
        each,
        dense(
          `h.${block}.mlp.c_proj`,
          dense(`h.${block}.mlp.c_fc`, norm(`h.${block}.ln_2`, each)).map(gelu),
        ),
      ),
    );
  }
  return features.map((each) =>
    Array.from({ length: vocabulary }, (_, token) =>
      dot(norm('ln_f', each), row('wte.weight', token)),
    ),
  );
}

test("a recipe with GPT-2's weights reproduces GPT-2's logits", async (t) => {
  const folder = scratchDirectory(t);
  const tensors = writeGpt2(folder, tiny);
  const settings = {
    name: 'tiny',
    layers,
    heads,
    width,
    context: tokens.length,
    vocabulary,
    batchSize: 4,
    epochs: 1,
  };
  const recipe = gpt({ ...settings, optimizer: { kind: 'adam', learningRate: 1e-3 } });

  const { logits, sentence } = await logitsFrom(folder, recipe, tokens);
  assert.match(
    sentence,
    /: transformer takes all 28 \(of positions\/embeddings the first 6 of 8 rows\)\.$/,
  );
  const expected = plainLogits(tensors).flat();
  const furthest = Math.max(...expected.map((value, index) => Math.abs(value - logits[index]!)));
  assert.ok(Math.max(...expected) > 1 && furthest < 1e-5, `${furthest}`);
});
