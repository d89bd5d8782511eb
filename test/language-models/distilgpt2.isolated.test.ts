/**
 * DistilGPT2, fetched by its name, says what it says in Hugging Face's implementation
 * (test/fixtures/distilgpt2.py).
 */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { builtInRecipe } from '@lockstep/models';
import { parseTokenizer } from '@lockstep/data';
import { plainLogger } from '@lockstep/shared';
import { scratchDirectory } from '../../packages/shared/src/disk/testing.ts';
import { fetchTokenizer } from '../../packages/models/src/hub/hugging-face.ts';
import { root } from '../support/harness.ts';
import { longOnly } from '../support/form.ts';
import { logitsFrom } from '../numerics/published-logits.ts';

interface Reference {
  readonly text: string;
  readonly tokens: readonly number[];
  /** Tokens of the vocabulary whose logits are recorded. */
  readonly shown: readonly number[];
  /** Logits after each token of the text, for the tokens in `shown`. */
  readonly logits: readonly (readonly number[])[];
}

const source = 'hf:distilbert/distilgpt2';

test('DistilGPT2 logits and tokens match the reference', { skip: longOnly }, async (t) => {
  process.env['HF_HUB_CACHE'] = scratchDirectory(t);
  const reference = JSON.parse(
    await readFile(join(root, 'test/fixtures/distilgpt2.json'), 'utf8'),
  ) as Reference;
  const tokenizer = await fetchTokenizer(
    source,
    plainLogger((sentence) => t.diagnostic(sentence)),
  );
  assert.deepEqual(
    (await parseTokenizer(await readFile(tokenizer, 'utf8'), tokenizer)).encode(reference.text),
    reference.tokens,
  );

  const recipe = builtInRecipe('distilgpt2');
  const { logits, sentence } = await logitsFrom(source, recipe, reference.tokens);
  assert.match(sentence, /of hf:distilbert\/distilgpt2@[0-9a-f]{40}: transformer takes all 76 \(/);
  const vocabulary = logits.length / reference.tokens.length;
  const differences = reference.logits.flatMap((row, at) =>
    row.map((value, index) => Math.abs(value - logits[at * vocabulary + reference.shown[index]!]!)),
  );
  t.diagnostic(`largest difference: ${Math.max(...differences)}`);
  assert.ok(Math.max(...differences) < 1e-3);
});
