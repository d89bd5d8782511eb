import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { replaceBlock } from './document.ts';

describe('benchmark blocks in documents', () => {
  test('replaces a block repeatedly without touching other text', () => {
    const document =
      'a\n<!-- bench:x -->\nold\n<!-- /bench:x -->\nb\n<!-- bench:y -->\n<!-- /bench:y -->\n';
    const once = replaceBlock(document, 'x', 'new $& figures\n');
    assert.equal(
      once,
      'a\n<!-- bench:x -->\nnew $& figures\n<!-- /bench:x -->\nb\n<!-- bench:y -->\n<!-- /bench:y -->\n',
    );
    assert.equal(replaceBlock(once, 'x', 'new $& figures'), once);
  });

  test('reports a document that lacks the block', () => {
    assert.throws(() => replaceBlock('<!-- bench:x -->', 'x', ''), /has no place for 'x'/);
  });
});
