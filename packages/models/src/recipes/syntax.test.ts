import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { explainSyntax } from './syntax.ts';

describe('explainSyntax', () => {
  test("gives the parser's reason, and the code at its place", () => {
    for (const [text, reason] of [
      [
        "function f() {\n  log('\\033[31m');\n}",
        /^Octal literal in strict mode, in `log\('\\033\[31m'\);`$/,
      ],
      ['(a) => { var private = a; }', /^The keyword 'private' is reserved, in `.*var private/],
      ['call(x) { with (x) return y; }', /^'with' in strict mode/],
      ['() => super.call(1)', /^'super' keyword outside a method/],
    ] as const)
      assert.match(explainSyntax(text)!, reason);
  });

  test('has nothing to say of valid, native and bound functions', () => {
    for (const text of [
      '(a) => a',
      'get b() { return 1; }',
      String(Math.abs),
      String(Math.abs.bind(null)),
    ])
      assert.equal(explainSyntax(text), undefined);
  });
});
