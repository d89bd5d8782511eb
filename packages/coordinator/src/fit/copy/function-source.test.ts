import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runInThisContext } from 'node:vm';
import { expressionOf, sourceOf } from './function-source.ts';

const evaluate = (text: string): object => runInThisContext(`(${text})`) as object;

test('private names are replaced in code and comments, and strings stay', () => {
  const expressions = {
    'class { #β = 1; f() { return this\n.#β; } }':
      'class { $private_β = 1; f() { return this\n.$private_β; } }',
    "class { #a; f() { return ['#a', `#a${this.#a}`, /#a/, 'import.meta']; } }":
      "class { $private_a; f() { return ['#a', `#a${this.$private_a}`, /#a/, 'import.meta']; } }",
    'class { #a; #unused; static f = (x) => #a in x; /* #a */ }':
      "class { $private_a; #unused; static f = (x) => '$private_a' in x; /* $private_a */ }",
    'class /* extends { */ A extends(((a) => Object)({ a: 1 })){}':
      'class /* extends { */ A extends $lockstepParent {}',
  };
  for (const [text, expression] of Object.entries(expressions))
    assert.equal(expressionOf(evaluate(text)), expression);
});

test('a private name is told from the same one of a parent class', () => {
  const parent = 'class { #β; f() { this.#β; } }';
  const child = evaluate(`class extends ${parent} { #β; g() { this.#β; } }`);
  assert.equal(
    expressionOf(child),
    'class extends $lockstepParent { $private_β$; g() { this.$private_β$; } }',
  );
});

test('only an arrow function has the `this` of the code around it', () => {
  const uses = {
    '() => this': true,
    '() => ({ this: this.a })': true,
    '() => ({ this: "this" })': false,
    '() => function () { return this; }': false,
    '() => class { a = this; static { this; } }': false,
    '{ f() { return this; } }.f': false,
  };
  for (const [text, expected] of Object.entries(uses))
    assert.equal(sourceOf(evaluate(text))!.usesOuterThis, expected, text);
  assert.equal(sourceOf(Math.max), undefined);
});
