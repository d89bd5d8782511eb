import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { nameHere } from './published.ts';

describe('GPT-2 weight names', () => {
  test("maps published names to the recipe's, with or without the prefix", () => {
    for (const [there, here] of [
      ['wte.weight', 'tokens/embeddings'],
      ['wpe.weight', 'positions/embeddings'],
      ['h.0.ln_1.weight', 'block1-norm1/gamma'],
      ['h.0.ln_1.bias', 'block1-norm1/beta'],
      ['h.0.attn.c_attn.weight', 'block1-attention/kernel'],
      ['h.9.attn.c_proj.bias', 'block10-projection/bias'],
      ['h.10.ln_2.bias', 'block11-norm2/beta'],
      ['h.11.mlp.c_fc.weight', 'block12-expand/kernel'],
      ['h.11.mlp.c_proj.bias', 'block12-contract/bias'],
      ['ln_f.weight', 'norm/gamma'],
      ['ln_f.bias', 'norm/beta'],
      ['h.3.attn.bias', undefined],
      ['h.3.attn.masked_bias', undefined],
    ] as const) {
      assert.equal(nameHere(there), here);
      assert.equal(nameHere(`transformer.${there}`), here);
    }
  });

  test('turns the dot of other names into a slash', () => {
    assert.equal(nameHere('hidden/kernel'), 'hidden/kernel');
    assert.equal(nameHere('a.b/kernel'), 'a.b/kernel');
    assert.equal(nameHere('hidden.kernel'), 'hidden/kernel');
    assert.equal(nameHere('wte.constructor'), 'wte/constructor');
  });
});
