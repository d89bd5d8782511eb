import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { describe, it } from 'node:test';
import { compile } from './compile.ts';
import { passNames } from './dump.ts';
import { createGraph } from './graph/graph.ts';
import { avx2, denseLayer } from './passes/testing.ts';

const forms = new Map<string, string>();
compile(createGraph([denseLayer(32, 784, 128)]), {
  target: avx2,
  dump: (pass, print) => void forms.set(pass, print()),
});

describe('dump', () => {
  it('gets the form after every pass, in their order', () => {
    assert.deepEqual([...forms.keys()], passNames);
  });

  it("prints a dense layer as the package's README shows it", () => {
    const readme = readFileSync(new URL('../README.md', import.meta.url), 'utf8');
    const shown = [...readme.matchAll(/^```text after (\w+)\n([^`]*)```/gm)];
    assert.equal(shown.length, 4);
    for (const [, pass, text] of shown) {
      // Three dots stand for lines that are left out.
      const pieces = text!
        .split('...\n')
        .map((each) => each.replaceAll(/[()[\]+]/g, String.raw`\$&`));
      assert.match(`${forms.get(pass!)}\n`, new RegExp(`^${pieces.join(String.raw`(.*\n)+?`)}$`));
    }
  });
});
