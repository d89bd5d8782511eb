import assert from 'node:assert/strict';
import { test } from 'node:test';
import { printable } from './printable.ts';

test('printable text keeps its lines and letters, and loses what controls a terminal', () => {
  assert.equal(printable('a\u001b]0;b\u0007\u009b2J\r\u202ec'), 'a�]0;b��2J��c');
  assert.equal(printable('größer\t世界 👋\nb'), 'größer\t世界 👋\nb');
});
